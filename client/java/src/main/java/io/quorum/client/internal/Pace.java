package io.quorum.client.internal;

import java.util.ArrayDeque;
import java.util.Deque;

/** Decides when a partition's next batch may go ahead of earlier ones. It affects only speed. */
final class Pace {
  private static final long CREDIT_MS = 1000;
  private static final long NEAR_MS = 10;

  private record Commit(long sentAt, long bytes) {}

  // The commits of the batches that were sent in the last second.
  private final Deque<Commit> recent = new ArrayDeque<>();
  private long recentBytes;
  private int leaderId;
  private long fastestMs = Time.NEVER;
  private long lastMs;
  private long lastSentAt;

  void onSent(long now) {
    lastSentAt = now;
  }

  /** Takes a commit that has answered the first attempt of its batch. */
  void onCommit(int leader, long bytes, long sentAt, long answeredAt) {
    lastMs = answeredAt - sentAt;
    fastestMs = leader == leaderId ? Math.min(fastestMs, lastMs) : lastMs;
    leaderId = leader;
    recent.add(new Commit(sentAt, bytes));
    recentBytes += bytes;
    expire(answeredAt);
  }

  void onFailure() {
    recent.clear();
    recentBytes = 0;
  }

  /**
   * Returns the wait before a batch may follow, or {@code NEVER} if time alone does not help.
   *
   * @param bytes the bytes in flight, with those of the batch
   */
  long delayMs(long bytes, boolean full, long now) {
    // With a near leader, going ahead would only make the batches smaller.
    if (!full && fastestMs <= NEAR_MS) {
      return Time.NEVER;
    }
    // So a narrow link carries one large batch at a time, and nothing follows a batch that hangs.
    expire(now);
    if (bytes > 2 * recentBytes) {
      return Time.NEVER;
    }
    // Batches that leave apart rarely overtake each other.
    return Math.max(0, lastSentAt + lastMs / Window.BATCHES_MAX - now);
  }

  private void expire(long now) {
    while (!recent.isEmpty() && now - recent.element().sentAt > CREDIT_MS) {
      recentBytes -= recent.remove().bytes;
    }
  }
}
