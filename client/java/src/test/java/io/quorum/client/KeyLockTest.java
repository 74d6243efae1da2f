package io.quorum.client;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.quorum.client.ScriptedKeys.failure;
import static io.quorum.client.ScriptedKeys.start;
import static io.quorum.client.ScriptedKeys.written;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Any;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import io.quorum.v1.AwaitTurnResponse;
import io.quorum.v1.CommitResponse;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.Turn;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

/** The holder's rules, after answers that are late or lost. */
class KeyLockTest extends KeysFixture {
  private final CompletableFuture<KV.Lock> entered = new CompletableFuture<>();
  private final CompletableFuture<Thread> caller = new CompletableFuture<>();
  private final CompletableFuture<Boolean> leave = new CompletableFuture<>();

  @Test
  void waiterTakesNewValueAndRenewalSettlesUnknownOutcome() throws Exception {
    var call = lock(600);
    var first = expect("acquire");
    first.refuse("CONDITION_FAILED");
    keys.turns.take().reply(AwaitTurnResponse.newBuilder().setCalled(true).build());
    var second = expect("acquire");
    second.fail(Status.UNAVAILABLE);
    expect("renew").refuse("CONDITION_FAILED");
    var third = expect("acquire");
    third.fail(Status.UNAVAILABLE);
    expect("renew").reply(written(5));
    assertEquals(3, Set.copyOf(List.of(value(first), value(second), value(third))).size());
    assertEquals(value(third), entered.get().value());
    assertTrue(value(third).matches("[0-9a-f]{32}-[\\w.-]+-" + ProcessHandle.current().pid()));
    leave.complete(true);
    // The first attempt has deleted the key, so this is no loss.
    keys.commits.take().fail(Status.UNIMPLEMENTED);
    expect("delete").fail(Status.UNAVAILABLE);
    expect("delete").refuse("CONDITION_FAILED");
    call.get();
    assertFalse(entered.get().held());
  }

  @Test
  void lateGrantIsRenewedBeforeTheFunctionRuns() throws Exception {
    var call = lock(3);
    // Each timeout doubles the limit of an attempt, until it is above the TTL.
    var timedOut =
        ScriptedNode.status("REQUEST_TIMED_OUT", Map.of("outcome", "refused")).toBuilder()
            .setCode(Status.Code.DEADLINE_EXCEEDED.value())
            .build();
    for (int i = 0; i < 4; i++) {
      keys.txns.take().answers().onError(StatusProto.toStatusException(timedOut));
    }
    var late = keys.txns.take();
    Thread.sleep(2800);
    late.reply(written(5));
    var renewal = expect("renew");
    assertFalse(entered.isDone());
    renewal.reply(written(6));
    grant();
    assertEquals(new Token(3, 5), entered.get().token());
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
    renewal.reply(written(6));
    Thread.sleep(2410);
    assertFalse(lock.held());
    while (!keys.txns.isEmpty()) {
      expect("renew").reply(written(6));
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
    var renewal = expect("renew");
    assertEquals(7, renewal.request().getTopicId());
    renewal.refuse("TOPIC_REPLACED");
    lock.awaitEnd();
    leave.complete(true);
    assertEquals("TOPIC_REPLACED", failure(LockLostException.class, call).reason());
  }

  @Test
  void closeEndsTheLockAndLeavesItsKey() throws Exception {
    var call = lock(600);
    KV.Lock lock = grant();
    client.close();
    lock.awaitEnd();
    leave.complete(true);
    assertEquals(Status.Code.CANCELLED, failure(LockLostException.class, call).code());
    assertTrue(keys.txns.isEmpty());
  }

  @Test
  void interruptedCallDeletesItsKeyAfterItsAttempt() throws Exception {
    var call = lock(600);
    var attempt = expect("acquire");
    caller.get().interrupt();
    failure(UnknownOutcomeException.class, call);
    assertNull(keys.txns.poll(200, MILLISECONDS));
    attempt.reply(written(5));
    var fence = expect("delete").request().getConditions(0);
    assertEquals(value(attempt), fence.getIfBinaryValue().toStringUtf8());
  }

  @Test
  void releaseGivesOneNodeSixthOfTtl() throws Exception {
    var call = lock(15);
    grant();
    leave.complete(true);
    var release = keys.commits.take();
    assertTrue(release.request().getTxn().getTimeout().getSeconds() < 3);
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
    expect("delete");
  }

  @Test
  void attemptsThatProxyHasRepeatedAcquireAndRelease() throws Exception {
    var call = lock(600);
    var attempt = expect("acquire");
    var conflict =
        ScriptedNode.status("CONDITION_FAILED", Map.of("outcome", "refused")).toBuilder();
    conflict.addDetails(
        Any.pack(KeyEntry.newBuilder().setBinaryValue(copyFromUtf8(value(attempt))).build()));
    attempt.answers().onError(StatusProto.toStatusException(conflict.build()));
    assertEquals(value(attempt), grant().value());
    leave.complete(true);
    keys.commits.take().reply(CommitResponse.newBuilder().setDuplicate(true).build());
    expect("delete").refuse("CONDITION_FAILED");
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

  /** Commits all writes until the function runs. A busy machine may need more than one. */
  private KV.Lock grant() throws Exception {
    while (!entered.isDone()) {
      var asked = keys.txns.poll(10, MILLISECONDS);
      if (asked != null) {
        asked.reply(written(9));
      }
    }
    return entered.get();
  }

  private ScriptedKeys.Asked<TxnRequest, TxnResponse> expect(String kind)
      throws InterruptedException {
    var asked = keys.txns.take();
    String put = asked.request().getConditions(0).getIfAbsent() ? "acquire" : "renew";
    assertEquals(kind, asked.request().getPutsCount() == 0 ? "delete" : put);
    assertEquals(kind.equals("acquire"), asked.request().getTurn() != Turn.TURN_UNSPECIFIED);
    return asked;
  }

  private static String value(ScriptedKeys.Asked<TxnRequest, TxnResponse> asked) {
    return asked.request().getPuts(0).getBinaryValue().toStringUtf8();
  }
}
