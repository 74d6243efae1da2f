package io.quorum.client.internal;

import io.quorum.client.Committed;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The future of a send. It notes whether the program has asked for its outcome. */
final class SendFuture extends CompletableFuture<Committed> {
  private volatile boolean read;

  boolean wasRead() {
    return read;
  }

  @Override
  public Committed get() throws InterruptedException, ExecutionException {
    try {
      return super.get();
    } finally {
      noteIfDone();
    }
  }

  @Override
  public Committed get(long timeout, TimeUnit unit)
      throws InterruptedException, ExecutionException, TimeoutException {
    try {
      return super.get(timeout, unit);
    } finally {
      noteIfDone();
    }
  }

  @Override
  public Committed join() {
    try {
      return super.join();
    } finally {
      noteIfDone();
    }
  }

  @Override
  public Committed getNow(Committed valueIfAbsent) {
    noteIfDone();
    return super.getNow(valueIfAbsent);
  }

  @Override
  public boolean isCompletedExceptionally() {
    noteIfDone();
    return super.isCompletedExceptionally();
  }

  /** Every method that adds a callback calls this. */
  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    read = true;
    return super.newIncompleteFuture();
  }

  private void noteIfDone() {
    if (isDone() && !isCancelled()) {
      read = true;
    }
  }
}
