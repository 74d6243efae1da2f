package io.quorum.client;

import io.grpc.Status;
import java.util.Map;

/**
 * A shard's function or a consumer's handler has thrown or hangs, or its table, appends or position
 * have failed. The cause tells which.
 */
public final class ShardFailedException extends QuorumException {
  private static final long serialVersionUID = 1;

  private final int partition;

  /** Takes the code, reason and metadata from the cause, if that has them. */
  public ShardFailedException(String topic, int partition, Throwable cause) {
    this("the shard " + topic + ":" + partition + " failed: " + cause, cause, partition);
  }

  /** Like the other constructor, with a whole message. */
  public ShardFailedException(String message, Throwable cause, int partition) {
    super(
        message,
        cause instanceof QuorumException error ? error.code() : Status.Code.UNKNOWN,
        cause instanceof QuorumException error ? error.reason() : "",
        cause instanceof QuorumException error ? error.metadata() : Map.of());
    this.partition = partition;
    initCause(cause);
  }

  /** Returns the index of the shard's partition. */
  public int partition() {
    return partition;
  }
}
