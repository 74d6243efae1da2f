package io.quorum.client;

import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.hold;
import static io.quorum.client.ScriptedKeys.start;
import static io.quorum.client.ScriptedKeys.written;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.LockRequest;
import io.quorum.v1.LockResponse;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

/** The holder's rules, after answers that are late or lost. */
class KeyLockTest extends KeysFixture {
  private static final LockResponse LOST =
      LockResponse.newBuilder().setTicket("lost").setLost(true).build();

  private final CompletableFuture<KV.Lock> entered = new CompletableFuture<>();
  private final CompletableFuture<Thread> caller = new CompletableFuture<>();
  private final CompletableFuture<Boolean> leave = new CompletableFuture<>();

  @Test
  void repeatedReleaseIsNoLoss() throws Exception {
    var call = lock(600);
    KV.Lock lock = grant();
    leave.complete(true);
    keys.commits.take().fail(Status.UNIMPLEMENTED);
    expect("release").fail(Status.UNAVAILABLE);
    expect("release").reply(LOST);
    call.get();
    assertFalse(lock.held());
  }

  @Test
  void releaseWithoutStampFindsLoss() throws Exception {
    var call = lock(600);
    grant();
    leave.complete(true);
    keys.commits.take().fail(Status.UNIMPLEMENTED);
    expect("release").reply(LOST);
    failure(LockLostException.class, call);
  }

  @Test
  void lateGrantIsRenewedBeforeTheFunctionRunsAndItsLossTakesNewNonce() throws Exception {
    var call = lock(3);
    var late = expect("acquire");
    Thread.sleep(1100);
    hold(late, 5);
    expect("renew").reply(LOST);
    var next = keys.locks.take();
    while (!next.request().getTicket().isEmpty()) {
      // On a busy machine, the renewal has timed out.
      next.reply(LOST);
      next = keys.locks.take();
    }
    assertFalse(entered.isDone());
    assertNotEquals(late.request().getNonce(), next.request().getNonce());
    hold(next, 9);
    assertEquals(new Token(3, 9), grant().token());
    client.close();
    entered.get().awaitEnd();
    leave.complete(true);
    failure(LockLostException.class, call);
  }

  @Test
  void leaseCountsFromSendingAndLateAnswersReviveNothing() throws Exception {
    var call = lock(3);
    KV.Lock lock = grant();
    var renewal = expect("renew");
    Thread.sleep(300);
    hold(renewal, 9);
    Thread.sleep(2410);
    assertFalse(lock.held());
    while (!keys.locks.isEmpty()) {
      hold(expect("renew"), 9);
    }
    var lost =
        assertThrows(ConflictException.class, () -> lock.txn(Txn.builder().put("a", "").build()));
    assertTrue(lost.toString().contains("the lock is lost"));
    leave.completeExceptionally(new IOException());
    assertEquals(1, failure(LockLostException.class, call).getSuppressed().length);
  }

  @Test
  void refusedRenewalEndsTheLock() throws Exception {
    var call = lock(9);
    KV.Lock lock = grant();
    expect("renew").reply(LOST);
    lock.awaitEnd();
    leave.complete(true);
    assertEquals("CONDITION_FAILED", failure(LockLostException.class, call).reason());
  }

  @Test
  void closeEndsTheLockAndLeavesItsKey() throws Exception {
    var call = lock(600);
    KV.Lock lock = grant();
    client.close();
    lock.awaitEnd();
    leave.complete(true);
    assertEquals(Status.Code.CANCELLED, failure(LockLostException.class, call).code());
    assertTrue(keys.locks.isEmpty());
  }

  @Test
  void interruptedCallReleasesByItsNonce() throws Exception {
    var call = lock(600);
    var attempt = expect("acquire");
    caller.get().interrupt();
    failure(RefusedException.class, call);
    assertEquals(attempt.request().getNonce(), expect("release").request().getNonce());
  }

  @Test
  void releaseGivesOneNodeSixthOfTtl() throws Exception {
    var call = lock(15);
    grant();
    leave.complete(true);
    var release = keys.commits.take();
    var txn = release.request().getTxn();
    assertTrue(txn.getTimeout().getSeconds() < 3);
    assertEquals(7, txn.getTopicId());
    assertEquals(entered.get().value(), txn.getConditions(0).getIfBinaryValue().toStringUtf8());
    release.reply(CommitResponse.newBuilder().setTxn(written(6)).build());
    call.get();
  }

  @Test
  void interruptedReleaseGoesOn() throws Exception {
    var call = lock(600);
    grant();
    leave.complete(true);
    keys.commits.take();
    caller.get().interrupt();
    call.get();
    expect("release");
  }

  @Test
  void releaseThatProxyHasRepeatedIsNoLoss() throws Exception {
    var call = lock(600);
    grant();
    leave.complete(true);
    keys.commits.take().reply(CommitResponse.newBuilder().setDuplicate(true).build());
    expect("release").reply(LOST);
    call.get();
  }

  private Future<Boolean> lock(int ttlSeconds) {
    var options = LockOptions.builder().ttl(Duration.ofSeconds(ttlSeconds)).build();
    return start(() -> {
      caller.complete(Thread.currentThread());
      kv.lock(
          "k",
          options,
          lock -> {
            entered.complete(lock);
            leave.get();
          });
      return true;
    });
  }

  /** Grants all calls until the function runs. A busy machine may need more than one. */
  private KV.Lock grant() throws Exception {
    while (!entered.isDone()) {
      var asked = keys.locks.poll(10, MILLISECONDS);
      if (asked != null) {
        hold(asked, 9);
      }
    }
    return entered.get();
  }

  private ScriptedKeys.Asked<LockRequest, LockResponse> expect(String kind)
      throws InterruptedException {
    var asked = keys.locks.take();
    String step = asked.request().getTicket().equals("held") ? "renew" : "acquire";
    assertEquals(kind, asked.request().getRelease() ? "release" : step);
    return asked;
  }
}
