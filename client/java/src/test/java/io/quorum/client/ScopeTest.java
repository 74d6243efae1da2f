package io.quorum.client;

import static io.quorum.client.ScriptedKeys.failure;
import static java.util.concurrent.Executors.callable;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Which flush reports which failed send. */
class ScopeTest {
  private ScriptedNode node;
  private QuorumClient client;
  private Producer producer;

  @BeforeEach
  void connect() throws IOException {
    node = new ScriptedNode();
    client = QuorumClient.builder(node.address()).timeout(KeysFixture.WAIT).connect();
    producer = client.producer("t");
  }

  @AfterEach
  void close() {
    Thread.currentThread().interrupt();
    try {
      client.close();
    } catch (QuorumException expected) {
      // The tests have checked the flushes.
    }
    var _ = Thread.interrupted();
    node.close();
  }

  @Test
  void failedSendFailsEveryLaterFlushAndClose() throws Exception {
    refuse(producer);
    assertThrows(RefusedException.class, producer::flush);
    var later = send(producer, 0);
    node.next().commit(4);
    assertEquals(4, later.get().offset());
    assertEquals("ACCESS_DENIED", assertThrows(RefusedException.class, producer::flush).reason());
    producer.scope().flush();
    assertThrows(RefusedException.class, client::close);
    assertThrows(RefusedException.class, client::close);
    assertThrows(RefusedException.class, producer::close);
  }

  @Test
  void resourceBlockThrowsFailureOfItsFlush() throws Exception {
    for (Producer resource : List.of(producer.scope(), producer)) {
      refuse(resource);
      var thrown =
          assertThrows(
              RefusedException.class,
              () -> {
                try (resource) {
                  resource.flush();
                }
              });
      assertEquals(1, thrown.getSuppressed().length);
    }
    // The producer's close has reported the failure.
    client.close();
  }

  @Test
  void failureBelongsToItsScope() throws Exception {
    Producer failed = producer.scope();
    refuse(failed);
    producer.scope().flush();
    assertThrows(RefusedException.class, producer::flush);
    assertThrows(RefusedException.class, producer::flush);
    assertThrows(RefusedException.class, failed::flush);
    assertThrows(RefusedException.class, failed::flush);
    producer.flush();
    // No flush of the scope has reported this one.
    refuse(failed);
    assertThrows(RefusedException.class, client::close);
  }

  @Test
  void scopeWaitsOnlyForItsOwnSends() throws Exception {
    Producer slow = producer.scope();
    Producer fast = producer.scope();
    var open = send(slow, 0);
    var held = node.next();
    var flushes = List.of(start(slow::flush), start(producer::flush));
    var done = send(fast, 1);
    node.next().commit(7);
    fast.close();
    assertEquals(7, done.resultNow().offset());
    assertFalse(open.isDone() || flushes.stream().anyMatch(Future::isDone));
    held.commit(8);
    for (Future<?> flush : flushes) {
      flush.get();
    }
    assertEquals(8, open.resultNow().offset());
    assertThrows(RefusedException.class, () -> fast.put("k", "v"));
  }

  @Test
  void scopeKeepsLocalRefusalAndUnknownOutcomeWins() throws Exception {
    Producer scope = producer.scope();
    Writer writer = scope.partitionFor("k").withTimeout(Duration.ofMinutes(5));
    var _ = writer.send(List.of(NewRecord.of("k", "v".repeat(17 << 20))));
    assertEquals("RECORD_TOO_LARGE", assertThrows(RefusedException.class, scope::flush).reason());
    var _ = send(scope, 0);
    node.next().lose();
    node.next().refuse("ACCESS_DENIED");
    assertThrows(UnknownOutcomeException.class, scope::flush);
    producer.close();
  }

  @Test
  void interruptedFlushOfOpenSendIsUnknown() throws Exception {
    Producer scope = producer.scope();
    var _ = send(scope, 0);
    var batch = node.next();
    Thread.currentThread().interrupt();
    assertThrows(UnknownOutcomeException.class, scope::flush);
    var _ = Thread.interrupted();
    batch.refuse("ACCESS_DENIED");
    assertThrows(RefusedException.class, producer::flush);
  }

  private void refuse(Producer through) throws InterruptedException {
    var sent = send(through, 0);
    node.next().refuse("ACCESS_DENIED");
    failure(RefusedException.class, sent);
  }

  private static Future<Committed> send(Producer through, int partition) {
    return through.partition(partition).send(List.of(NewRecord.of("k", "v")));
  }

  private static Future<Object> start(Runnable wait) {
    return ScriptedKeys.start(callable(wait));
  }
}
