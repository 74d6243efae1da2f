package io.quorum.client.internal;

import io.quorum.client.ShardFailedException;

/** Lets a shard function of the library itself choose the exception that its user gets. */
final class PartitionFailure extends Exception {
  private static final long serialVersionUID = 1;

  final ShardFailedException failed;

  PartitionFailure(ShardFailedException failed) {
    super(failed);
    this.failed = failed;
  }
}
