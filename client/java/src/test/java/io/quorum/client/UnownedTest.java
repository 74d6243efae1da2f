package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.quorum.v1.LeadResponse;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The coordinator's word on a partition without an owner. A member looks every 2.5 s. */
class UnownedTest {
  @Test
  void memberWarnsOnlyWhileCoordinatorNamesPartition() throws Exception {
    try (var log = new CapturedLog("blocked");
        var node = new ScriptedNode();
        var client = QuorumClient.builder(node.address()).timeout(KeysFixture.WAIT).connect()) {
      node.answersHeartbeats = false;
      var options = LeadOptions.builder().noTable(true).build();
      var _ = client.lead("t", options, Shard::awaitEnd);
      var coordinator = node.leads.take().answers();
      coordinator.onNext(unowned(1));
      coordinator.onNext(
          LeadResponse.newBuilder().setAlive(LeadResponse.Alive.getDefaultInstance()).build());
      Thread.sleep(3000);
      assertEquals(List.of(), log.rest());

      // No two looks find the same partition, so only its duration can cause a warning.
      for (int partition = 2; log.rest().isEmpty(); partition++) {
        coordinator.onNext(unowned(partition));
        Thread.sleep(100);
      }
      String warning = log.take();
      assertTrue(
          warning.matches(".* on t:\\d+: the partition stays unowned: STORAGE_FULL"), warning);
    }
  }

  private static LeadResponse unowned(int partition) {
    var message = LeadResponse.newBuilder();
    var unowned = message.getAliveBuilder().getUnownedBuilder().setPartition(partition);
    unowned.setReason("STORAGE_FULL").getDurationBuilder().setSeconds(5);
    return message.build();
  }
}
