package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** How many requests a client keeps in flight to a distant node. */
@Timeout(120)
class GatheringTest {
  @Test
  void oldRequestsMakeRoomUpToSixteen() throws Exception {
    assertGathersBehind(16, "");
  }

  @Test
  void largeRequestsMakeNoRoom() throws Exception {
    assertGathersBehind(2, "x".repeat(200 << 10));
  }

  private static void assertGathersBehind(int inFlight, String value) throws Exception {
    try (var node = new ScriptedNode()) {
      var client = QuorumClient.builder(node.address()).connect();
      var producer = client.producer("t");
      var records = List.of(NewRecord.of("", value));
      // The first batch of a partition goes alone.
      for (int partition = 0; partition < inFlight + 2; partition++) {
        var first = producer.partition(partition).send(records);
        node.next().commit(0);
        first.get();
      }
      var held = new ArrayList<ScriptedNode.Batch>();
      for (int partition = 0; partition < inFlight; partition++) {
        var unused = producer.partition(partition).send(records);
        held.add(node.next());
        assertFalse(held.get(partition).exchange().unary(), "an attempt has timed out");
      }
      for (int partition = inFlight; partition < inFlight + 2; partition++) {
        var unused = producer.partition(partition).send(records);
        Thread.sleep(50);
      }
      held.forEach(batch -> batch.commit(1));
      var gathered = node.next();
      assertEquals(2, gathered.exchange().request().getTopics(0).getPartitionsCount());
      gathered.commit(1);
      client.close();
    }
  }
}
