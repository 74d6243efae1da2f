package io.quorum.client;

import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.hold;
import static io.quorum.client.ScriptedKeys.start;
import static io.quorum.client.ScriptedKeys.written;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.LockRequest;
import io.quorum.v1.LockResponse;
import java.time.Duration;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

/** The calls of a lock's waiters. */
class LockQueueTest extends KeysFixture {
  private static final LockResponse WAITS = LockResponse.newBuilder().setTicket("waits").build();

  @Test
  void waiterKeepsItsNonceAndItsPlaceThroughFailures() throws Exception {
    var call = lock(LockOptions.builder());
    var first = keys.locks.take();
    // The node waits for half of this time.
    assertTrue(first.request().getTimeout().getSeconds() >= 4);
    assertFalse(first.request().hasWait());
    Thread.sleep(20);
    first.reply(WAITS);
    var second = keys.locks.take();
    Thread.sleep(20);
    second.fail(Status.UNAVAILABLE);
    var third = keys.locks.take();
    assertTrue(waitedMs(first) < waitedMs(second) && waitedMs(second) < waitedMs(third));
    assertEquals(first.request().getNonce(), third.request().getNonce());
    assertEquals("waits", third.request().getTicket());
    finish(third, call);
  }

  @Test
  void callThatCannotWaitPassesLineAndReleasesNothing() throws Exception {
    var _ = lock(LockOptions.builder());
    String nonce = keys.locks.take().request().getNonce();
    var call = lock(LockOptions.builder().noWait());
    var asked = keys.locks.take();
    while (asked.request().getNonce().equals(nonce)) {
      asked = keys.locks.take();
    }
    assertTrue(asked.request().hasWait());
    assertEquals(com.google.protobuf.Duration.getDefaultInstance(), asked.request().getWait());
    asked.refuse("CONDITION_FAILED");
    failure(ConflictException.class, call);
    assertTrue(keys.locks.stream().noneMatch(one -> one.request().getRelease()));
  }

  @Test
  void nodeWithoutLockGetsAdvice() throws Exception {
    var call = lock(LockOptions.builder());
    keys.locks.take().fail(Status.UNIMPLEMENTED);
    assertTrue(failure(RefusedException.class, call).toString().contains("upgrade the nodes"));
    assertTrue(keys.locks.isEmpty());
  }

  @Test
  void waiterLeavesSilentNode() throws Exception {
    var call = lock(LockOptions.builder());
    int silent = keys.locks.take().node();
    nodes.get(silent - 1).ignoreProbes();
    var second = keys.locks.take();
    assertNotEquals(silent, second.node());
    finish(second, call);
  }

  @Test
  void onlyFirstWaiterOfClientAsksCluster() throws Exception {
    var first = lock(LockOptions.builder());
    keys.locks.take();
    var second = lock(LockOptions.builder());
    assertNull(keys.locks.poll(300, MILLISECONDS));
    assertFalse(second.isDone());
    first.cancel(true);
    // The first call releases, and the second one acquires.
    keys.locks.take().refuse("ACCESS_DENIED");
    keys.locks.take().refuse("ACCESS_DENIED");
    failure(RefusedException.class, second);
  }

  private Future<Boolean> lock(LockOptions.Builder options) {
    return start(() -> {
      kv.lock("k", options.ttl(Duration.ofMinutes(10)).build(), lock -> {});
      return true;
    });
  }

  private void finish(ScriptedKeys.Asked<LockRequest, LockResponse> asked, Future<Boolean> call)
      throws Exception {
    hold(asked, 5);
    keys.commits.take().reply(CommitResponse.newBuilder().setTxn(written(6)).build());
    call.get();
  }

  private static long waitedMs(ScriptedKeys.Asked<LockRequest, LockResponse> asked) {
    var waited = asked.request().getWaited();
    return waited.getSeconds() * 1000 + waited.getNanos() / 1_000_000;
  }
}
