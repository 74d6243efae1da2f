package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.NewRecord;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.TimeUnit;

/** Checks of arguments, for any thread. Each error names the argument. */
public final class Checks {
  // gRPC refuses a request above 16 MiB without a proof, which would make the outcome unknown.
  private static final int REQUEST_BYTES_MAX = (16 << 20) - (64 << 10);

  private Checks() {}

  public static ByteString utf8(String name, String text) {
    return ByteString.copyFromUtf8(requireNonNull(text, name));
  }

  public static String name(String name, String text) {
    return text(name, text, 1, 255);
  }

  public static String text(String name, String text, int bytesMin, int bytesMax) {
    int bytes = utf8(name, text).size();
    if (bytes < bytesMin || bytes > bytesMax) {
      throw new IllegalArgumentException(
          "%s must have %d to %d bytes, but has %d".formatted(name, bytesMin, bytesMax, bytes));
    }
    return text;
  }

  public static ByteString notEmpty(String name, ByteString bytes) {
    if (requireNonNull(bytes, name).isEmpty()) {
      throw new IllegalArgumentException(name + " must not be empty");
    }
    return bytes;
  }

  public static Duration ttl(Duration ttl) {
    if (requireNonNull(ttl, "ttl").toSeconds() < 1 || ttl.compareTo(Duration.ofDays(1)) > 0) {
      throw new IllegalArgumentException("ttl must be from 1 s to 24 h, but is " + ttl);
    }
    return ttl;
  }

  static ByteString keyOfAlso(NewRecord record) {
    ByteString key = requireNonNull(record, "a record of also").key();
    if (key == null) {
      throw new IllegalArgumentException("each record of also needs a key");
    }
    return key;
  }

  static void requestSize(String what, long bytes) {
    if (bytes > REQUEST_BYTES_MAX) {
      String text = what + " has " + bytes + " bytes, above the limit of " + REQUEST_BYTES_MAX;
      throw Failure.local(Status.Code.INVALID_ARGUMENT, "RECORD_TOO_LARGE", text).toRefusal();
    }
  }

  public static long atLeast(String name, long value, long min) {
    if (value < min) {
      throw new IllegalArgumentException(name + " must be at least " + min + ", but is " + value);
    }
    return value;
  }

  public static long between(String name, long value, long min, long max) {
    if (value > max) {
      throw new IllegalArgumentException(name + " must be at most " + max + ", but is " + value);
    }
    return atLeast(name, value, min);
  }

  /** Returns an absolute path. The empty one would silently mean the working directory. */
  public static Path path(String name, Path path) {
    if (requireNonNull(path, name).toString().isEmpty()) {
      throw new IllegalArgumentException(name + " is empty");
    }
    return path.toAbsolutePath();
  }

  public static long epochMillis(String name, Instant time) {
    try {
      return requireNonNull(time, name).toEpochMilli();
    } catch (ArithmeticException e) {
      throw new IllegalArgumentException(name + " does not fit into milliseconds: " + time, e);
    }
  }

  public static long positiveMillis(String name, Duration duration) {
    if (requireNonNull(duration, name).isNegative() || duration.isZero()) {
      throw new IllegalArgumentException(name + " must be positive, but is " + duration);
    }
    return Math.clamp(MILLISECONDS.convert(duration), 1, Time.NEVER);
  }

  /** The limit of a wait. As in the JDK, zero or less means no wait. */
  static long waitNanos(Duration timeout) {
    return TimeUnit.NANOSECONDS.convert(requireNonNull(timeout, "timeout"));
  }
}
