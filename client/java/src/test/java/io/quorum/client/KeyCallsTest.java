package io.quorum.client;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.start;
import static io.quorum.client.ScriptedKeys.written;
import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.grpc.Deadline;
import io.grpc.Status;
import io.quorum.v1.CommitRequest;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.ListResponse;
import io.quorum.v1.ProducerStamp;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

/** The stamps, outcomes and values of KV's calls. */
class KeyCallsTest extends KeysFixture {
  @Test
  void retryKeepsItsStampAndEachWriteTakesTheNext() throws Exception {
    var put = put();
    expect("1/0").refuse("LEADER_NOT_AVAILABLE");
    expect("1/0").fail(Status.UNAVAILABLE);
    expect("1/0 retry").refuse("THROTTLED");
    expect("1/0 retry").reply(committed(true));
    assertEquals(new Token(3, 5), put.get().token());
    assertEquals("v", put.get().value().toStringUtf8());
    put = put();
    var held = expect("1/1");
    var beside = put();
    expect("2/0").reply(committed(false));
    beside.get();
    held.refuse("ACCESS_DENIED");
    failure(RefusedException.class, put);
    put = put();
    expect("1/2").reply(committed(false));
    put.get();
  }

  @Test
  void onlyFalseConditionSettlesUnknownAttempt() throws Exception {
    for (String reason : List.of("TOPIC_REPLACED", "ACCESS_DENIED", "PRODUCER_FENCED")) {
      var put = putInDoubt();
      keys.commits.take().refuse(reason);
      assertEquals(reason, failure(UnknownOutcomeException.class, put).reason());
    }
    var put = putInDoubt();
    keys.commits.take().fail("COMMIT_UNKNOWN", Map.of("final", "true"));
    failure(UnknownOutcomeException.class, put);
    put = putInDoubt();
    keys.commits.take().refuse("CONDITION_FAILED");
    failure(ConflictException.class, put);
  }

  @Test
  void idThatProxyOrAnotherWriterHasUsedIsDropped() throws Exception {
    var put = put();
    expect("1/0").reply(committed(true));
    assertTrue(failure(UnknownOutcomeException.class, put).toString().contains("proxy"));
    put = put();
    expect("2/0").refuse("PRODUCER_FENCED");
    expect("3/0").reply(committed(false));
    put.get();
  }

  @Test
  void eachAttemptHasDeadlineSoonAfterItsTimeout() throws Exception {
    var timeout = Deadline.after(4500, MILLISECONDS);
    var put = put();
    var commit = keys.commits.take();
    assertEquals(4, commit.request().getTxn().getTimeout().getSeconds());
    Deadline deadline = requireNonNull(commit.deadline());
    assertTrue(timeout.isBefore(deadline));
    assertTrue(deadline.timeRemaining(MILLISECONDS) <= 6100);
    commit.reply(committed(false));
    put.get();
  }

  @Test
  void unservedCommitBecomesPlainTxnOnlyAfterRefusals() throws Exception {
    var put = put();
    keys.commits.take().fail(Status.UNIMPLEMENTED);
    keys.txns.take().reply(written(5));
    put.get();
    put = putInDoubt();
    keys.commits.take().fail(Status.UNIMPLEMENTED);
    failure(UnknownOutcomeException.class, put);
    assertTrue(keys.txns.isEmpty());
  }

  @Test
  void writeWithoutProducerIdGoesUnstamped() throws Exception {
    nodes.forEach(node -> node.refusesIds = true);
    var put = put();
    keys.txns.take().reply(written(5));
    assertEquals(5, put.get().token().offset());
  }

  @Test
  void unstampedWriteGoesAroundCutNodeButIsNeverRepeated() throws Exception {
    nodes.forEach(node -> node.refusesIds = true);
    var put = start(() -> kv.put("k", "v", WriteOptions.builder().ttl(WAIT).build()));
    var cut = keys.txns.take();
    assertTrue(cut.request().getTimeout().getSeconds() < 10, "one node has got all the time");
    cut.refuse("LEADER_NOT_AVAILABLE");
    var next = keys.txns.take();
    assertNotEquals(cut.node(), next.node());
    next.fail(Status.UNAVAILABLE);
    failure(UnknownOutcomeException.class, put);
    assertTrue(keys.txns.isEmpty() && keys.commits.isEmpty());
  }

  @Test
  void leaseWaitsForStampOnlyBriefly() throws Exception {
    for (int slot = 0; slot < 64; slot++) {
      var _ = put();
    }
    while (keys.producers.get() < 64) {
      keys.commits.take();
    }
    var lease = WriteOptions.builder().ttl(Duration.ofSeconds(1)).build();
    var put = start(() -> kv.put("k", "v", lease));
    keys.txns.take().reply(written(5));
    assertEquals(5, put.get().token().offset());
  }

  @Test
  void afterVainWaitLeasesTakeOnlyFreeId() throws Exception {
    nodes.forEach(node -> node.withholdsIds = true);
    for (Duration ttl : List.of(Duration.ofSeconds(3), WAIT)) {
      var put = start(() -> kv.put("k", "v", WriteOptions.builder().ttl(ttl).build()));
      keys.txns.take().reply(written(5));
      put.get();
      nodes.forEach(node -> node.withholdsIds = false);
    }
    for (var options : List.of(WriteOptions.builder(), WriteOptions.builder().ttl(WAIT))) {
      var put = start(() -> kv.put("k", "v", options.build()));
      keys.commits.take().reply(CommitResponse.newBuilder().setTxn(written(6)).build());
      assertEquals(6, put.get().token().offset());
    }
  }

  @Test
  void listFollowsPagesAndKeepsBytes() throws Exception {
    ByteString binary = ByteString.fromHex("ff00");
    var list = start(() -> kv.list(""));
    var first = ListResponse.newBuilder().setNextPageToken("a");
    first.addEntriesBuilder().setBinaryKey(copyFromUtf8("empty"));
    first.addEntriesBuilder().setBinaryKey(copyFromUtf8("text")).setBinaryValue(copyFromUtf8("d"));
    keys.lists.take().reply(first.build());
    keys.lists.take().reply(ListResponse.newBuilder().setNextPageToken("b").build());
    keys.lists.take().fail(Status.UNAVAILABLE);
    var asked = keys.lists.take();
    assertEquals("b", asked.request().getPageToken());
    assertTrue(asked.request().getBinary());
    var last = KeyEntry.newBuilder().setBinaryKey(binary).setBinaryValue(binary);
    asked.reply(ListResponse.newBuilder().addEntries(last).build());
    assertEquals(
        List.of(ByteString.EMPTY, copyFromUtf8("d"), binary),
        list.get().stream().map(KV.Entry::value).toList());
    assertEquals(binary, list.get().get(2).key());
  }

  private Future<KV.Entry> put() {
    return start(() -> kv.put("k", "v"));
  }

  private Future<KV.Entry> putInDoubt() throws InterruptedException {
    var put = put();
    keys.commits.take().fail(Status.UNAVAILABLE);
    return put;
  }

  /** Takes the next attempt, and checks its id, its counter and its mark. */
  private ScriptedKeys.Asked<CommitRequest, CommitResponse> expect(String summary)
      throws InterruptedException {
    var asked = keys.commits.take();
    ProducerStamp stamp = asked.request().getProducer();
    String mark = asked.request().getRetry() ? " retry" : "";
    assertEquals(summary, stamp.getProducerId() + "/" + stamp.getProducerEpoch() + mark);
    assertEquals(7, asked.request().getTxn().getTopicId());
    return asked;
  }

  private static CommitResponse committed(boolean duplicate) {
    return CommitResponse.newBuilder().setTxn(written(5)).setDuplicate(duplicate).build();
  }
}
