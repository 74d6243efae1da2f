package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** How many requests a client keeps in flight to a distant node. */
class GatheringTest {
  @Test
  void oldRequestsMakeRoomUpToSixteen() throws Exception {
    assertGathersBehind(16, "");
  }

  @Test
  void largeRequestsMakeNoRoom() throws Exception {
    assertGathersBehind(5, "x".repeat(200 << 10));
  }

  @Test
  void batchBytesLimitsTheBatch() throws Exception {
    try (var node = new ScriptedNode();
        var client = QuorumClient.builder(node.address()).batchBytes(2 << 20).connect()) {
      var writer = client.producer("t").partition(0);
      var _ = writer.send(List.of(NewRecord.of("a", "")));
      var first = node.next();
      for (String key : List.of("b", "c", "d", "e")) {
        var _ = writer.send(List.of(NewRecord.of(key, "x".repeat(600 << 10))));
      }
      first.commit(0);
      node.expect("1/0/1 [b, c, d]").commit(1);
      node.expect("1/0/4 [e]").commit(4);
    }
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
        var _ = producer.partition(partition).send(records);
        held.add(node.next());
        assertFalse(held.get(partition).exchange().unary(), "an attempt has timed out");
      }
      for (int partition = inFlight; partition < inFlight + 2; partition++) {
        var _ = producer.partition(partition).send(records);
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
