package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import org.jspecify.annotations.Nullable;

/**
 * The library's logger. No message may contain a token, a key or a record.
 *
 * <p>The loop must not wait for a handler, which is user code and may block. Even the JDK's own
 * needs half a second for its first message on a busy machine, and that message is often the one
 * about a failover.
 */
final class Log {
  private static final Logger LOGGER = System.getLogger("io.quorum.client");
  private static final int WAITING_MAX = 10_000;
  private static final Executor WRITER =
      new ThreadPoolExecutor(
          0,
          1,
          EventLoop.IDLE_SECONDS,
          SECONDS,
          new LinkedBlockingQueue<>(WAITING_MAX),
          task -> EventLoop.daemon("quorum-log", task),
          new ThreadPoolExecutor.DiscardPolicy());

  private Log() {}

  /** Loads this class, and so the logging backend, which the loop must not wait for either. */
  static void warmUp() {}

  static void write(Level level, String message) {
    write(level, message, null);
  }

  /** Returns at once. Messages keep their order, and are dropped if too many wait. */
  static void write(Level level, String message, @Nullable Throwable cause) {
    if (LOGGER.isLoggable(level)) {
      WRITER.execute(() -> LOGGER.log(level, message, cause));
    }
  }

  /** Waits up to a second for the messages so far, because the JVM does not wait for a daemon. */
  static void flush() {
    var written = new CountDownLatch(1);
    WRITER.execute(written::countDown);
    try {
      written.await(1, SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
