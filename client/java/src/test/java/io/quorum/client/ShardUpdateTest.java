package io.quorum.client;

import static java.util.concurrent.CompletableFuture.supplyAsync;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.quorum.v1.TailManyRequest;
import io.quorum.v1.TailManyResponse;
import io.quorum.v1.TailResponse;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A shard's compare-and-set on a scripted node. The table begins with k=old, at offset 1. */
class ShardUpdateTest {
  private static final Optional<ByteString> OLD = Optional.of(ByteString.copyFromUtf8("old"));

  private ScriptedNode node;
  private QuorumClient client;
  private Shard shard;
  private ScriptedNode.Exchange<TailManyRequest, TailManyResponse> table;

  @BeforeEach
  void lead() throws Exception {
    node = new ScriptedNode();
    node.logEnd = 1;
    client = QuorumClient.builder(node.address()).timeout(KeysFixture.WAIT).connect();
    var granted = new CompletableFuture<Shard>();
    var options = LeadOptions.builder().stopAtFailure(true).build();
    var unused = client.lead("t", options, granted::complete);
    table = node.tails.take();
    show(record(0, 1, "k", "old"));
    shard = granted.get();
    // A sync reopens the table's stream, which a late wait would otherwise do during a test.
    var synced = CompletableFuture.runAsync(shard.table()::sync);
    table = node.tails.take();
    show(progress(1, 1));
    synced.get();
  }

  @AfterEach
  void close() {
    client.close();
    node.close();
  }

  @Test
  void mismatchAndElectionAreNoConflict() throws Exception {
    var update = update();
    expect(1, 1).refuse(ScriptedNode.status("OFFSET_MISMATCH", Map.of("log_end", "3")));
    show(record(1, 1, "other", ""));
    show(record(2, 1, "other", ""));
    expect(3, 1).refuse(ScriptedNode.status("FENCED_LEADER_EPOCH", Map.of()));
    expect(3, 1).refuse(ScriptedNode.status("FENCED_LEADER_EPOCH", Map.of("log_end", "4")));
    show(progress(4, 2));
    expect(4, 2).commit(4);
    show(record(4, 2, "k", "new"));
    assertEquals(4, update.get().offset());
  }

  @Test
  void conflictShowsOtherValueAndKeepsShard() throws Exception {
    var update = update();
    expect(1, 1).refuse(ScriptedNode.status("OFFSET_MISMATCH", Map.of("log_end", "2")));
    show(record(1, 1, "k", "theirs"));
    assertFailure(ConflictException.class, update);
    assertEquals("theirs", shard.table().get("k").orElseThrow().toStringUtf8());
    assertThrows(ConflictException.class, () -> shard.compareAndDelete("k", Optional.empty()));
    assertTrue(shard.held());
    assertFalse(node.hasBatch());
  }

  @Test
  void attemptInDoubtIsRepeatedUnchangedAndMismatchLeavesItUnknown() throws Exception {
    var update = update();
    var first = expect(1, 1);
    show(record(1, 1, "other", ""));
    assertTrue(shard.table().awaitChange(new Position(1, 1, 7)));
    first.lose();
    var second = node.next();
    assertEquals(first.sent(), second.sent());
    second.refuse("OFFSET_MISMATCH");
    assertFailure(UnknownOutcomeException.class, update);
    assertTrue(shard.ended());
  }

  @Test
  void newLeaderSettlesAttemptInDoubt() throws Exception {
    var update = update();
    expect(1, 1).lose();
    expect(1, 1).refuse(ScriptedNode.status("FENCED_LEADER_EPOCH", Map.of("log_end", "2")));
    show(progress(2, 2));
    expect(2, 2).commit(2);
    show(record(2, 2, "k", "new"));
    assertEquals(2, update.get().offset());
  }

  @Test
  void lostShardIsFencedAndReportsNoConflict() throws Exception {
    var update = update();
    expect(1, 1).refuse("PRODUCER_FENCED");
    assertFailure(FencedException.class, update);
    assertThrows(FencedException.class, () -> shard.compareAndSet("k", Optional.empty(), ""));
  }

  private CompletableFuture<Committed> update() {
    return supplyAsync(() -> shard.compareAndSet("k", OLD, "new"));
  }

  private ScriptedNode.Batch expect(long offset, long epoch) throws InterruptedException {
    var batch = node.expect("9/0/0 [k]");
    var sent = batch.sent();
    assertEquals(
        List.of(true, offset, epoch),
        List.of(sent.getSameKeys(), sent.getExpectedOffset(), sent.getLeaderEpoch()));
    return batch;
  }

  private void show(TailResponse.Builder response) {
    ScriptedNode.show(table, response);
  }

  private static TailResponse.Builder progress(long offset, long epoch) {
    var message = TailResponse.newBuilder().setLastEpoch(epoch);
    message.getProgressBuilder().setNextOffset(offset).setHighWatermark(offset);
    return message;
  }

  private static TailResponse.Builder record(long offset, long epoch, String key, String value) {
    var message = TailResponse.newBuilder().setLastEpoch(epoch);
    var batch = message.getRecordsBuilder().setNextOffset(offset + 1).addBatchesBuilder();
    batch.setBaseOffset(offset).setLeaderEpoch(epoch).setCrc(1);
    batch
        .addRecordsBuilder()
        .setKey(ByteString.copyFromUtf8(key))
        .setValue(ByteString.copyFromUtf8(value));
    return message;
  }

  private static void assertFailure(
      Class<? extends QuorumException> type, CompletableFuture<Committed> update) {
    assertInstanceOf(type, assertThrows(ExecutionException.class, update::get).getCause());
  }
}
