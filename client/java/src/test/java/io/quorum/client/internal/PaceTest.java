package io.quorum.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

/** When a batch may go ahead, on simulated time. */
class PaceTest {
  private final Pace pace = new Pace();

  @Test
  void bytesInFlightStayWithinTwiceThoseOfLastSecond() {
    assertEquals(Time.NEVER, pace.delayMs(1, true, 0));
    pace.onCommit(1, 100, 0, 60);
    pace.onCommit(1, 50, 500, 560);
    assertEquals(0, pace.delayMs(300, true, 1000));
    assertEquals(Time.NEVER, pace.delayMs(301, true, 1000));
    assertEquals(Time.NEVER, pace.delayMs(101, true, 1001));
    assertEquals(0, pace.delayMs(100, true, 1001));
    pace.onFailure();
    assertEquals(Time.NEVER, pace.delayMs(1, true, 1001));
  }

  @Test
  void commitThatTookSecondsEarnsNothing() {
    pace.onCommit(1, 512 << 10, 0, 8000);
    assertEquals(Time.NEVER, pace.delayMs(1, true, 8000));
  }

  @Test
  void batchesLeaveFifthOfLastCommitApart() {
    pace.onCommit(1, 100, 0, 60);
    pace.onSent(100);
    assertEquals(10, pace.delayMs(1, false, 102));
    assertEquals(0, pace.delayMs(1, false, 112));
  }

  @Test
  void onlyFullBatchesFollowWhileLeaderHasEverBeenNear() {
    pace.onCommit(1, 100, 0, 5);
    pace.onCommit(1, 100, 10, 70);
    assertEquals(Time.NEVER, pace.delayMs(1, false, 100));
    assertEquals(0, pace.delayMs(1, true, 100));
    pace.onCommit(2, 100, 100, 160);
    assertEquals(0, pace.delayMs(1, false, 200));
  }
}
