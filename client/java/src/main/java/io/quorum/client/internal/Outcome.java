package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** A result that the loop decides once, and for which any thread may wait. */
final class Outcome<T> {
  // Made by the first waiter, because nobody waits for the outcome of most sends.
  private volatile @Nullable CountDownLatch latch;
  private volatile boolean decided;
  // The flag publishes these.
  private @Nullable T value;
  private @Nullable Failure failure;

  boolean isDecided() {
    return decided;
  }

  void succeed(T result) {
    if (!isDecided()) {
      value = result;
      publish();
    }
  }

  void fail(Failure cause) {
    if (!isDecided()) {
      failure = cause;
      publish();
    }
  }

  private void publish() {
    decided = true;
    CountDownLatch awaited = latch;
    if (awaited != null) {
      awaited.countDown();
    }
  }

  /** Returns null unless the outcome is a failure. */
  @Nullable Failure failure() {
    return decided ? failure : null;
  }

  private synchronized CountDownLatch latch() {
    CountDownLatch awaited = latch != null ? latch : new CountDownLatch(1);
    latch = awaited;
    return awaited;
  }

  void awaitDecision() throws InterruptedException {
    CountDownLatch awaited = latch();
    // Either this reads the flag as set, or publish reads the latch.
    if (!decided) {
      awaited.await();
    }
  }

  /** Returns false if the time passes first. */
  boolean awaitDecision(long timeoutMs) throws InterruptedException {
    CountDownLatch awaited = latch();
    return decided || awaited.await(timeoutMs, TimeUnit.MILLISECONDS);
  }

  /**
   * After an interrupt, {@code abandon} must make the loop decide at once, and the thread keeps its
   * flag.
   */
  void awaitDecision(Runnable abandon) {
    boolean interrupted = false;
    while (!isDecided()) {
      try {
        awaitDecision();
      } catch (InterruptedException e) {
        interrupted = true;
        abandon.run();
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  /** Waits like {@link #awaitDecision(Runnable)}. Returns the result, or throws the failure. */
  T await(Runnable abandon) {
    awaitDecision(abandon);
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
