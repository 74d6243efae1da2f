package io.quorum.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.quorum.v1.SnapshotKind;
import io.quorum.v1.TailManyRequest;
import io.quorum.v1.TailManyResponse;
import io.quorum.v1.TailResponse;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A new group whose input begins with a snapshot that ends at offset 9, with a scripted node. */
class ConsumeSnapshotTest {
  private final BlockingQueue<ShardFailedException> errors = new LinkedBlockingQueue<>();
  private ScriptedNode node;
  private QuorumClient client;
  private ScriptedNode.Exchange<TailManyRequest, TailManyResponse> input;

  @BeforeEach
  void consume() throws Exception {
    node = new ScriptedNode();
    client = QuorumClient.builder(node.address()).timeout(KeysFixture.WAIT).connect();
    var options = ConsumeOptions.builder().onError(errors::add).build();
    var _ = client.consume("t", "group", options, batch -> {});
    var caughtUp = TailResponse.newBuilder();
    caughtUp.getProgressBuilder().setNextOffset(0);
    ScriptedNode.show(node.tails.take(), caughtUp);
    input = node.tails.take();
  }

  @AfterEach
  void close() {
    // Otherwise close would wait for a position that nobody commits.
    Thread.currentThread().interrupt();
    client.close();
    var _ = Thread.interrupted();
    node.close();
  }

  @Test
  void recordsWithoutPositionsAreGone() throws Exception {
    reset(SnapshotKind.SNAPSHOT_KIND_RESTORED);
    ScriptedNode.show(input, record(4));
    assertEquals(
        "consume t:0 in group group: the group has no position, and a snapshot has replaced the"
            + " records below offset 9; run: quorumctl seek --group=group --repair -- t:0",
        errors.take().getMessage());
    assertFalse(node.hasBatch());
  }

  @Test
  void restoredRecordsWithPositionsAreRead() throws Exception {
    reset(SnapshotKind.SNAPSHOT_KIND_RESTORED);
    var restored = record(4);
    restored.getRecordsBuilder().setNextOffset(5);
    ScriptedNode.show(input, restored);
    assertStartsAt(4);
  }

  @Test
  void emptySnapshotIsPassed() throws Exception {
    reset(SnapshotKind.SNAPSHOT_KIND_COMPACTED);
    var end = TailResponse.newBuilder();
    end.getSnapshotEndBuilder().setNextOffset(9);
    ScriptedNode.show(input, end);
    ScriptedNode.show(input, record(9));
    assertStartsAt(9);
  }

  private void reset(SnapshotKind kind) {
    var message = TailResponse.newBuilder();
    message.getResetBuilder().setKind(kind).getSnapshotBuilder().setEndOffset(9);
    ScriptedNode.show(input, message);
  }

  private void assertStartsAt(long offset) throws InterruptedException {
    String stored = node.next().sent().getRecords(0).getValue().toStringUtf8();
    assertTrue(stored.contains("\"offset\":\"" + offset + "\""), stored);
  }

  private static TailResponse.Builder record(long offset) {
    var message = TailResponse.newBuilder();
    var batch = message.getRecordsBuilder().addBatchesBuilder().setBaseOffset(offset);
    batch.addRecordsBuilder().setKey(ByteString.copyFromUtf8("k"));
    return message;
  }
}
