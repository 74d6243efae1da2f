package io.quorum.client;

import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.start;
import static io.quorum.client.ScriptedKeys.written;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.quorum.v1.AwaitTurnRequest;
import io.quorum.v1.AwaitTurnResponse;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.Turn;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import java.time.Duration;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

/** How waiters use the leader's queue, and do without it. */
class LockQueueTest extends KeysFixture {
  private static final AwaitTurnResponse CALLED =
      AwaitTurnResponse.newBuilder().setCalled(true).build();

  @Test
  void waiterKeepsItsPlaceThroughTimeoutsElectionsAndLostRaces() throws Exception {
    var call = lock(LockOptions.builder());
    expect(Turn.TURN_YIELD).refuse("CONDITION_FAILED");
    var first = keys.turns.take();
    assertEquals("k", first.request().getBinaryKey().toStringUtf8());
    assertEquals(2, first.request().getTimeout().getSeconds());
    Thread.sleep(20);
    first.reply(AwaitTurnResponse.getDefaultInstance());
    var second = keys.turns.take();
    Thread.sleep(20);
    second.refuse("NOT_LEADER");
    var third = keys.turns.take();
    Thread.sleep(20);
    third.reply(CALLED);
    expect(Turn.TURN_TAKE).refuse("CONDITION_FAILED");
    var fourth = keys.turns.take();
    assertTrue(waitedMs(first) < waitedMs(second) && waitedMs(second) < waitedMs(third));
    assertTrue(waitedMs(third) < waitedMs(fourth));
    fourth.reply(CALLED);
    finish(Turn.TURN_TAKE, call);
    assertTrue(keys.watches.isEmpty());
  }

  @Test
  void callThatCannotWaitIgnoresQueue() throws Exception {
    finish(Turn.TURN_TAKE, lock(LockOptions.builder().maxWait(Duration.ofMillis(400))));
    var call = lock(LockOptions.builder().noWait());
    expect(Turn.TURN_TAKE).refuse("CONDITION_FAILED");
    failure(ConflictException.class, call);
    assertTrue(keys.turns.isEmpty());
  }

  @Test
  void waitEndsBeforeLimitAndStillTakesFreeLock() throws Exception {
    var call = lock(LockOptions.builder().maxWait(Duration.ofSeconds(2)));
    var attempt = keys.txns.take();
    // On a busy machine, the first attempt may already be in a hurry.
    if (attempt.request().getTurn() == Turn.TURN_YIELD) {
      attempt.refuse("CONDITION_FAILED");
      attempt = expect(Turn.TURN_TAKE);
    }
    attempt.reply(written(5));
    keys.commits.take().reply(CommitResponse.newBuilder().setTxn(written(6)).build());
    call.get();
    for (var wait : keys.turns) {
      assertTrue(waitedMs(wait) + millis(wait.request().getTimeout()) < 2000);
    }
  }

  @Test
  void waiterWatchesKeyIfProxyDeniesQueue() throws Exception {
    var call = lock(LockOptions.builder());
    expect(Turn.TURN_YIELD).refuse("CONDITION_FAILED");
    keys.turns.take().fail(Status.UNIMPLEMENTED);
    expect(Turn.TURN_UNSPECIFIED).refuse("CONDITION_FAILED");
    var watch = keys.watches.take();
    assertEquals("k", watch.request().getBinaryKey().toStringUtf8());
    KeyWatchTest.send(watch, "reset k=other synced", "reset synced");
    finish(Turn.TURN_UNSPECIFIED, call);
    finish(Turn.TURN_UNSPECIFIED, lock(LockOptions.builder().noWait()));
    assertTrue(keys.turns.isEmpty());
  }

  @Test
  void fullQueueIsNotAskedAgain() throws Exception {
    var call = lock(LockOptions.builder());
    expect(Turn.TURN_YIELD).refuse("CONDITION_FAILED");
    keys.turns.take().refuse("THROTTLED");
    finish(Turn.TURN_UNSPECIFIED, call);
    assertTrue(keys.turns.isEmpty());
  }

  @Test
  void waiterLeavesSilentNode() throws Exception {
    var call = lock(LockOptions.builder());
    expect(Turn.TURN_YIELD).refuse("CONDITION_FAILED");
    int silent = keys.turns.take().node();
    nodes.get(silent - 1).ignoreProbes();
    var second = keys.turns.take();
    assertNotEquals(silent, second.node());
    second.reply(CALLED);
    finish(Turn.TURN_TAKE, call);
  }

  @Test
  void onlyFirstWaiterOfClientAsksCluster() throws Exception {
    var first = lock(LockOptions.builder());
    expect(Turn.TURN_YIELD).refuse("CONDITION_FAILED");
    keys.turns.take();
    var second = lock(LockOptions.builder());
    assertNull(keys.txns.poll(300, MILLISECONDS));
    assertFalse(second.isDone());
    first.cancel(true);
    keys.txns.take().refuse("ACCESS_DENIED");
    failure(RefusedException.class, second);
  }

  private Future<Boolean> lock(LockOptions.Builder options) {
    return start(() -> {
      kv.lock("k", options.ttl(Duration.ofMinutes(10)).build(), lock -> {});
      return true;
    });
  }

  private void finish(Turn turn, Future<Boolean> call) throws Exception {
    expect(turn).reply(written(5));
    var release = keys.commits.take();
    assertEquals(Turn.TURN_UNSPECIFIED, release.request().getTxn().getTurn());
    release.reply(CommitResponse.newBuilder().setTxn(written(6)).build());
    call.get();
  }

  private ScriptedKeys.Asked<TxnRequest, TxnResponse> expect(Turn turn)
      throws InterruptedException {
    var asked = keys.txns.take();
    assertEquals(turn, asked.request().getTurn());
    return asked;
  }

  private static long waitedMs(ScriptedKeys.Asked<AwaitTurnRequest, AwaitTurnResponse> asked) {
    return millis(asked.request().getWaited());
  }

  private static long millis(com.google.protobuf.Duration duration) {
    return duration.getSeconds() * 1000 + duration.getNanos() / 1_000_000;
  }
}
