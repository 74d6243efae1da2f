package io.quorum.client;

import static io.quorum.client.ScriptedKeys.failure;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Batches in flight. Each append is a full batch. A test begins with a to e in flight, with the
 * sequences 1 to 5, and f in the queue.
 */
class WindowTest {
  private static final List<String> KEYS = List.of("a", "b", "c", "d", "e", "f");

  private final List<CompletableFuture<Committed>> sent = new ArrayList<>();
  private final List<ScriptedNode.Batch> held = new ArrayList<>();
  private ScriptedNode node;
  private QuorumClient client;
  private Producer producer;

  @BeforeEach
  void fillWindow() throws Exception {
    open(KeysFixture.WAIT);
  }

  @AfterEach
  void close() {
    // Otherwise close would wait for answers that nobody gives.
    Thread.currentThread().interrupt();
    try {
      client.close();
    } catch (QuorumException expected) {
      // The tests have checked the futures.
    }
    var _ = Thread.interrupted();
    node.close();
  }

  @Test
  void commitBehindUndecidedBatchDecidesNothingAndFreesNoPlace() throws Exception {
    for (int i = 4; i > 0; i--) {
      assertEquals("1/0/" + (i + 1) + " [" + KEYS.get(i) + "]", held.get(i).summary());
      held.get(i).commit(10 + i);
    }
    assertNull(node.poll(200));
    assertFalse(sent.get(1).isDone());
    held.get(0).commit(10);
    node.expect("1/0/6 [f]").commit(15);
    assertCommittedFrom(0);
  }

  @Test
  void batchThatOvertakesIsRepeatedUnchangedAndNothingFollowsIt() throws Exception {
    for (int i = 1; i < 5; i++) {
      held.get(i).refuse(outOfOrder(1));
    }
    held.get(0).commit(10);
    for (int i = 1; i < 6; i++) {
      var again = node.expect("1/0/" + (i + 1) + " [" + KEYS.get(i) + "]");
      assertNull(node.poll(50));
      again.commit(10 + i);
    }
    assertCommittedFrom(0);
  }

  @Test
  void failoverKeepsAllNumbers() throws Exception {
    held.get(0).refuse("NOT_LEADER");
    held.get(1).lose();
    node.expect("1/0/1 [a]").commit(10);
    node.expect("1/0/2 [b]").commit(11);
    for (int i = 2; i < 5; i++) {
      held.get(i).commit(10 + i);
    }
    node.expect("1/0/6 [f]").commit(15);
    assertCommittedFrom(0);
  }

  @Test
  void refusedOldestBatchRaisesEpochSoThatNoLateFollowerCommits() throws Exception {
    held.get(0).refuse("RECORD_TOO_LARGE");
    failure(RefusedException.class, sent.get(0));
    var first = node.expect("1/1/0 [b]");
    held.get(1).refuse("PRODUCER_FENCED");
    held.get(2).lose();
    first.commit(11);
    commitInOrder(2, 1);
    assertCommittedFrom(1);
  }

  @Test
  void followersOfUnknownBatchEndByTheirOwnAttempts() throws Exception {
    held.get(0).lose();
    node.expect("1/0/1 [a]").refuse("ACCESS_DENIED");
    failure(UnknownOutcomeException.class, sent.get(0));
    assertNull(node.poll(200));
    held.get(1).commit(11);
    held.get(2).lose();
    held.get(3).refuse("NOT_LEADER");
    assertEquals(11, sent.get(1).get().offset());
    failure(UnknownOutcomeException.class, sent.get(2));
    commitInOrder(3, 0);
    assertCommittedFrom(3);
  }

  @Test
  void onlyUnknownOutcomeLeavesFollowerInDoubt() throws Exception {
    held.get(1).refuse(outOfOrder(3));
    held.get(0).commit(10);
    node.expect("1/0/2 [b]").refuse("ACCESS_DENIED");
    failure(UnknownOutcomeException.class, sent.get(1));

    close();
    open(KeysFixture.WAIT);
    held.get(1).refuse(outOfOrder(1));
    held.get(0).commit(10);
    node.expect("1/0/2 [b]").refuse("ACCESS_DENIED");
    failure(RefusedException.class, sent.get(1));
  }

  @Test
  void timeoutBehindRefusalsIsRefusal() throws Exception {
    close();
    open(Duration.ofSeconds(4));
    // The delay outlasts the appends, so no attempt is on its way when they expire.
    var throttled = ScriptedNode.status("THROTTLED").toBuilder();
    var delay = com.google.rpc.RetryInfo.newBuilder();
    delay.getRetryDelayBuilder().setSeconds(600);
    held.get(0).refuse(throttled.addDetails(com.google.protobuf.Any.pack(delay.build())).build());
    sent.forEach(future -> failure(RefusedException.class, future));
  }

  @Test
  void replacedTopicRefusesWholeWindow() {
    held.get(0).refuse("TOPIC_REPLACED");
    sent.forEach(future -> failure(RefusedException.class, future));
  }

  @Test
  void closeWaitsForFullWindow() throws Exception {
    var closed =
        ScriptedKeys.start(() -> {
          producer.close();
          return true;
        });
    for (int i = 0; i < 5; i++) {
      assertFalse(closed.isDone());
      held.get(i).commit(10 + i);
    }
    node.expect("1/0/6 [f]").commit(15);
    closed.get();
    assertCommittedFrom(0);
  }

  @Test
  void interruptedCloseLeavesOnlySentBatchesUnknown() {
    Thread.currentThread().interrupt();
    assertThrows(UnknownOutcomeException.class, producer::close);
    var _ = Thread.interrupted();
    sent.subList(0, 5).forEach(future -> failure(UnknownOutcomeException.class, future));
    failure(RefusedException.class, sent.get(5));
  }

  @Test
  void conditionalBatchNeitherFollowsNorIsFollowed() throws Exception {
    held.get(0).commit(10);
    held.get(1).commit(11);
    held.get(2).commit(12);
    held.get(3).commit(13);
    held.get(4).commit(14);
    var last = node.expect("1/0/6 [f]");
    var conditional =
        ScriptedKeys.start(
            () -> producer.partition(0).appendIf(16, List.of(NewRecord.of("g", ""))));
    assertNull(node.poll(100));
    last.commit(15);
    var alone = node.expect("1/0/7 [g]");
    var later = producer.partition(0).send(List.of(NewRecord.of("h", "")));
    assertNull(node.poll(100));
    alone.commit(16);
    node.expect("1/0/8 [h]").commit(17);
    assertEquals(List.of(16L, 17L), List.of(conditional.get().offset(), later.get().offset()));
  }

  /** Starts again if the machine was so slow that the first commit had expired as credit. */
  private void open(Duration timeout) throws IOException, InterruptedException {
    while (true) {
      sent.clear();
      held.clear();
      node = new ScriptedNode();
      client = QuorumClient.builder(node.address()).batchBytes(1).connect();
      producer = client.producer("t");
      Writer writer = producer.partition(0).withTimeout(timeout);
      long began = System.nanoTime();
      var _ = writer.send(List.of(NewRecord.of("credit", "x".repeat(1000))));
      var first = node.next();
      KEYS.forEach(key -> sent.add(writer.send(List.of(NewRecord.of(key, "")))));
      first.commit(0);
      for (var batch = node.poll(1000); batch != null; batch = node.poll(1000)) {
        held.add(batch);
        if (held.size() == 5) {
          held.sort(Comparator.comparing(ScriptedNode.Batch::summary));
          return;
        }
      }
      close();
      long spentMs = MILLISECONDS.convert(Duration.ofNanos(System.nanoTime() - began)) - 1000;
      assertFalse(spentMs < 200, "only " + held.size() + " batches are in flight");
    }
  }

  /** Commits the appends from this one on, which must come in the next epoch. */
  private void commitInOrder(int from, int firstSequence) throws InterruptedException {
    for (int left = KEYS.size() - from; left > 0; left--) {
      var batch = node.next();
      int index = KEYS.indexOf(batch.sent().getRecords(0).getKey().toStringUtf8());
      int sequence = firstSequence + index - from;
      assertEquals("1/1/" + sequence + " [" + KEYS.get(index) + "]", batch.summary());
      batch.commit(10 + index);
    }
  }

  private void assertCommittedFrom(int from) throws Exception {
    for (int i = from; i < KEYS.size(); i++) {
      assertEquals(10 + i, sent.get(i).get().offset());
    }
  }

  private static com.google.rpc.Status outOfOrder(int expected) {
    return ScriptedNode.status("OUT_OF_ORDER_SEQUENCE", Map.of("expected_sequence", "" + expected));
  }
}
