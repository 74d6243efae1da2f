package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import io.grpc.Status;
import io.quorum.client.ConflictException;
import io.quorum.client.KV;
import io.quorum.client.LockLostException;
import io.quorum.client.QuorumException;
import io.quorum.client.RefusedException;
import io.quorum.client.Token;
import io.quorum.client.Txn;
import io.quorum.client.UnknownOutcomeException;
import io.quorum.v1.LockRequest;
import io.quorum.v1.LockResponse;
import io.quorum.v1.TxnRequest;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;

/**
 * One hold of a lock. The caller's thread releases it, and the loop renews it. Each question about
 * the lease reads the clock, so no slow call or late timer can prolong it.
 */
final class KeyLock implements KV.Lock, Resource {
  /** A call that gives up waits so long for its cleanup, because the program may end next. */
  static final long CLEANUP_WAIT_MS = 500;

  private static final long ATTEMPT_MS_MIN = 250;
  private static final String LOST =
      "the lock is lost or released, so nothing was written; retry only while lock.held() is true";
  private static final Set<String> GONE =
      Set.of("CONDITION_FAILED", "TOPIC_REPLACED", "UNKNOWN_TOPIC_OR_PARTITION");
  private static final Failure KEY_IS_GONE =
      Failure.local(
          Status.Code.ABORTED,
          "CONDITION_FAILED",
          "its key has expired or was changed, or its topic is gone");

  private final TopicKeys keys;
  private final ClientCore client;
  private final LockRequest step;
  private final long began;
  private final long ttlMs;
  private final long attemptMs;
  private final EventLoop.Timer timer;
  private final CountDownLatch ended = new CountDownLatch(1);
  private @Nullable LockCall renewal;
  // The last answer with `held`, its ticket, and the end of its lease.
  private volatile LockResponse grant = LockResponse.getDefaultInstance();
  private volatile String ticket;
  private volatile long leaseEnd = -Time.NEVER;
  // Guarded by this.
  private @Nullable Failure loss;

  /** The hold begins with {@link #take}. */
  KeyLock(TopicKeys keys, LockRequest step, long began) {
    this.keys = keys;
    this.step = step;
    this.began = began;
    client = keys.client();
    ticket = step.getTicket();
    ttlMs = Time.millis(step.getTtl());
    attemptMs = Math.clamp(ttlMs / 6, ATTEMPT_MS_MIN, Retry.ATTEMPT_MS);
    timer = client.loop.newTimer();
  }

  /** Returns a renewal or a release. */
  LockCall newCall(boolean release) {
    LockRequest next = step.toBuilder().setTicket(ticket).setRelease(release).build();
    return new LockCall(client.cluster, next, began, attemptMs, 0);
  }

  void take(LockCall call, LockResponse answer) {
    grant = answer;
    ticket = answer.getTicket();
    leaseEnd = call.leaseEnd(answer);
  }

  <E extends Exception> void run(KV.LockFunction<E> function) throws E {
    var _ = client.open(this, lock -> client.loop.execute(this::scheduleRenewal));
    try {
      function.run(this);
    } catch (Throwable thrown) {
      LockLostException lost = release();
      if (lost == null || thrown instanceof Error) {
        throw thrown;
      } else if (thrown instanceof InterruptedException) {
        Thread.currentThread().interrupt();
      }
      lost.addSuppressed(thrown);
      throw lost;
    }
    LockLostException lost = release();
    if (lost != null) {
      throw lost;
    }
  }

  @Override
  public Token token() {
    return new Token(grant.getHeld().getLeaderEpoch(), grant.getHeld().getOffset());
  }

  @Override
  public String value() {
    return grant.getHeld().getValue();
  }

  @Override
  public synchronized boolean held() {
    if (Time.now() >= leaseEnd) {
      abort(
          Failure.local(Status.Code.DEADLINE_EXCEEDED, "", "no renewal succeeded within the TTL"));
    }
    return ended.getCount() > 0;
  }

  @Override
  public List<KV.Entry> txn(Txn txn) {
    TxnRequest request = fenced(txn);
    if (!held()) {
      throw Failure.local(Status.Code.ABORTED, "CONDITION_FAILED", LOST).toRefusal();
    }
    try {
      return keys.write(request, false);
    } catch (RefusedException e) {
      String fence = Integer.toString(request.getConditionsCount() - 1);
      if (GONE.contains(e.reason())
          && e.metadata().getOrDefault("condition", fence).equals(fence)) {
        abort(gone(e));
        if (e instanceof ConflictException) {
          throw new ConflictException(e.reason() + ": " + LOST, e.code(), e.reason(), e.metadata());
        }
      }
      throw e;
    }
  }

  @Override
  public void awaitEnd() throws InterruptedException {
    awaitEnd(Duration.ofMillis(Time.NEVER));
  }

  @Override
  public boolean awaitEnd(Duration timeout) throws InterruptedException {
    long until = Time.now() + NANOSECONDS.toMillis(Checks.waitNanos(timeout));
    while (held() && Time.now() < until) {
      var _ = ended.await(Math.min(until, leaseEnd) - Time.now(), MILLISECONDS);
    }
    return !held();
  }

  /** Any thread may call this. */
  @Override
  public void abort(Failure cause) {
    end(cause);
  }

  private void scheduleRenewal() {
    if (held()) {
      timer.set(renewalAt() - Time.now(), this::renew);
    }
  }

  private void renew() {
    if (held()) {
      LockCall call = newCall(false);
      renewal = call;
      call.start(leaseEnd - Time.now(), answer -> onRenewed(call, answer), this::onRenewalFailed);
    }
  }

  private synchronized void onRenewed(LockCall call, LockResponse answer) {
    if (!answer.hasHeld()) {
      abort(KEY_IS_GONE);
    } else if (held()) {
      take(call, answer);
      scheduleRenewal();
    }
  }

  private void onRenewalFailed(Failure failure) {
    if (GONE.contains(failure.reason()) || Time.now() >= leaseEnd) {
      abort(failure);
    } else if (held()) {
      // The lease still holds, and even an ACL entry may return in time.
      client.cluster.warnRarely("cannot renew a lock in " + keys.topic() + ": " + failure);
      timer.set(attemptMs, this::renew);
    }
  }

  private synchronized void end(@Nullable Failure cause) {
    if (ended.getCount() > 0) {
      loss = cause;
      ended.countDown();
      client.forget(this);
      client.loop.execute(this::stopRenewing);
    }
  }

  private void stopRenewing() {
    timer.cancel();
    if (renewal != null) {
      renewal.cancel();
    }
  }

  /** Returns null if the lock was held to the end. */
  private @Nullable LockLostException release() {
    Failure cause;
    synchronized (this) {
      if (held()) {
        end(null);
      }
      cause = loss;
    }
    if (cause == null) {
      cause = delete();
    } else {
      cleanUp(0);
    }
    return cause == null
        ? null
        : new LockLostException(
            "the lock was lost, after " + cause, cause.code(), cause.reason(), cause.metadata());
  }

  /** Returns a failure only if the key was gone within the lease. After any other, it expires. */
  private @Nullable Failure delete() {
    boolean interrupted = Thread.interrupted();
    long deadline = Math.min(leaseEnd, Time.now() + keys.timeoutMs());
    TxnRequest deletion = fenced(Txn.builder().delete(step.getBinaryKey()).build());
    boolean inDoubt = false;
    try {
      // Only a stamp tells a key that was taken away from a Delete that a proxy has repeated.
      try {
        KeyWriter writer = client.keyWriter(keys.topic());
        if (writer.writeStamped(deletion, null, deadline, ttlMs, attemptMs, false) != null) {
          return null;
        }
      } catch (UnknownOutcomeException e) {
        inDoubt = true;
      }
      LockCall call = newCall(true);
      boolean wasGone = call.awaitUntil(deadline).getLost() && !inDoubt && !call.isInDoubt();
      return wasGone && Time.now() < leaseEnd ? KEY_IS_GONE : null;
    } catch (QuorumException e) {
      if (Thread.currentThread().isInterrupted()) {
        cleanUp(CLEANUP_WAIT_MS);
      }
      boolean wasGone = !inDoubt && e instanceof RefusedException && GONE.contains(e.reason());
      return wasGone && Time.now() < leaseEnd ? gone(e) : null;
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** A call without an answer may have acquired, and would keep others waiting for its TTL. */
  void cleanUp(long waitMs) {
    var done = new CompletableFuture<Boolean>();
    long limitMs = Math.min(ttlMs, Math.max(keys.timeoutMs(), Retry.ATTEMPT_MS));
    client.loop.execute(
        () -> newCall(true).start(limitMs, _ -> done.complete(true), _ -> done.complete(false)));
    // This wait ignores interrupts, and the deletion goes on after it.
    done.completeOnTimeout(false, waitMs, MILLISECONDS).join();
  }

  /** The fence comes last, so that the user's conditions keep their indexes. */
  private TxnRequest fenced(Txn txn) {
    TxnRequest.Builder request = keys.address(txn);
    request
        .addConditionsBuilder()
        .setBinaryKey(step.getBinaryKey())
        .setIfBinaryValue(grant.getHeld().getValueBytes());
    return (grant.hasTopicId() ? request.setTopicId(grant.getTopicId()) : request).build();
  }

  private static Failure gone(QuorumException error) {
    return Failure.local(error.code(), error.reason(), "the key no longer has this holder's value");
  }

  /** A lease lasts 0.9 TTL, and is renewed after a third. */
  long renewalAt() {
    return leaseEnd - ttlMs * 9 / 10 + ttlMs / 3;
  }
}
