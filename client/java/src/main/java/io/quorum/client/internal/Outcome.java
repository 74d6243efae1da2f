package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;

/** A result that the loop decides once, and for which any thread may wait. */
final class Outcome<T> {
  private final CountDownLatch decided = new CountDownLatch(1);
  // The latch publishes these.
  private @Nullable T value;
  private @Nullable Failure failure;

  boolean isDecided() {
    return decided.getCount() == 0;
  }

  void succeed(T result) {
    if (!isDecided()) {
      value = result;
      decided.countDown();
    }
  }

  void fail(Failure cause) {
    if (!isDecided()) {
      failure = cause;
      decided.countDown();
    }
  }

  void awaitDecision() throws InterruptedException {
    decided.await();
  }

  /**
   * Returns the result, or throws the failure. After an interrupt, {@code abandon} must make the
   * loop decide at once, and the thread keeps its flag.
   */
  T await(Runnable abandon) {
    boolean interrupted = false;
    while (!isDecided()) {
      try {
        decided.await();
      } catch (InterruptedException e) {
        interrupted = true;
        abandon.run();
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
    if (failure != null) {
      throw failure.toException();
    }
    return requireNonNull(value);
  }

  /** Like {@link #await(Runnable)}, for a call that changes nothing. */
  T await(EventLoop loop) {
    return await(() -> loop.execute(() -> fail(Failure.interrupted())));
  }
}
