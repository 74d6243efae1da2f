package io.quorum.client.internal;

import java.util.HashMap;
import java.util.Map;

/** The growing pause before a member starts a failed partition again. */
final class RestartBackoff {
  private static final long FIRST_MS = 100;
  private static final long MAX_MS = 10_000;
  private static final long RESET_MS = 60_000;

  private record Pause(long from, long lengthMs) {}

  private final Map<Integer, Pause> pauses = new HashMap<>();

  /** Returns the pause. */
  long onFailure(int partition) {
    Pause last = pauses.get(partition);
    long lengthMs = FIRST_MS;
    if (last != null && Time.now() - last.from < RESET_MS) {
      lengthMs = Math.min(2 * last.lengthMs, MAX_MS);
    }
    pauses.put(partition, new Pause(Time.now(), lengthMs));
    return lengthMs;
  }

  long leftMs(int partition) {
    Pause last = pauses.get(partition);
    return last == null ? 0 : Math.max(0, last.from + last.lengthMs - Time.now());
  }
}
