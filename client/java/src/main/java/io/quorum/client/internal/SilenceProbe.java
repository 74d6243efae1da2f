package io.quorum.client.internal;

import java.lang.System.Logger.Level;
import java.util.List;

/**
 * Finds out whether a late node is silent. A machine that loses power closes no connection, and a
 * short limit for calls would fail those that are merely slow. So lateness only causes a probe,
 * which a live node answers at once. Another node must answer too, because this process or its
 * network may be the slow part.
 */
final class SilenceProbe {
  private static final long LIMIT_MS = 5000;
  private static final long WITNESS_LIMIT_MS = 1000;

  private final Connection suspect;
  private final Runnable onEnd;
  private final EventLoop.Timer timer;
  private final long startedAt = Time.now();
  private boolean ended;

  SilenceProbe(Connection suspect, Runnable onEnd) {
    this.suspect = suspect;
    this.onEnd = onEnd;
    timer = suspect.cluster.loop.newTimer();
  }

  void start() {
    // A refusal also shows that a node is alive.
    suspect.describe(LIMIT_MS, answer -> end(true), failure -> end(!failure.reason().isEmpty()));
    timer.set(Call.LATE_MS, this::askWitnesses);
  }

  private void askWitnesses() {
    // The early rounds only open the connections.
    List<Connection> witnesses = suspect.cluster.connectToOthers(suspect);
    if (Time.now() - startedAt >= suspect.silenceMs) {
      for (Connection witness : witnesses) {
        witness.describe(
            WITNESS_LIMIT_MS,
            answer -> onWitness(),
            failure -> {
              if (!failure.reason().isEmpty()) {
                onWitness();
              }
            });
      }
    }
    timer.set(Call.LATE_MS, this::askWitnesses);
  }

  private void onWitness() {
    if (ended || suspect.silent) {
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
    if (replied) {
      suspect.silent = false;
      suspect.silenceMs = Math.max(Connection.SILENCE_MS, 2 * (Time.now() - startedAt));
    } else if (suspect.silent) {
      suspect.retire();
    }
    onEnd.run();
  }
}
