package io.quorum.client;

import static java.util.Objects.requireNonNull;

import io.quorum.client.internal.Checks;
import io.quorum.client.internal.Values;
import java.time.Instant;

/** The point at which a tail begins. Only these factories make one. */
public interface Start {
  /** Begins at the first record, or at the snapshot that stands for it. */
  static Start earliest() {
    return Values.Edge.EARLIEST;
  }

  /** Begins behind every append that was acknowledged before the tail is opened. */
  static Start latest() {
    return Values.Edge.LATEST;
  }

  /** Begins at an offset. Prefer a position, which also detects recoveries and restores. */
  static Start from(long offset) {
    return from(new Position(offset, 0, 0));
  }

  /**
   * Resumes at the position of an earlier tail or a table. To carry a position over a restore, give
   * it the restored topic's id. Without an id, or below the first restored record, the tail fails,
   * or with {@link TailOptions.Builder#resets} begins with a reset and all restored records.
   */
  static Start from(Position position) {
    return new Values.AtPosition(requireNonNull(position, "position"));
  }

  /** Begins at the first batch that was appended at or after a time, which is not before 1970. */
  static Start from(Instant time) {
    return new Values.AtTime(Checks.atLeast("time", Checks.epochMillis("time", time), 0));
  }
}
