package io.quorum.client.internal;

import io.quorum.v1.AppendBatchRequest;

/**
 * The condition of an append, as in AppendRequest.
 *
 * @param leaderEpoch 0 for any epoch
 */
record Condition(long expectedOffset, boolean sameKeys, long leaderEpoch) {
  /** Whether a refusal with this reason says that the condition is false. */
  static boolean isUnmet(String reason) {
    return reason.equals("OFFSET_MISMATCH") || reason.equals("FENCED_LEADER_EPOCH");
  }

  void addTo(AppendBatchRequest.Partition.Builder entry) {
    entry.setExpectedOffset(expectedOffset).setSameKeys(sameKeys);
    if (leaderEpoch != 0) {
      entry.setLeaderEpoch(leaderEpoch);
    }
  }

  /**
   * Whether a refusal also holds for every attempt that may still arrive. A committed record behind
   * the offset proves that, unless only its key counts. The record is not of the refused batch,
   * because the log looks for duplicates first. A leader of a later epoch adds {@code log_end} only
   * once it has committed a log without the batch, which no leader can append any longer.
   */
  boolean isBrokenForGood(Failure refusal) {
    if (refusal.is("FENCED_LEADER_EPOCH")) {
      return leaderEpoch != 0 && refusal.metadata().containsKey("log_end");
    }
    return !sameKeys && refusal.is("OFFSET_MISMATCH") && refusal.number("log_end") > expectedOffset;
  }
}
