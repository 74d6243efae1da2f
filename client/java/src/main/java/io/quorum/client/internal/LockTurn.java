package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.quorum.client.KV;
import io.quorum.client.RefusedException;
import io.quorum.v1.AwaitTurnRequest;
import io.quorum.v1.AwaitTurnResponse;
import io.quorum.v1.Turn;
import io.quorum.v1.TurnServiceGrpc;
import io.quorum.v1.WatchRequest;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Decides when one call tries to acquire a lock. The leader's queue gives the order; see
 * turn.proto. Without one, the call watches the key. No rule here affects exclusion.
 */
final class LockTurn implements AutoCloseable {
  // A call leaves the queue so long before its limit, so that it still gets a free lock.
  private static final long HURRY_MS = 500;
  // A leader answers after this time at the latest.
  private static final long WAIT_MS_MAX = 2000;
  private static final long ANSWER_MS = 1000;
  private static final long QUEUELESS_MS = 60_000;
  // Without a queue, all waiters see a deletion at once.
  private static final long JITTER_MS = 10;

  private final TopicKeys keys;
  private final ByteString key;
  private final LockLine.Table lines;
  private final LockLine line;
  private final long began = Time.now();
  private final long giveUpAt;
  private final long hurryAt;
  private Turn turn = Turn.TURN_YIELD;
  private boolean isFront;

  LockTurn(TopicKeys keys, ByteString key, long giveUpAt) {
    this.keys = keys;
    this.key = key;
    this.giveUpAt = giveUpAt;
    hurryAt = giveUpAt - HURRY_MS;
    lines = keys.client().lockLines;
    line = lines.enter(keys, key);
  }

  /** Precedes the first attempt. Returns whether the call has waited for others. */
  boolean standBack() throws InterruptedException {
    boolean queues = line.front.availablePermits() == 0;
    var _ = reachFront(hurryAt);
    return queues;
  }

  /** Returns how the next attempt treats the queue. */
  Turn nextAttempt() {
    if (isQueueless()) {
      turn = Turn.TURN_UNSPECIFIED;
    } else if (Time.now() >= hurryAt) {
      turn = Turn.TURN_TAKE;
    }
    return turn;
  }

  /** Follows a conflict. Returns false if the time to wait is over. */
  boolean awaitChance() throws InterruptedException {
    boolean yielded = turn == Turn.TURN_YIELD;
    turn = Turn.TURN_TAKE;
    if (!isQueueless() && Time.now() < hurryAt) {
      awaitCall();
      return true;
    }
    // After an attempt that has yielded, the key may be absent.
    return yielded || (reachFront(giveUpAt) && awaitAbsence());
  }

  /** Lets the client's next waiter ask the cluster. */
  void leaveFront() {
    if (isFront) {
      isFront = false;
      line.front.release();
    }
  }

  /** Follows the release. */
  @Override
  public void close() {
    leaveFront();
    lines.exit(line);
  }

  private boolean isQueueless() {
    return Time.now() < lines.queuelessUntil;
  }

  private boolean reachFront(long until) throws InterruptedException {
    long leftMs = until - Time.now();
    isFront = isFront || (leftMs > 0 && line.front.tryAcquire(leftMs, MILLISECONDS));
    return isFront && leftMs > 0;
  }

  /** Waits until the leader calls, the queue proves unusable, or the call must hurry. */
  private void awaitCall() {
    boolean called = false;
    try {
      while (!called && Time.now() < hurryAt) {
        called = new AwaitTurn().await(hurryAt + HURRY_MS / 2 - Time.now()).getCalled();
      }
    } catch (RefusedException e) {
      if (Thread.currentThread().isInterrupted()) {
        throw e;
      } else if (Time.now() < hurryAt) {
        // A proxy may also deny the method. The next attempt tells whether the error matters.
        Log.write(Level.DEBUG, "locks do without a queue for a minute, after " + e.getMessage());
        lines.queuelessUntil = Time.now() + QUEUELESS_MS;
      }
    }
  }

  /** Returns false if the key stays until the call's limit. */
  private boolean awaitAbsence() throws InterruptedException {
    try (KV.Watch watch = keys.openWatch(WatchRequest.newBuilder().setBinaryKey(key))) {
      while (Time.now() < giveUpAt) {
        Optional<KV.Changes> step = watch.poll(Duration.ofMillis(giveUpAt - Time.now()));
        if (step.isPresent() && step.get().rows().isEmpty()) {
          long pauseMs = ThreadLocalRandom.current().nextLong(JITTER_MS);
          MILLISECONDS.sleep(Math.min(pauseMs, hurryAt - Time.now()));
          return true;
        }
      }
      return false;
    }
  }

  private final class AwaitTurn extends UnaryCall<AwaitTurnRequest, AwaitTurnResponse> {
    AwaitTurn() {
      super(keys.client().cluster, TurnServiceGrpc.getAwaitTurnMethod(), WAIT_MS_MAX + ANSWER_MS);
    }

    @Override
    long dueMs() {
      return Math.clamp(hurryAt - Time.now(), 1, WAIT_MS_MAX);
    }

    @Override
    AwaitTurnRequest request(String clusterId, com.google.protobuf.Duration timeout) {
      var request = AwaitTurnRequest.newBuilder().setTopic(keys.topic()).setBinaryKey(key);
      keys.onlyPartition().ifPresent(request::setPartition);
      return request
          .setWaited(Time.duration(Time.now() - began))
          .setTimeout(Time.duration(dueMs()))
          .setClusterId(clusterId)
          .build();
    }

    @Override
    boolean mayRetry(Failure failure) {
      return !failure.is("THROTTLED");
    }
  }
}
