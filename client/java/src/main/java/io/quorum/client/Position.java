package io.quorum.client;

import io.quorum.client.internal.Checks;

/**
 * A place in a partition. Store all three numbers, because recoveries and restores reuse offsets.
 *
 * @param offset the offset of the next record
 * @param lastEpoch the leader epoch of the record before it; 0 if unknown
 * @param topicId the unsigned id of the topic; 0 if unknown
 */
public record Position(long offset, long lastEpoch, long topicId) {
  /** Rejects a negative offset or epoch. */
  public Position {
    Checks.atLeast("offset", offset, 0);
    Checks.atLeast("lastEpoch", lastEpoch, 0);
  }
}
