package io.quorum.client.internal;

import io.grpc.Status;
import java.lang.System.Logger.Level;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/** The backoff and the attempt limits of one call; see docs/client-contract.md, "Retries". */
final class Retry {
  static final long ATTEMPT_MS = 5000;
  private static final long ATTEMPT_MS_MIN = 1000;
  // A node waits at most 30 s for anything.
  private static final long ATTEMPT_MS_MAX = 35_000;
  private static final long FORWARDED_ATTEMPT_MS = 500;
  private static final long FORWARDED_BACKOFF_MS = 100;
  // A call must leave a failed leader before the others replace it. The node gets only half of this
  // time, so that its answer arrives even if it is slow or far.
  private static final long HINTED_MS = 700;
  private static final long BACKOFF_MS_FIRST = 20;
  private static final long BACKOFF_MS_MAX = 1000;
  // A failover takes fewer attempts, and needs no warning.
  private static final int FAILURES_TO_WARN = 8;

  private final Cluster cluster;
  private final EventLoop.Timer timer;
  private final long firstAttemptMs;
  private long attemptMs;
  private long backoffMs = BACKOFF_MS_FIRST;
  private long backoffMsMax = BACKOFF_MS_MAX;
  private long failures;
  private boolean hurried;
  private boolean triedNewToken;
  private boolean established;
  private @Nullable Failure last;

  Retry(Cluster cluster) {
    this(cluster, ATTEMPT_MS);
  }

  Retry(Cluster cluster, long firstAttemptMs) {
    this.firstAttemptMs = firstAttemptMs;
    attemptMs = firstAttemptMs;
    this.cluster = cluster;
    timer = cluster.loop.newTimer();
  }

  /** Returns a limit that leaves a call the time to try a second node. */
  static long firstAttemptMs(long timeoutMs) {
    return Math.clamp(timeoutMs / 3, ATTEMPT_MS_MIN, ATTEMPT_MS);
  }

  /** Notes that the stream or member has worked, so that it outlasts an unknown signing key. */
  void markEstablished() {
    established = true;
  }

  void limitBackoff(long millis) {
    backoffMsMax = Math.clamp(millis, BACKOFF_MS_FIRST, BACKOFF_MS_MAX);
  }

  /** Forgets all failures, after a success. */
  void reset() {
    attemptMs = firstAttemptMs;
    backoffMs = BACKOFF_MS_FIRST;
    failures = 0;
    triedNewToken = false;
    last = null;
  }

  /** Returns the time limit of the next attempt. */
  long attemptMs(boolean forwarded) {
    hurried = forwarded && cluster.mayBeElecting();
    return hurried ? FORWARDED_ATTEMPT_MS : attemptMs;
  }

  /** Returns the time limit of a hinted attempt, whose expiry does not lengthen the next one. */
  long hintedAttemptMs() {
    hurried = true;
    return HINTED_MS;
  }

  /** Returns the failure since the last success, if any. */
  @Nullable Failure obstacle() {
    return last;
  }

  /** Returns the best explanation for a call whose time is over. */
  Failure timeout() {
    return last != null ? last : Failure.timedOut();
  }

  /** Runs the next attempt later. Returns false if the failure is final. */
  boolean schedule(Failure failure, Runnable attempt) {
    if (cluster.isClosed() || !(reloadsToken(failure) || failure.isRetryable())) {
      return false;
    }
    // "No node could be reached" would hide the reason that a node has given before.
    if (last == null || last.reason().isEmpty() || failure.effect() != Failure.Effect.NOT_SENT) {
      last = failure;
    }
    long pauseMs = ThreadLocalRandom.current().nextLong(backoffMs / 2, backoffMs + 1);
    backoffMs = Math.min(2 * backoffMs, backoffMsMax);
    if (hurried) {
      pauseMs = Math.min(pauseMs, FORWARDED_BACKOFF_MS);
    } else if (failure.code() == Status.Code.DEADLINE_EXCEEDED) {
      // A cluster that is merely slow must get the time to answer.
      attemptMs = Math.min(2 * attemptMs, ATTEMPT_MS_MAX);
    }
    hurried = false;
    long delayMs = Math.max(pauseMs, failure.retryDelayMs());
    Log.write(Level.DEBUG, "next attempt in " + delayMs + " ms, after " + failure);
    if (++failures >= FAILURES_TO_WARN) {
      cluster.warnRarely("still retrying after " + failures + " attempts: " + failure);
    }
    boolean needsToken = failure.is("UNAUTHENTICATED") || failure.is("CREDENTIAL_EXPIRED");
    long tokenDeadline = needsToken ? Time.now() + ATTEMPT_MS : 0;
    timer.set(delayMs, () -> runWithToken(tokenDeadline, attempt));
    return true;
  }

  void cancel() {
    timer.cancel();
  }

  /** Returns true if a new token may cure the failure. */
  private boolean reloadsToken(Failure failure) {
    TokenSource tokens = cluster.credentials.tokens();
    boolean rejected = failure.is("UNAUTHENTICATED");
    // The issuer may sign with a new key before the nodes have it.
    boolean newKey = rejected && "unknown_signing_key".equals(failure.metadata().get("cause"));
    if (tokens == null) {
      return false;
    } else if (rejected && !(newKey && established) && !triedNewToken) {
      triedNewToken = true;
    } else if (!(newKey && established) && !failure.is("CREDENTIAL_EXPIRED")) {
      return false;
    }
    var _ = tokens.reload(cluster.loop.workers());
    return true;
  }

  private void runWithToken(long tokenDeadline, Runnable attempt) {
    TokenSource tokens = cluster.credentials.tokens();
    if (tokens != null && Time.now() < tokenDeadline && tokens.isReloading()) {
      timer.set(BACKOFF_MS_FIRST, () -> runWithToken(tokenDeadline, attempt));
    } else {
      attempt.run();
    }
  }
}
