package io.quorum.client;

import static io.quorum.client.KeysFixture.WAIT;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.quorum.v1.TailResponse;
import org.junit.jupiter.api.Test;

/** The options of tails, with a scripted node. */
class TailOptionsTest {
  @Test
  void tailFromEarliestFailsAtResetOnlyAfterItsFirstRecord() throws Exception {
    try (var node = new ScriptedNode();
        var client = QuorumClient.builder(node.address()).timeout(WAIT).connect()) {
      TailMany tails = client.tailMany();
      tails.add("t", 3, Start.earliest());
      var stream = node.tails.take();
      assertFalse(stream.request().getAdd(0).getTail().getStaleOk());
      ScriptedNode.show(stream, reset(5));
      assertInstanceOf(TailEvent.Reset.class, tails.poll(WAIT).get(0));
      var record = TailResponse.newBuilder();
      record.getRecordsBuilder().addBatchesBuilder().setBaseOffset(5).addRecordsBuilder();
      ScriptedNode.show(stream, record);
      ScriptedNode.show(stream, reset(9));
      assertInstanceOf(TailEvent.Entry.class, tails.poll(WAIT).get(0));
      var gone = assertThrows(RefusedException.class, () -> tails.poll(WAIT));
      assertEquals("3", gone.metadata().get("partition"));
      assertEquals(6, tails.position("t", 3).orElseThrow().offset());
    }
  }

  @Test
  void optionsAllowResetsAndStaleReplicas() throws Exception {
    try (var node = new ScriptedNode();
        var client = QuorumClient.builder(node.address()).timeout(WAIT).connect()) {
      var options = TailOptions.builder().resets(true).staleOk(true).build();
      Tail tail = client.tail("t", 0, Start.from(2), options);
      var stream = node.tails.take();
      assertTrue(stream.request().getAdd(0).getTail().getStaleOk());
      ScriptedNode.show(stream, reset(5));
      assertEquals(5, assertInstanceOf(TailEvent.Reset.class, tail.poll(WAIT).get(0)).offset());
    }
  }

  private static TailResponse.Builder reset(long offset) {
    var message = TailResponse.newBuilder();
    message.getResetBuilder().setStartOffset(offset);
    return message;
  }
}
