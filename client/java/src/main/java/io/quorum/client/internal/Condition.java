package io.quorum.client.internal;

import io.quorum.v1.AppendBatchRequest;

/**
 * The condition of an append, as in AppendRequest.
 *
 * @param leaderEpoch 0 for any epoch
 */
record Condition(long expectedOffset, boolean sameKeys, long leaderEpoch) {
  void addTo(AppendBatchRequest.Partition.Builder entry) {
    entry.setExpectedOffset(expectedOffset).setSameKeys(sameKeys);
    if (leaderEpoch != 0) {
      entry.setLeaderEpoch(leaderEpoch);
    }
  }

  /**
   * Whether a refusal also holds for every attempt that may still arrive. A committed record behind
   * the offset proves that, unless only its key counts. The record is not of the refused batch,
   * because the log looks for duplicates first.
   */
  boolean isBrokenForGood(Failure refusal) {
    return !sameKeys && refusal.is("OFFSET_MISMATCH") && refusal.number("log_end") > expectedOffset;
  }
}
