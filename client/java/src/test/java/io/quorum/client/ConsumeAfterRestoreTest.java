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
    String message = failureAfter(read -> read.onError(StatusProto.toStatusException(lost)));
    String advice =
        "; to continue at the restored end, run: quorumctl put group:0 t"
            + " '{\"topicId\":\"7\",\"offset\":\"1\"}'";
    assertTrue(message.contains("is gone: RECORDS_LOST: ") && message.endsWith(advice), message);
  }

  @Test
  void positionWithoutLossIsAboveEnd() throws Exception {
    String message =
        failureAfter(read -> ScriptedNode.reply(read, ReadResponse.getDefaultInstance()));
    assertTrue(message.matches(".*above the end.*quorumctl delete group:0 t"), message);
  }

  private static String failureAfter(Consumer<StreamObserver<ReadResponse>> answer)
      throws Exception {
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
      String text = errors.take().toString();
      assertFalse(node.hasBatch());
      return text;
    }
  }
}
