package io.quorum.client;

import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.start;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.LeadResponse;
import io.quorum.v1.TailManyRequest;
import io.quorum.v1.TailManyResponse;
import io.quorum.v1.TailResponse;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** A shard's Txn on a scripted node. The table begins with k=old, at offset 1. */
@SuppressWarnings("NullAway.Init") // Each test begins with lead.
class ShardTxnTest {
  private static final Optional<ByteString> OLD = Optional.of(ByteString.copyFromUtf8("old"));

  private final ScriptedKeys keys = new ScriptedKeys();
  private final CompletableFuture<ShardFailedException> reported = new CompletableFuture<>();
  private ScriptedNode node;
  private QuorumClient client;
  private Shard shard;
  private ScriptedNode.Exchange<TailManyRequest, TailManyResponse> table;

  private void lead(boolean stopAtFailure) throws Exception {
    node = new ScriptedNode(1, keys);
    node.logEnd = 1;
    client = QuorumClient.builder(node.address()).timeout(KeysFixture.WAIT).connect();
    var granted = new CompletableFuture<Shard>();
    var options =
        LeadOptions.builder().stopAtFailure(stopAtFailure).onError(reported::complete).build();
    var _ = client.lead("t", options, granted::complete);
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
  void compareAndSetIsOneFencedTxnThatWaitsForTable() throws Exception {
    lead(false);
    var also = NewRecord.tombstone(ByteString.copyFromUtf8("gone"));
    var update = start(() -> shard.compareAndSet("k", Optional.of(ByteString.EMPTY), "new", also));
    var commit = keys.commits.take();
    var expected = Txn.builder().put("k", "new").delete("gone").build().toRequest().toBuilder();
    expected.addConditionsBuilder().setBinaryKey(ByteString.copyFromUtf8("k"));
    expected.getConditionsBuilder(0).setIfBinaryValue(ByteString.EMPTY);
    expected.addConditionsBuilder().getIfOwnerBuilder().setProducerId(9).setProducerEpoch(0);
    expected.setTopic("t").setTopicId(7).setPartition(0).setBinary(true).setClusterId("c");
    TxnRequest sent = commit.request().getTxn();
    assertEquals(expected.setTimeout(sent.getTimeout()).build(), sent);
    commit.reply(committed(1, 2));
    show(record(1, 1, "k", "new"));
    assertWaits(update);
    show(progress(3, 1));
    assertEquals(1, update.get().offset());
    assertEquals(new Position(3, 1, 7), update.get().end());
  }

  @Test
  void conflictWaitsForTableAndKeepsShard() throws Exception {
    lead(true);
    var update = update();
    conflict(Map.of("condition", "0", "log_end", "2"));
    assertWaits(update);
    show(record(1, 1, "k", "theirs"));
    failure(ConflictException.class, update);
    assertEquals("theirs", shard.table().get("k").orElseThrow().toStringUtf8());
    assertTrue(shard.held());
  }

  @Test
  void falseFenceEndsShardEvenBehindAnotherFalseCondition() throws Exception {
    lead(false);
    var update = update();
    conflict(Map.of("condition", "0", "false_conditions", "0,1", "log_end", "2"));
    failure(FencedException.class, update);
    assertTrue(shard.ended());
    assertThrows(FencedException.class, () -> shard.compareAndDelete("k", OLD));
    assertTrue(keys.commits.isEmpty());
  }

  @Test
  void lostAnswerIsRetriedAndUnknownOutcomeEndsShard() throws Exception {
    lead(false);
    var update = update();
    var first = keys.commits.take();
    first.fail(Status.UNAVAILABLE);
    var second = keys.commits.take();
    assertEquals(first.request().getProducer(), second.request().getProducer());
    second.fail("COMMIT_UNKNOWN", Map.of("final", "true"));
    failure(UnknownOutcomeException.class, update);
    assertTrue(shard.ended());
    assertEquals(0, reported.get().partition());
  }

  @Test
  void refusalKeepsShardUnlessTopicIsReplaced() throws Exception {
    lead(false);
    var update = update();
    keys.commits.take().refuse("QUOTA_EXCEEDED");
    assertEquals("QUOTA_EXCEEDED", failure(RefusedException.class, update).reason());
    assertTrue(shard.held());
    update = update();
    keys.commits.take().refuse("TOPIC_REPLACED");
    assertEquals("TOPIC_REPLACED", failure(RefusedException.class, update).reason());
    assertFalse(shard.held());
  }

  @Test
  void refusalEndsShardThatStopsAtFailure() throws Exception {
    lead(true);
    var update = update();
    keys.commits.take().refuse("QUOTA_EXCEEDED");
    assertEquals("QUOTA_EXCEEDED", failure(RefusedException.class, update).reason());
    assertFalse(shard.held());
    assertEquals(0, reported.get().partition());
  }

  @Test
  void lossOfShardEndsOpenTxn() throws Exception {
    lead(false);
    var update = update();
    keys.commits.take();
    var lost = LeadResponse.newBuilder();
    lost.getLostBuilder().addPartitionsBuilder().setToken(1);
    node.leads.take().answers().onNext(lost.build());
    failure(UnknownOutcomeException.class, update);
  }

  @Test
  void interruptBeforeTableShowsCommitEndsShard() throws Exception {
    lead(false);
    var caller = new CompletableFuture<Thread>();
    var update =
        start(() -> {
          caller.complete(Thread.currentThread());
          return shard.compareAndSet("k", OLD, "new");
        });
    keys.commits.take().reply(committed(1));
    // Of the call's waits, only that for the table has a limit.
    while (caller.get().getState() != Thread.State.TIMED_WAITING) {
      Thread.sleep(10);
    }
    caller.get().interrupt();
    assertEquals(1, update.get().offset());
    assertTrue(shard.ended());
  }

  @Test
  void txnFollowsEarlierSendAndNeverPassesItsFailure() throws Exception {
    lead(false);
    var _ = shard.send(List.of(NewRecord.of("a", "")));
    var update = update();
    var batch = node.expect("9/0/0 [a]");
    assertNull(keys.commits.poll(300, MILLISECONDS));
    batch.refuse("RECORD_TOO_LARGE");
    failure(FencedException.class, update);
    assertTrue(keys.commits.isEmpty());
    assertThrows(RefusedException.class, shard::flush);
  }

  @Test
  void callbackMayRunTxnWithoutCommitService() throws Exception {
    lead(false);
    var txn = Txn.builder().put("k", "new").build();
    var entries = shard.send(List.of(NewRecord.of("a", ""))).thenApply(sent -> shard.txn(txn));
    node.expect("9/0/0 [a]").commit(1);
    show(record(1, 1, "a", ""));
    keys.commits.take().fail(Status.UNIMPLEMENTED);
    var plain = keys.txns.take();
    assertTrue(plain.request().getConditions(0).hasIfOwner());
    plain.reply(committed(2).getTxn());
    show(record(2, 1, "k", "new"));
    assertEquals("new", entries.get().get(0).value().toStringUtf8());
  }

  @Test
  void recordOfAlsoLosesNothingSilently() throws Exception {
    lead(false);
    var key = ByteString.copyFromUtf8("a");
    for (NewRecord also :
        List.of(
            new NewRecord(key, key, List.of(new Header("h", key)), null),
            new NewRecord(key, key, List.of(), Instant.EPOCH),
            NewRecord.ofValue(key))) {
      assertThrows(IllegalArgumentException.class, () -> shard.compareAndSet("k", OLD, "", also));
    }
  }

  private Future<Committed> update() {
    return start(() -> shard.compareAndSet("k", OLD, "new"));
  }

  private void conflict(Map<String, String> facts) throws InterruptedException {
    var metadata = new HashMap<>(facts);
    metadata.put("outcome", "refused");
    keys.commits.take().fail("CONDITION_FAILED", metadata);
  }

  private static CommitResponse committed(long... offsets) {
    var answer = TxnResponse.newBuilder().setTopicId(7);
    for (long offset : offsets) {
      answer.addEntriesBuilder().setOffset(offset).setLeaderEpoch(1);
    }
    return CommitResponse.newBuilder().setTxn(answer).build();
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

  private static void assertWaits(Future<?> call) {
    assertThrows(TimeoutException.class, () -> call.get(300, MILLISECONDS));
  }
}
