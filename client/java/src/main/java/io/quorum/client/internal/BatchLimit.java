package io.quorum.client.internal;

/**
 * The most records for a handler's next batch. A batch should end well within the group's timeout,
 * or a stop would repeat it. The limit begins at one, so that retries advance to a bad record, and
 * then fail on it alone.
 */
final class BatchLimit {
  private final int recordsMax;
  private int records = 1;
  private long singleMs;

  BatchLimit(int recordsMax) {
    this.recordsMax = recordsMax;
  }

  int records() {
    return records;
  }

  void onHandled(int handled, long tookMs, long groupTimeoutMs) {
    if (handled == 1) {
      singleMs = tookMs;
    }
    // Smaller batches would not help a handler with a high fixed cost.
    long targetMs = Math.max(groupTimeoutMs / 3, 2 * singleMs);
    records =
        tookMs <= targetMs
            ? (int) Math.max(records, Math.min(2L * handled, recordsMax))
            : Math.max(1, handled / 2);
  }
}
