package io.quorum.client.internal;

import io.grpc.Status;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the JVM from ending with open sends. Any thread may call this class.
 *
 * <p>The JVM runs all shutdown hooks at once, and halts when the last one returns. The program's
 * own hooks may still use the client, so this hook closes nothing. It cannot wait for them either,
 * so each send that comes after its start waits for its own outcome.
 *
 * <p>It waits for no callback, because a callback may be the caller of {@code System.exit}.
 */
final class ExitFlush {
  private static final Failure UNANSWERED =
      Failure.local(Status.Code.DEADLINE_EXCEEDED, "", "the exit could wait no longer")
          .with(Failure.Effect.UNKNOWN);

  private record Send(AppendBuffer buffer, Append append) {}

  private final long timeoutMs;
  private final Supplier<List<AppendBuffer>> buffers;
  private final Thread hook = new Thread(this::flush, "quorum-exit");
  // The late sends may wait in vain for one timeout in all, so that an outage cannot hold the exit.
  private final AtomicLong patienceMs;
  private final AtomicBoolean reported = new AtomicBoolean();
  private volatile boolean exiting;

  ExitFlush(long timeoutMs, Supplier<List<AppendBuffer>> buffers) {
    this.timeoutMs = timeoutMs;
    this.buffers = buffers;
    patienceMs = new AtomicLong(timeoutMs);
  }

  void register() {
    try {
      Runtime.getRuntime().addShutdownHook(hook);
    } catch (IllegalStateException exitHasBegun) {
      exiting = true;
    }
  }

  void unregister() {
    try {
      var _ = Runtime.getRuntime().removeShutdownHook(hook);
    } catch (IllegalStateException exitHasBegun) {
      // The hook ends with the sends, which a closed client decides at once.
    }
  }

  /** Must follow the admission, so that either the hook finds the send, or this sees the exit. */
  void afterSend(AppendBuffer buffer, Append append) {
    if (exiting) {
      long began = Time.now();
      if (!await(new Send(buffer, append), patienceMs.get())) {
        patienceMs.addAndGet(began - Time.now());
      }
    }
  }

  void afterRefusal(AppendBuffer buffer, Failure refusal) {
    if (exiting) {
      report(buffer, refusal);
    }
  }

  private void flush() {
    exiting = true;
    long deadline = Time.now() + timeoutMs;
    var sends = new ArrayList<Send>();
    for (AppendBuffer buffer : buffers.get()) {
      buffer.open().stream()
          .filter(append -> !append.awaited)
          .forEach(append -> sends.add(new Send(buffer, append)));
      report(buffer, buffer.unheardFailure());
    }
    for (Send send : sends) {
      var _ = await(send, deadline - Time.now());
    }
  }

  /** Returns whether the send has committed. */
  private boolean await(Send send, long waitMs) {
    Failure failure = UNANSWERED;
    // The program may have interrupted its threads to end them, but their sends count too.
    boolean interrupted = Thread.interrupted();
    try {
      if (send.append.outcome.awaitDecision(waitMs)) {
        failure = send.append.outcome.failure();
      }
    } catch (InterruptedException e) {
      interrupted = true;
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
    report(send.buffer, failure);
    return failure == null;
  }

  /** A logger would drop the message, because the JDK's own hook closes all log handlers. */
  private void report(AppendBuffer buffer, @Nullable Failure failure) {
    if (failure != null && !reported.getAndSet(true)) {
      System.err.printf(
          "quorum: the JVM exits, and not all sends are stored; the first was to %s: %s%n",
          buffer.topic, failure.toException().getMessage());
    }
  }
}
