package io.quorum.client.internal;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Hands tasks to an executor of one thread in batches, because a task of its own costs more than
 * the rest of a send. Tasks run in order. Any thread may call this class.
 */
final class Mailbox implements Executor {
  /** A timer of the executor waits for at most so many tasks that came after it was due. */
  static final int BATCH_TASKS_MAX = 256;

  private final Executor thread;
  private final Consumer<Runnable> runner;
  // The newest batch, until it starts. Guarded by this.
  private @Nullable List<Runnable> open;

  /** The runner must not throw, or the rest of its batch would be lost. */
  Mailbox(Executor thread, Consumer<Runnable> runner) {
    this.thread = thread;
    this.runner = runner;
  }

  @Override
  public synchronized void execute(Runnable task) {
    if (open == null || open.size() == BATCH_TASKS_MAX) {
      var batch = new ArrayList<Runnable>();
      thread.execute(() -> run(batch));
      open = batch;
    }
    open.add(task);
  }

  // The comparison is of two batches, not of their tasks.
  @SuppressWarnings("ReferenceEquality")
  private void run(List<Runnable> batch) {
    synchronized (this) {
      if (open == batch) {
        open = null;
      }
    }
    batch.forEach(runner);
  }
}
