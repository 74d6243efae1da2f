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
import java.util.HashSet;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Decides when one call tries to acquire a lock. The leader's queue gives the order; see
 * turn.proto. Without one, the call watches the key. No rule here affects exclusion.
 *
 * <p>Without a queue, the last holder would win each race. So a client uses a lock for a round, and
 * then rests until the key stays absent, which shows that the others have had their rounds too
 * (docs/internals/clients.md, "Taking turns").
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
  // A round is cut short once the client has met another holder.
  private static final long RACED_ROUND_MS = 400;
  // The library of 0.7.0 notices a gap of 120 ms, and leaves one of 150 ms.
  private static final long GAP_MS = 135;
  // The last holder waits longer, so that a distant client comes first.
  private static final long OWN_GAP_MS = 250;
  // Other clients may leave no gap, so a rest also ends when it has reached both limits.
  private static final long REST_MS_MAX = 10_000;
  private static final int REST_HOLDERS_MAX = 16;

  private final TopicKeys keys;
  private final ByteString key;
  private final LockLine.Table lines;
  private final LockLine line;
  private final long began = Time.now();
  private final long giveUpAt;
  private final long hurryAt;
  private Turn turn = Turn.TURN_YIELD;
  private boolean isFront;
  // Whether the call has met a holder without the queue.
  private boolean raced;
  // For how long the line outlives this call.
  private long keptMs;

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
    if (reachFront(hurryAt) && Time.now() > line.roundEnd) {
      // A client that wins each race meets no conflict, so it must ask whether there is a queue.
      if (!triesQueue()) {
        rest();
      }
      line.roundEnd = Time.now() + LockLine.ROUND_MS;
    }
    return queues || raced;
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
    raced |= isQueueless();
    boolean yielded = turn == Turn.TURN_YIELD;
    turn = Turn.TURN_TAKE;
    if (!isQueueless() && Time.now() < hurryAt) {
      var unused = awaitCall(hurryAt);
      return true;
    }
    // After an attempt that has yielded, the key may be absent.
    return yielded || (reachFront(giveUpAt) && awaitAbsence());
  }

  void noteAcquired() {
    keptMs = raced ? LockLine.ROUND_MS : OWN_GAP_MS;
    if (raced && isFront) {
      line.roundEnd = Math.min(line.roundEnd, Time.now() + RACED_ROUND_MS);
    }
    leaveFront();
  }

  /** Follows the release. */
  @Override
  public void close() {
    leaveFront();
    lines.exit(line, keptMs);
  }

  private boolean isQueueless() {
    return Time.now() < lines.queuelessUntil;
  }

  /** Returns false if there is no queue. The wait is limited, because an outage must end it. */
  private boolean triesQueue() {
    if (!isQueueless() && awaitCall(Math.min(hurryAt, Time.now() + keys.timeoutMs()))) {
      turn = Turn.TURN_TAKE;
    }
    return !isQueueless();
  }

  private boolean reachFront(long until) throws InterruptedException {
    long leftMs = until - Time.now();
    isFront = isFront || (leftMs > 0 && line.front.tryAcquire(leftMs, MILLISECONDS));
    return isFront && leftMs > 0;
  }

  private void leaveFront() {
    if (isFront) {
      isFront = false;
      line.front.release();
    }
  }

  /** Returns false if the time passes before the leader calls, or the queue is unusable. */
  private boolean awaitCall(long until) {
    boolean called = false;
    try {
      while (!called && Time.now() < until) {
        called = new AwaitTurn(until).await(until + HURRY_MS / 2 - Time.now()).getCalled();
      }
    } catch (RefusedException e) {
      if (Thread.currentThread().isInterrupted()) {
        throw e;
      } else if (Time.now() < until) {
        // A proxy may also deny the method. The next attempt tells whether the error matters.
        Log.write(Level.DEBUG, "locks do without a queue for a minute, after " + e.getMessage());
        lines.queuelessUntil = Time.now() + QUEUELESS_MS;
      }
    }
    return called;
  }

  /** The key counts as absent at first, so that a slow watch cannot delay a free lock. */
  private void rest() throws InterruptedException {
    long restBegan = Time.now();
    long gapEnd = restBegan + OWN_GAP_MS;
    var holders = new HashSet<ByteString>();
    try (KV.Watch watch = keys.openWatch(WatchRequest.newBuilder().setBinaryKey(key))) {
      while (true) {
        var step = watch.poll(Duration.ofMillis(Math.min(gapEnd, hurryAt) - Time.now()));
        boolean isLong = Time.now() - restBegan >= REST_MS_MAX;
        if (step.isEmpty() || (isLong && holders.size() >= REST_HOLDERS_MAX) || triesQueue()) {
          return;
        }
        KV.Entry held = step.get().rows().get(key);
        if (held != null) {
          holders.add(held.value());
          raced = true;
          gapEnd = Time.NEVER;
        } else if (raced) {
          gapEnd = Time.now() + GAP_MS;
        }
      }
    } catch (RefusedException e) {
      Log.write(Level.DEBUG, "the next attempt to lock tells if this lasts: " + e.getMessage());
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
    private final long until;

    AwaitTurn(long until) {
      super(keys.client().cluster, TurnServiceGrpc.getAwaitTurnMethod(), WAIT_MS_MAX + ANSWER_MS);
      this.until = until;
    }

    @Override
    long dueMs() {
      return Math.max(1, Math.min(WAIT_MS_MAX, until - Time.now()));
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
