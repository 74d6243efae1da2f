package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.KV;
import io.quorum.client.LockOptions;
import io.quorum.client.QuorumException;
import io.quorum.client.UnknownOutcomeException;
import io.quorum.v1.LockRequest;
import io.quorum.v1.LockResponse;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.security.SecureRandom;
import java.util.Objects;

/** Waits for a lock, in the caller's thread. The node has the queue; see KeyService.Lock. */
final class LockWaiter {
  // A node holds the call of a waiter for so long at most.
  private static final long WAIT_MS = 2000;
  // A call with less time left passes the client's other waiters, so that it gets a free lock.
  private static final long HURRY_MS = 500;
  private static final SecureRandom RANDOM = new SecureRandom();
  private static final String PROCESS =
      "%.200s-%d".formatted(hostName(), ProcessHandle.current().pid());

  private final TopicKeys keys;
  // The next call, with the last ticket.
  private final LockRequest.Builder step;
  private final long began = Time.now();
  private final long giveUpAt;

  LockWaiter(TopicKeys keys, ByteString key, LockOptions options) {
    this.keys = keys;
    step =
        LockRequest.newBuilder()
            .setTopic(keys.topic())
            .setBinaryKey(key)
            .setNonce(newNonce())
            .setHolder(options.holder().orElse(PROCESS))
            .setTtl(Time.duration(options.ttl().toMillis()));
    keys.onlyPartition().ifPresent(step::setPartition);
    long waitMs = options.maxWait().map(MILLISECONDS::convert).orElse(Time.NEVER);
    if (waitMs < Time.REQUEST_MS_MAX) {
      step.setWait(Time.duration(waitMs));
    }
    giveUpAt = began + Math.min(waitMs, Time.NEVER);
  }

  <E extends Exception> void run(KV.LockFunction<E> function) throws E {
    acquire().run(function);
  }

  private KeyLock acquire() {
    LockLine.Table lines = keys.client().lockLines;
    LockLine line = lines.enter(keys, step.getBinaryKey());
    boolean isFirst = false;
    try {
      boolean queues = line.front.availablePermits() == 0;
      long leftMs = giveUpAt - HURRY_MS - Time.now();
      isFirst = leftMs > 0 && line.front.tryAcquire(leftMs, MILLISECONDS);
      return compete(queues ? waiterDeadline() : Time.now() + keys.timeoutMs());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Failure.interrupted().toRefusal();
    } finally {
      if (isFirst) {
        line.front.release();
      }
      lines.exit(line);
    }
  }

  private KeyLock compete(long firstDeadline) {
    long deadline = firstDeadline;
    boolean renews = false;
    while (true) {
      var lock = new KeyLock(keys, step.build(), began);
      LockCall call = renews ? lock.newCall(false) : newWait();
      LockResponse answer;
      try {
        answer = call.awaitUntil(deadline);
      } catch (QuorumException e) {
        if (renews || e instanceof UnknownOutcomeException) {
          lock.cleanUp(KeyLock.CLEANUP_WAIT_MS);
        }
        throw explain(e);
      }
      step.setTicket(answer.getTicket());
      if (answer.hasHeld()) {
        lock.take(call, answer);
        // An answer that is late needs a renewal before the function starts.
        if (Time.now() < (renews ? call.leaseEnd(answer) : lock.renewalAt())) {
          return lock;
        }
      } else if (answer.getLost()) {
        step.setNonce(newNonce()).clearTicket();
      } else {
        deadline = waiterDeadline();
      }
      renews = answer.hasHeld();
    }
  }

  private LockCall newWait() {
    long dueMs = Math.clamp(giveUpAt - Time.now(), 0, WAIT_MS);
    return new LockCall(keys.client().cluster, step.build(), began, Retry.ATTEMPT_MS, dueMs);
  }

  private QuorumException explain(QuorumException error) {
    if (error.code() == Status.Code.UNIMPLEMENTED) {
      return Failure.unserved("KeyService.Lock", "" + error.getMessage()).toRefusal();
    } else if (!(error instanceof UnknownOutcomeException)) {
      return error;
    } else if (Thread.currentThread().isInterrupted()) {
      // A waiter always has a call open, and these are its usual ends.
      return Failure.interrupted().toRefusal();
    } else if (keys.client().cluster.isClosed()) {
      return Failure.closed("client").toRefusal();
    }
    String text = "the function has not run, but the key may stay for one TTL: ";
    return new UnknownOutcomeException(
        text + error.getMessage(), error.code(), error.reason(), error.metadata());
  }

  private static String newNonce() {
    return "%016x%016x".formatted(RANDOM.nextLong(), RANDOM.nextLong());
  }

  /** A waiter that has seen the lock taken outlasts any outage. */
  private long waiterDeadline() {
    return Math.max(giveUpAt, Time.now()) + keys.timeoutMs();
  }

  private static String hostName() {
    try {
      return InetAddress.getLocalHost().getHostName();
    } catch (UnknownHostException e) {
      return Objects.requireNonNullElse(System.getenv("HOSTNAME"), "unknown");
    }
  }
}
