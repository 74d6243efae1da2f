package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.ConflictException;
import io.quorum.client.KV;
import io.quorum.client.LockLostException;
import io.quorum.client.QuorumException;
import io.quorum.client.RefusedException;
import io.quorum.client.Token;
import io.quorum.client.Txn;
import io.quorum.client.UnknownOutcomeException;
import io.quorum.v1.Turn;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;

/**
 * One value of a lock's key, from its first write to its deletion; docs/keys.md, "A lock", has the
 * rules. The caller's thread acquires and releases, and the loop renews. Each question about the
 * lease reads the clock, so no slow call or late timer can prolong it.
 */
final class KeyLock implements KV.Lock, Resource {
  private static final long ATTEMPT_MS_MIN = 250;
  // A call that gives up waits so long for its cleanup, because the program may end next.
  private static final long CLEANUP_WAIT_MS = 500;
  private static final String LOST =
      "the lock is lost or released, so nothing was written; retry only while lock.held() is true";
  private static final Set<String> GONE =
      Set.of("CONDITION_FAILED", "TOPIC_REPLACED", "UNKNOWN_TOPIC_OR_PARTITION");

  private final TopicKeys keys;
  private final ClientCore client;
  private final ByteString key;
  private final ByteString value;
  private final Txn put;
  private final long ttlMs;
  private final long attemptMs;
  private final KeyWrite.Claim claim;
  private final EventLoop.Timer timer;
  private final CountDownLatch ended = new CountDownLatch(1);
  private KeyWrite.@Nullable Plain renewal;
  // The first successful write, and the time of sending the last one.
  private volatile TxnResponse grant = TxnResponse.getDefaultInstance();
  private volatile long sentAt = -Time.NEVER;
  // Guarded by this.
  private @Nullable Failure loss;

  KeyLock(TopicKeys keys, ByteString key, String value, Duration ttl, Turn turn) {
    this.keys = keys;
    this.key = key;
    this.value = ByteString.copyFromUtf8(value);
    client = keys.client();
    put = Txn.builder().put(key, this.value, ttl).build();
    ttlMs = ttl.toMillis();
    attemptMs = Math.clamp(ttlMs / 6, ATTEMPT_MS_MIN, Retry.ATTEMPT_MS);
    TxnRequest.Builder first = keys.address(put).setTurn(turn);
    first.addConditionsBuilder().setBinaryKey(key).setIfAbsent(true);
    claim = new KeyWrite.Claim(client.cluster, first.build(), attemptMs);
    timer = client.loop.newTimer();
  }

  /** Throws a conflict if the lock is taken. Returns false if the caller must try a new value. */
  boolean acquire(long deadline) {
    try {
      awaitWrite(claim, deadline);
    } catch (UnknownOutcomeException e) {
      return confirm(deadline);
    }
    return Time.now() < renewalAt() || confirm(deadline);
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
    return KeyRow.of(grant.getEntries(0)).token();
  }

  @Override
  public String value() {
    return value.toStringUtf8();
  }

  @Override
  public synchronized boolean held() {
    if (Time.now() >= leaseEnd()) {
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
      var _ = ended.await(Math.min(until, leaseEnd()) - Time.now(), MILLISECONDS);
    }
    return !held();
  }

  /** Any thread may call this. */
  @Override
  public void abort(Failure cause) {
    end(cause);
  }

  /** Renews a value whose first write has an unknown outcome, or was answered late. */
  private boolean confirm(long deadline) {
    try {
      do {
        awaitWrite(whileHeld(put), deadline);
      } while (Time.now() >= leaseEnd());
      return true;
    } catch (QuorumException e) {
      if (e.reason().equals("CONDITION_FAILED")) {
        return false;
      }
      cleanUp(CLEANUP_WAIT_MS);
      String text = "the function has not run, but the key may stay for one TTL: " + e.getMessage();
      throw new UnknownOutcomeException(text, e.code(), e.reason(), e.metadata());
    }
  }

  private void awaitWrite(KeyWrite.Plain write, long deadline) {
    TxnResponse answer = write.awaitUntil(deadline);
    sentAt = write.sentAt();
    if (grant.getEntriesCount() == 0) {
      grant = answer;
    }
  }

  private void scheduleRenewal() {
    if (held()) {
      timer.set(renewalAt() - Time.now(), this::renew);
    }
  }

  private void renew() {
    if (held()) {
      KeyWrite.Plain write = whileHeld(put);
      renewal = write;
      write.start(leaseEnd() - Time.now(), answer -> onRenewed(write), this::onRenewalFailed);
    }
  }

  private synchronized void onRenewed(KeyWrite.Plain write) {
    if (held()) {
      sentAt = write.sentAt();
      scheduleRenewal();
    }
  }

  private void onRenewalFailed(Failure failure) {
    if (GONE.contains(failure.reason()) || Time.now() >= leaseEnd()) {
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
    long deadline = Math.min(leaseEnd(), Time.now() + keys.timeoutMs());
    KeyWrite.Plain plain = deletion();
    boolean inDoubt = false;
    try {
      // Only a stamp tells a key that was taken away from a Delete that a proxy has repeated.
      try {
        KeyWriter writer = client.keyWriter(keys.topic());
        if (writer.writeStamped(plain.txn, null, deadline, ttlMs, attemptMs, false) != null) {
          return null;
        }
      } catch (UnknownOutcomeException e) {
        inDoubt = true;
      }
      var _ = plain.awaitUntil(deadline);
      return null;
    } catch (QuorumException e) {
      if (Thread.currentThread().isInterrupted()) {
        cleanUp(CLEANUP_WAIT_MS);
      }
      boolean wasGone = !inDoubt && e instanceof RefusedException && GONE.contains(e.reason());
      return wasGone && Time.now() < leaseEnd() ? gone(e) : null;
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** A write without an answer may have committed, and would keep others waiting for its TTL. */
  private void cleanUp(long waitMs) {
    var done = new CompletableFuture<Boolean>();
    long limitMs = Math.min(ttlMs, Math.max(keys.timeoutMs(), Retry.ATTEMPT_MS));
    Runnable delete =
        () ->
            deletion()
                .start(limitMs, answer -> done.complete(true), failure -> done.complete(false));
    client.loop.execute(() -> claim.whenEnded(delete));
    // This wait ignores interrupts, and the deletion goes on after it.
    done.completeOnTimeout(false, waitMs, MILLISECONDS).join();
  }

  private KeyWrite.Plain deletion() {
    return whileHeld(Txn.builder().delete(key).build());
  }

  private KeyWrite.Plain whileHeld(Txn txn) {
    return new KeyWrite.Plain(client.cluster, fenced(txn), attemptMs, true);
  }

  /** The fence comes last, so that the user's conditions keep their indexes. */
  private TxnRequest fenced(Txn txn) {
    TxnRequest.Builder request = keys.address(txn);
    request.addConditionsBuilder().setBinaryKey(key).setIfBinaryValue(value);
    return (grant.hasTopicId() ? request.setTopicId(grant.getTopicId()) : request).build();
  }

  private static Failure gone(QuorumException error) {
    return Failure.local(error.code(), error.reason(), "the key no longer has this holder's value");
  }

  private long renewalAt() {
    return sentAt + ttlMs / 3;
  }

  private long leaseEnd() {
    return sentAt + ttlMs * 9 / 10;
  }
}
