package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The threads of a client. Any thread may call this class.
 *
 * <p>No executor is ever shut down, and idle threads end by themselves. So no task is rejected, and
 * a call that races with {@code close} still gets its answer.
 */
final class EventLoop implements Executor {
  static final long IDLE_SECONDS = 5;
  private static final int YIELDS_MAX = 8;

  private final ScheduledThreadPoolExecutor loop =
      new ScheduledThreadPoolExecutor(1, task -> daemon("quorum-loop", task));
  private final ThreadPoolExecutor callbacks =
      new ThreadPoolExecutor(
          1, 1, IDLE_SECONDS, SECONDS, new LinkedBlockingQueue<>(), this::newCallbackThread);
  private final ThreadPoolExecutor workers =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          IDLE_SECONDS,
          SECONDS,
          new SynchronousQueue<>(),
          task -> daemon("quorum-worker", task));
  private final Mailbox tasks = new Mailbox(loop, this::guard);
  private final Mailbox callbackTasks = new Mailbox(callbacks, this::runCallback);
  private final Consumer<Throwable> onCrash;
  private final AtomicLong submitted = new AtomicLong();
  private final List<Runnable> afterBurst = new ArrayList<>();
  private volatile @Nullable Thread callbackThread;

  /** A task that throws leaves the state in doubt, so {@code onCrash} must fail the client. */
  EventLoop(Consumer<Throwable> onCrash) {
    this.onCrash = onCrash;
    loop.setRemoveOnCancelPolicy(true);
    loop.setKeepAliveTime(IDLE_SECONDS, SECONDS);
    loop.allowCoreThreadTimeOut(true);
    callbacks.allowCoreThreadTimeOut(true);
  }

  static Thread daemon(String name, Runnable task) {
    var thread = new Thread(task, name);
    thread.setDaemon(true);
    return thread;
  }

  @Override
  public void execute(Runnable task) {
    submitted.incrementAndGet();
    tasks.execute(task);
  }

  /**
   * Yields for as long as new tasks come, and then runs this one. One response wakes many callers,
   * and each appends again at once. Without this, the next request would leave before most of them.
   * All such tasks share one wait. Only the loop may call this.
   */
  void executeAfterBurst(Runnable task) {
    afterBurst.add(task);
    if (afterBurst.size() == 1) {
      tasks.execute(() -> yieldWhileBusy(YIELDS_MAX));
    }
  }

  // Nothing but the size of the batches depends on the scheduler.
  @SuppressWarnings("ThreadPriorityCheck")
  private void yieldWhileBusy(int yieldsLeft) {
    long before = submitted.get();
    Thread.yield();
    if (yieldsLeft > 1 && submitted.get() != before) {
      tasks.execute(() -> yieldWhileBusy(yieldsLeft - 1));
      return;
    }
    List<Runnable> due = List.copyOf(afterBurst);
    afterBurst.clear();
    // Behind the tasks that have come meanwhile.
    due.forEach(this::execute);
  }

  /** Runs a task in the calling thread. */
  void guard(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException | Error e) {
      onCrash.accept(e);
    }
  }

  /** Runs user callbacks, one at a time and in order. */
  Executor callbacks() {
    return callbackTasks;
  }

  private void runCallback(Runnable task) {
    // An interrupt that one callback leaves behind must not refuse the appends of the next.
    var _ = Thread.interrupted();
    guard(task);
  }

  boolean inCallback() {
    return Thread.currentThread().equals(callbackThread);
  }

  /** Returns whether a callback has called {@code System.exit}, which never returns. */
  boolean callbackExits() {
    Thread thread = callbackThread;
    return thread != null
        && Arrays.stream(thread.getStackTrace())
            .anyMatch(frame -> frame.getClassName().equals("java.lang.Shutdown"));
  }

  void checkNotInCallback() {
    if (inCallback()) {
      throw new IllegalStateException("a callback cannot flush, because it would wait for itself");
    }
  }

  /** Runs tasks that may block, such as reading a file. */
  Executor workers() {
    return workers;
  }

  Timer newTimer() {
    return new Timer();
  }

  private Thread newCallbackThread(Runnable task) {
    Thread thread = daemon("quorum-callbacks", task);
    callbackThread = thread;
    return thread;
  }

  /** Holds at most one delayed task. Only the loop may use it. */
  final class Timer {
    private @Nullable Future<?> pending;

    /** Replaces the task. */
    void set(long delayMs, Runnable task) {
      cancel();
      if (delayMs < Time.NEVER / 2) {
        Runnable fire =
            () -> {
              pending = null;
              guard(task);
            };
        pending = loop.schedule(fire, delayMs, MILLISECONDS);
      }
    }

    boolean isSet() {
      return pending != null;
    }

    void cancel() {
      if (pending != null) {
        pending.cancel(false);
        pending = null;
      }
    }
  }
}
