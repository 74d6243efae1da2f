package io.quorum.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The group's timeout is 9 s, so the target is 3 s. */
class BatchLimitTest {
  @Test
  void slowRecordsKeepBatchesNearTarget() {
    assertEquals(List.of(1, 2, 4, 8, 4, 8, 4), sizes(0, 500));
  }

  @Test
  void fixedCostAboveTargetStillGetsLargeBatches() {
    assertEquals(List.of(1, 2, 4, 8, 16, 20, 20), sizes(5000, 1));
  }

  @Test
  void smallBatchNeitherRaisesNorLowersLimit() {
    var limit = new BatchLimit(1000);
    limit.onHandled(1, 0, 9000);
    limit.onHandled(2, 0, 9000);
    limit.onHandled(1, 0, 9000);
    assertEquals(4, limit.records());
  }

  private static List<Integer> sizes(long fixedMs, long recordMs) {
    var limit = new BatchLimit(20);
    var sizes = new ArrayList<Integer>();
    while (sizes.size() < 7) {
      sizes.add(limit.records());
      limit.onHandled(limit.records(), fixedMs + recordMs * limit.records(), 9000);
    }
    return sizes;
  }
}
