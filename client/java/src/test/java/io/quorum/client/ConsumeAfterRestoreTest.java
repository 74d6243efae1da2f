package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.StreamObserver;
import io.quorum.v1.ReadRequest;
import io.quorum.v1.ReadResponse;
import io.quorum.v1.TailManyResponse;
import java.util.Map;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** A group whose position lies above the end of its input, with a scripted node. */
class ConsumeAfterRestoreTest {
  private static final String STORED = "{\"topicId\":\"7\",\"offset\":\"21\",\"lastEpoch\":\"2\"}";

  @Test
  void lossIsReportedWithRestoredEnd() throws Exception {
    var lost = ScriptedNode.status("RECORDS_LOST", Map.of("restored_end", "1"));
    String message = failureAfter(read -> read.onError(StatusProto.toStatusException(lost)), false);
    String advice =
        "; to continue at the restored end, run: quorumctl put group:0 t"
            + " '{\"topicId\":\"7\",\"offset\":\"1\"}' --if-value='"
            + STORED
            + "'";
    assertTrue(message.contains("is gone: RECORDS_LOST: ") && message.endsWith(advice), message);
  }

  @Test
  void positionWithoutLossIsAboveEnd() throws Exception {
    String message =
        failureAfter(read -> ScriptedNode.reply(read, ReadResponse.getDefaultInstance()), true);
    String advice =
        "repeats every record, run: quorumctl put group:0 t '{\"topicId\":\"7\",\"offset\":\"0\"}'";
    assertTrue(message.contains("above the end") && message.contains(advice), message);
  }

  private static String failureAfter(
      Consumer<StreamObserver<ReadResponse>> answer, boolean asksForStart) throws Exception {
    var errors = new LinkedBlockingQueue<ShardFailedException>();
    var options = ConsumeOptions.builder().onError(errors::add).build();
    try (var node = new ScriptedNode();
        var client = QuorumClient.builder(node.address()).timeout(KeysFixture.WAIT).connect()) {
      node.logEnd = 1;
      var unused = client.consume("t", "group", options, batch -> {});
      var table = node.tails.take();
      var message = TailManyResponse.newBuilder();
      var entry = message.addEntriesBuilder().setId(table.request().getAdd(0).getId());
      entry
          .getResponseBuilder()
          .getRecordsBuilder()
          .setNextOffset(1)
          .addBatchesBuilder()
          .addRecordsBuilder()
          .setKey(ByteString.copyFromUtf8("t"))
          .setValue(ByteString.copyFromUtf8(STORED));
      table.answers().onNext(message.build());
      var read = node.reads.take();
      ReadRequest asked = read.request();
      assertEquals(
          new Position(21, 2, 7),
          new Position(asked.getOffset(), asked.getLastEpoch(), asked.getTopicId()));
      assertTrue(asked.getRestoredOffsets());
      answer.accept(read.answers());
      if (asksForStart) {
        var input = node.tails.take();
        assertTrue(input.request().getAdd(0).getTail().getEarliest());
        entry.setId(input.request().getAdd(0).getId());
        input.answers().onNext(message.build());
      }
      String text = errors.take().toString();
      assertFalse(node.hasBatch());
      return text;
    }
  }
}
