package io.quorum.client;

import static java.util.Objects.requireNonNull;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The stamps and outcomes of appends, after answers that a real node gives only by chance. */
@Timeout(120)
class OutcomesTest {
  private ScriptedNode node;
  private QuorumClient client;
  private Writer writer;

  @BeforeEach
  void connect() throws IOException {
    node = new ScriptedNode();
    client =
        QuorumClient.builder(node.address()).timeout(Duration.ofSeconds(Long.MAX_VALUE)).connect();
    writer = client.producer("t").partition(0);
  }

  @AfterEach
  void close() {
    // After a failed test, close would otherwise wait for answers that nobody gives.
    Thread.currentThread().interrupt();
    try {
      client.close();
    } catch (QuorumException expected) {
      // The tests have checked the futures.
    }
    var unused = Thread.interrupted();
    node.close();
  }

  @Test
  void batchInDoubtIsRepeatedUnchanged() throws Exception {
    var a = send(writer, "a");
    var first = node.expect("1/0/0 [a]");
    var b = send(writer, "b");
    first.lose();
    node.expect("1/0/0 [a]").refuse("NOT_LEADER");
    node.expect("1/0/0 [a]").commit(5);
    node.expect("1/0/1 [b]").commit(6);
    assertEquals(List.of(5L, 6L), List.of(a.get().offset(), b.get().offset()));
  }

  @Test
  void refusalAfterLostAttemptIsUnknownAndBeginsNextEpoch() throws Exception {
    var a = send(writer, "a");
    node.next().lose();
    node.next().refuse("ACCESS_DENIED");
    assertEquals("ACCESS_DENIED", failure(UnknownOutcomeException.class, a).reason());
    var b = send(writer, "b");
    node.expect("1/1/0 [b]").refuse("ACCESS_DENIED");
    failure(RefusedException.class, b);
    var c = send(writer, "c");
    node.expect("1/1/0 [c]").commit(0);
    c.get();
  }

  @Test
  void forgottenProducerTakesNewId() throws Exception {
    var a = send(writer, "a");
    node.expect("1/0/0 [a]").refuse("UNKNOWN_PRODUCER");
    node.expect("2/0/0 [a]").commit(0);
    a.get();
  }

  @Test
  void queuedAppendThatTimesOutIsRefused() throws Exception {
    var a = send(writer, "a");
    var first = node.next();
    assertThrows(
        RefusedException.class, () -> writer.withTimeout(Duration.ofMillis(50)).put("b", ""));
    first.commit(0);
    a.get();
    var c = send(writer, "c");
    node.expect("1/0/1 [c]").commit(1);
    c.get();
  }

  @Test
  void rejectedRecordFailsAlone() throws Exception {
    var futures = new ArrayList<>(List.of(send(writer, "first")));
    var first = node.next();
    Stream.of("a", "large", "b").forEach(key -> futures.add(send(writer, key)));
    first.commit(0);
    for (boolean done = false; !done; ) {
      var batch = node.next();
      if (batch.summary().contains("large")) {
        batch.refuse("RECORD_TOO_LARGE");
      } else {
        batch.commit(1);
        done = batch.summary().equals("1/0/2 [b]");
      }
    }
    assertEquals("RECORD_TOO_LARGE", failure(RefusedException.class, futures.remove(2)).reason());
    futures.forEach(CompletableFuture::join);
  }

  @Test
  void fullBufferBlocksAndFlushReportsFailedSend() throws Exception {
    Producer producer = client.producer("t");
    var large = List.of(NewRecord.ofValue(ByteString.copyFrom(new byte[12 << 20])));
    var blocker = send(producer.partition(0), "a");
    var first = node.next();
    var queued = List.of(producer.partition(0).send(large), producer.partition(0).send(large));
    var third = producer.partition(0).withTimeout(Duration.ofMillis(50)).send(large);
    assertTrue(failure(RefusedException.class, third).toString().contains("buffer"));
    first.lose();
    node.next().refuse("TOPIC_REPLACED");
    assertThrows(UnknownOutcomeException.class, producer::flush);
    assertTrue(blocker.isDone() && queued.stream().allMatch(Future::isDone));
    producer.flush();
  }

  @Test
  void blockedCallbackDoesNotStopAppends() throws Exception {
    var inner = send(writer, "a").thenApply(outer -> writer.put("b", ""));
    node.next().commit(0);
    node.expect("1/0/1 [b]").commit(1);
    assertEquals(1, inner.get().offset());
  }

  @Test
  void interruptOfSentPutLosesShard() throws Exception {
    var thread = new CompletableFuture<Thread>();
    Member member =
        client.lead(
            "t",
            LeadOptions.builder().noTable(true).build(),
            shard -> {
              thread.complete(Thread.currentThread());
              Thread.currentThread().interrupt();
              assertThrows(RefusedException.class, () -> shard.put("unsent", ""));
              assertTrue(Thread.interrupted() && shard.held());
              assertThrows(UnknownOutcomeException.class, () -> shard.put("sent", ""));
              assertTrue(Thread.interrupted() && shard.ended());
              assertThrows(FencedException.class, () -> shard.put("late", ""));
              throw new AssertionError("checked");
            });
    node.expect("9/0/0 [sent]");
    thread.get().interrupt();
    var failed = assertThrows(ShardFailedException.class, member::await);
    assertEquals("checked", requireNonNull(failed.getCause()).getMessage());
  }

  private static CompletableFuture<Committed> send(Writer to, String key) {
    return to.send(List.of(NewRecord.of(key, "")));
  }

  private static <T extends QuorumException> T failure(Class<T> type, Future<?> future) {
    return assertInstanceOf(type, assertThrows(ExecutionException.class, future::get).getCause());
  }
}
