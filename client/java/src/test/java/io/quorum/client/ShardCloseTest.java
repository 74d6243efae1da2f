package io.quorum.client;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.grpc.Status;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.LeadResponse;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** What the close of a client does to the sends of its shards. The group's timeout is 600 s. */
class ShardCloseTest {
  private static final Txn PUT = Txn.builder().put("k", "v").build();

  private final ScriptedKeys keys = new ScriptedKeys();
  private ScriptedNode node;
  private QuorumClient client;

  @BeforeEach
  void connect() throws IOException {
    node = new ScriptedNode(1, keys);
    node.answersLeave = false;
    client = QuorumClient.builder(node.address()).timeout(Duration.ofSeconds(10)).connect();
  }

  @AfterEach
  void close() {
    node.close();
    // This also shows that a second close reports nothing.
    client.close();
  }

  @Test
  void closeInFunctionFlushesAndReports() throws Exception {
    var granted = new CompletableFuture<Shard>();
    var closing = new CompletableFuture<Boolean>();
    var closed = closing.thenRun(client::close);
    lead(shard -> {
      var _ = send(shard, "a");
      granted.complete(shard);
      closing.complete(true);
    });
    var batch = node.expect("9/0/0 [a]");
    awaitRefusals(granted.get());
    batch.refuse("ACCESS_DENIED");
    assertEquals("ACCESS_DENIED", failure(RefusedException.class, closed).reason());
  }

  @Test
  void closeInCallbackFlushes() throws Exception {
    Shard shard = own();
    var closed = send(shard, "a").thenRun(client::close);
    var first = node.expect("9/0/0 [a]");
    var last = send(shard, "b");
    first.commit(0);
    var second = node.expect("9/0/1 [b]");
    awaitRefusals(shard);
    second.commit(1);
    closed.get();
    assertEquals(1, last.get().offset());
  }

  @Test
  void closeFlushesBeforeItHandsOverShardWhoseFunctionHasReturned() throws Exception {
    node.answersLeave = true;
    var granted = new CompletableFuture<Shard>();
    var thread = new CompletableFuture<Thread>();
    lead(shard -> {
      thread.complete(Thread.currentThread());
      granted.complete(shard);
    });
    thread.get().join();
    var sent = send(granted.get(), "a");
    var batch = node.expect("9/0/0 [a]");
    var closed = CompletableFuture.runAsync(client::close);
    awaitRefusals(granted.get());
    batch.commit(0);
    closed.get();
    assertEquals(0, sent.get().offset());
  }

  @Test
  void functionMaySendAfterRevokeAndCloseReportsTheFailure() throws Exception {
    var started = new CompletableFuture<Boolean>();
    lead(shard -> {
      started.complete(true);
      shard.awaitEnd();
      var _ = send(shard, "last");
    });
    started.get();
    var closed = CompletableFuture.runAsync(client::close);
    assertThrows(TimeoutException.class, () -> closed.get(300, MILLISECONDS));
    var revoke = LeadResponse.newBuilder();
    revoke.getRevokeBuilder().addPartitionsBuilder().setToken(1);
    node.leads.take().answers().onNext(revoke.build());
    node.expect("9/0/0 [last]").refuse("ACCESS_DENIED");
    assertEquals("ACCESS_DENIED", failure(RefusedException.class, closed).reason());
  }

  @Test
  void closeGivesUpOpenSendAfterTimeoutOfClient() throws Exception {
    var _ = send(own(), "a");
    node.expect("9/0/0 [a]");
    failure(UnknownOutcomeException.class, CompletableFuture.runAsync(client::close));
  }

  @Test
  void closeWaitsForTxnAndRefusesLaterOnes() throws Exception {
    var granted = new CompletableFuture<Shard>();
    lead(granted::complete);
    Shard shard = granted.get();
    var txn = ScriptedKeys.start(() -> shard.txn(PUT));
    var commit = keys.commits.take();
    var closed = CompletableFuture.runAsync(client::close);
    assertThrows(TimeoutException.class, () -> closed.get(300, MILLISECONDS));
    commit.reply(CommitResponse.newBuilder().setTxn(ScriptedKeys.written(5)).build());
    assertEquals(5, txn.get().get(0).token().offset());
    closed.get();
    assertThrows(RefusedException.class, () -> shard.txn(PUT));
  }

  @Test
  void closeGivesUpOpenTxnAfterTimeoutOfClient() throws Exception {
    var failed = new CompletableFuture<QuorumException>();
    lead(shard -> failed.complete(assertThrows(QuorumException.class, () -> shard.txn(PUT))));
    keys.commits.take();
    client.close();
    assertInstanceOf(UnknownOutcomeException.class, failed.get());
  }

  private void lead(ShardFunction function) {
    var _ = client.lead("t", LeadOptions.builder().noTable(true).build(), function);
  }

  /** Returns a shard whose function runs until its end. */
  private Shard own() throws Exception {
    var granted = new CompletableFuture<Shard>();
    lead(shard -> {
      granted.complete(shard);
      shard.awaitEnd();
    });
    return granted.get();
  }

  /** Until the close refuses it, a put times out behind the open batch. */
  private static void awaitRefusals(Shard shard) {
    Writer hasty = shard.withTimeout(Duration.ofMillis(10));
    Status.Code code;
    do {
      code = assertThrows(RefusedException.class, () -> hasty.put("late", "")).code();
    } while (code == Status.Code.DEADLINE_EXCEEDED);
    assertEquals(Status.Code.CANCELLED, code);
  }

  private static CompletableFuture<Committed> send(Writer writer, String key) {
    return writer.send(List.of(NewRecord.of(key, "")));
  }

  private static <T extends Throwable> T failure(Class<T> type, Future<?> future) {
    var thrown = assertThrows(ExecutionException.class, () -> future.get(60, SECONDS));
    return assertInstanceOf(type, thrown.getCause());
  }
}
