package io.quorum.client.internal;

import java.lang.System.Logger.Level;
import java.util.List;

/**
 * Finds out whether a late node is silent. A machine that loses power closes no connection, and a
 * short limit for calls would fail those that are merely slow. So lateness only causes a probe,
 * which a live node answers at once. Another node must answer too, because this process or its
 * network may be the slow part.
 *
 * <p>On a slow link, the probe waits behind a large message. During a download, the bytes show that
 * the node is alive. During an upload nothing comes back, so a second connection asks the node.
 */
final class SilenceProbe {
  private static final long LIMIT_MS = 5000;
  private static final long WITNESS_LIMIT_MS = 1000;
  // A new connection needs these round trips for TCP, TLS and its first call.
  private static final int DIAL_ROUND_TRIPS = 3;

  private final Connection suspect;
  private final Runnable onEnd;
  private final Dialer bypass;
  private final EventLoop.Timer timer;
  private final long startedAt = Time.now();
  private boolean ended;

  SilenceProbe(Connection suspect, Runnable onEnd) {
    this.suspect = suspect;
    this.onEnd = onEnd;
    bypass = new Dialer(suspect.cluster, suspect.address, false);
    timer = suspect.cluster.loop.newTimer();
  }

  void start() {
    // A refusal also shows that a node is alive.
    suspect.describe(LIMIT_MS, answer -> end(true), failure -> end(!failure.reason().isEmpty()));
    timer.set(Call.LATE_MS, this::askWitnesses);
  }

  private void askWitnesses() {
    if (suspect.traffic.isUploading()) {
      askOverBypass();
    }
    // The early rounds only open the connections.
    List<Connection> witnesses = suspect.cluster.connectToOthers(suspect);
    long askedAt = Time.now();
    if (askedAt - quietSince() >= suspect.silenceMs) {
      for (Connection witness : witnesses) {
        witness.describe(
            WITNESS_LIMIT_MS,
            answer -> onWitness(askedAt),
            failure -> {
              if (!failure.reason().isEmpty()) {
                onWitness(askedAt);
              }
            });
      }
    }
    timer.set(Call.LATE_MS, this::askWitnesses);
  }

  private void askOverBypass() {
    bypass.dial();
    Connection second = bypass.usable();
    if (second != null && second.nodeId != suspect.nodeId) {
      // The address stands for several nodes.
      second.retire();
    } else if (second != null) {
      suspect.traffic.onSlowProgress(second.traffic.receivedAt());
      second.describe(LIMIT_MS, answer -> {}, failure -> {});
    }
  }

  private long quietSince() {
    return Math.max(startedAt, suspect.traffic.receivedAt() + Call.LATE_MS);
  }

  private void onWitness(long askedAt) {
    long dialMs = suspect.traffic.isUploading() ? DIAL_ROUND_TRIPS * (Time.now() - askedAt) : 0;
    if (ended || suspect.silent || askedAt - quietSince() < suspect.silenceMs + dialMs) {
      return;
    }
    Log.write(Level.WARNING, "the node at " + suspect.address + " is unresponsive; failing over");
    timer.cancel();
    suspect.silent = true;
    suspect.cluster.onSilence(suspect);
    var failure = Failure.lost("the node at " + suspect.address + " is unresponsive");
    List.copyOf(suspect.calls).forEach(call -> call.abort(failure));
  }

  private void end(boolean replied) {
    ended = true;
    timer.cancel();
    bypass.discard();
    if (replied) {
      suspect.silent = false;
      long delayMs = Time.now() - Math.max(startedAt, suspect.traffic.congestedAt());
      suspect.silenceMs = Math.max(Connection.SILENCE_MS, 2 * delayMs);
    } else if (suspect.silent) {
      suspect.retire();
    }
    onEnd.run();
  }
}
