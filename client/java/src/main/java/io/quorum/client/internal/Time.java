package io.quorum.client.internal;

/** A monotonic clock in milliseconds. It begins at 0, so that deadlines compare with {@code <}. */
final class Time {
  /** A duration or deadline that never passes. Adding a few of them does not overflow. */
  static final long NEVER = Long.MAX_VALUE / 8;

  /** The longest duration that a request names: about 30 years. */
  static final long REQUEST_MS_MAX = 1_000_000_000_000L;

  private static final long ORIGIN = System.nanoTime();

  private Time() {}

  static long now() {
    return (System.nanoTime() - ORIGIN) / 1_000_000;
  }

  static long millis(com.google.protobuf.Duration duration) {
    return duration.getSeconds() * 1000 + duration.getNanos() / 1_000_000;
  }

  static com.google.protobuf.Duration duration(long millis) {
    return com.google.protobuf.Duration.newBuilder()
        .setSeconds(millis / 1000)
        .setNanos((int) (millis % 1000) * 1_000_000)
        .build();
  }

  /** The timeout for a request. The node gives up first, so that the client learns why. */
  static com.google.protobuf.Duration nodeTimeout(long attemptMs) {
    return duration(Math.max(1, attemptMs * 9 / 10));
  }
}
