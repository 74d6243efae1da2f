package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.quorum.client.KV;
import io.quorum.client.RefusedException;
import io.quorum.v1.WatchRequest;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Decides when one call tries to acquire a lock (docs/client-contract.md, "Taking turns").
 *
 * <p>A lock is one key, so its waiters cannot see each other, and the last holder would win each
 * race. So clients take turns in rounds. Once a client's round is over, its next call rests until
 * the key has stayed absent for a while. That happens only when all other waiters have had their
 * turn, and rest or yield. Those that rest see this gap, and begin the next round. No rule here
 * affects exclusion.
 */
final class LockTurn implements AutoCloseable {
  private static final long REST_MS = 150;
  // Shorter than a rest, so that the waiters that lose the next race have seen the gap too.
  private static final long GAP_MS = 120;
  private static final long YIELD_MS_MIN = 40;
  private static final long JITTER_MS_FIRST = 10;
  private static final int JITTER_STEPS_MAX = 4;
  private static final long BACKOFF_MS_MAX = 1000;
  // A call with less time left neither rests nor yields, so that it gets a free lock.
  private static final long HURRY_MS = 500;

  private final TopicKeys keys;
  private final ByteString key;
  private final LockLine line;
  private final long began = Time.now();
  private final long giveUpAt;
  private long acquiredAt = Time.NEVER;
  private long wokeAt;
  private boolean isFront;
  private boolean resting;
  private boolean rested;
  // The holders that the call has seen, and its attempts that have met one.
  private int holders;
  private int conflicts;
  private ByteString lastHolder = ByteString.EMPTY;

  LockTurn(TopicKeys keys, ByteString key, long giveUpAt) {
    this.keys = keys;
    this.key = key;
    this.giveUpAt = giveUpAt;
    line = keys.client().lockLines.enter(keys, key);
    resting = line.isRoundOver();
  }

  /** Precedes the first attempt. Returns whether the call has waited for others. */
  boolean standBack() throws InterruptedException {
    boolean queues = line.hasWaiters();
    if ((queues || isPauseDue()) && reachFront() && isPauseDue()) {
      try {
        var unused = watch(line.usedAt);
      } catch (RefusedException e) {
        // The attempt tells whether the error matters.
      }
    }
    return queues || hasRival();
  }

  /** Follows a conflict. Returns false if the time to wait is over. */
  boolean awaitChance() throws InterruptedException {
    conflicts++;
    if (conflicts > JITTER_STEPS_MAX && Time.now() - wokeAt > REST_MS) {
      // The attempt was slow, so a crowd of waiters may be overloading the cluster.
      long backoffMs = ThreadLocalRandom.current().nextLong(BACKOFF_MS_MAX);
      MILLISECONDS.sleep(Math.min(backoffMs, giveUpAt - Time.now()));
    }
    return reachFront() && watch(Time.NEVER);
  }

  void noteAcquired() {
    if (rested && !hasRival()) {
      line.beginRound(LockLine.LONE_ROUND_MS);
    } else if (!isFront && began - line.usedAt >= GAP_MS) {
      line.beginRound(LockLine.ROUND_MS);
    }
    acquiredAt = Time.now();
    line.usedAt = acquiredAt;
    line.yieldMs = 0;
    leaveFront();
  }

  /** Follows the release. */
  @Override
  public void close() {
    leaveFront();
    if (acquiredAt != Time.NEVER) {
      line.usedAt = Time.now();
      if (hasRival()) {
        line.yieldMs = Math.min(Math.max(Time.now() - acquiredAt, YIELD_MS_MIN), REST_MS);
      }
    }
    line.addCalls(-1);
  }

  private boolean reachFront() throws InterruptedException {
    long leftMs = giveUpAt - Time.now();
    if (!isFront && leftMs > 0 && line.front.tryAcquire(leftMs, MILLISECONDS)) {
      isFront = true;
      resting = line.isRoundOver();
    }
    return isFront && leftMs > 0;
  }

  private void leaveFront() {
    if (isFront) {
      isFront = false;
      line.addHolders(holders);
      line.front.release();
    }
  }

  /**
   * Returns true once the key has stayed absent for the pause. It counts as absent since the given
   * time, so that a slow watch cannot delay a free lock.
   */
  private boolean watch(long absentAt) throws InterruptedException {
    try (KV.Watch watch = keys.openWatch(WatchRequest.newBuilder().setBinaryKey(key))) {
      for (long pauseMs = pauseMs(); Time.now() < giveUpAt; ) {
        long until = Math.min(absentAt + pauseMs, giveUpAt);
        Optional<KV.Changes> step = watch.poll(Duration.ofMillis(Math.max(0, until - Time.now())));
        if (step.isEmpty()) {
          noteAbsence(absentAt);
          wokeAt = Time.now();
          return until < giveUpAt;
        } else if (!step.get().rows().isEmpty()) {
          noteAbsence(absentAt);
          absentAt = Time.NEVER;
          ByteString holder = step.get().rows().values().iterator().next().value();
          holders += holder.equals(lastHolder) ? 0 : 1;
          lastHolder = holder;
        } else if (absentAt == Time.NEVER) {
          absentAt = Time.now();
          pauseMs = pauseMs();
        }
      }
      return false;
    }
  }

  private boolean hasRival() {
    return holders + conflicts > 0;
  }

  private boolean isPauseDue() {
    return Time.now() < line.usedAt + pauseMs();
  }

  /** Returns the time for which the key must be absent before the next attempt. */
  private long pauseMs() {
    if (giveUpAt - Time.now() < HURRY_MS) {
      return 0;
    }
    long restMs = resting && holders < LockLine.HOLDERS_MAX ? REST_MS : 0;
    // All waiters see a deletion at the same moment.
    long jitterMs = JITTER_MS_FIRST * Math.min(Math.max(conflicts, 1), JITTER_STEPS_MAX);
    return restMs + (hasRival() ? ThreadLocalRandom.current().nextLong(jitterMs) : line.yieldMs);
  }

  /** Begins a round if the absence was a gap. */
  private void noteAbsence(long since) {
    if (resting && Time.now() - since >= GAP_MS) {
      resting = false;
      rested = true;
      holders = Math.min(holders, 1);
      line.beginRound(LockLine.ROUND_MS);
    }
  }
}
