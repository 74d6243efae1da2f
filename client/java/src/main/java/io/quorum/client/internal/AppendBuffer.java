package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.grpc.Status;
import io.quorum.client.QuorumException;
import io.quorum.client.RefusedException;
import io.quorum.client.UnknownOutcomeException;
import java.lang.System.Logger.Level;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/** Bounds the appends of a producer or shard that have no outcome. Any thread may call this. */
final class AppendBuffer {
  // The memory of the objects around an append, each record and each header.
  private static final int APPEND_OVERHEAD = 500;
  private static final int RECORD_OVERHEAD = 150;
  private static final int HEADER_OVERHEAD = 100;
  private static final long UNHEARD_MS = 1000;

  private record FailedSend(
      SendFuture future, TopicPartition place, QuorumException error, long at) {}

  private final long capacity;
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition released = lock.newCondition();
  // In the order of their admission, with their numbers.
  private final Map<Append, Long> pending = new LinkedHashMap<>();
  // The appends that wait for room take turns, so that a large one does not starve.
  private final Deque<Append> waiting = new ArrayDeque<>();
  private long admitted;
  private long used;
  private @Nullable QuorumException unreported;
  // The failed sends that the program may still pick up, oldest first.
  private final Deque<FailedSend> unheard = new ArrayDeque<>();
  private boolean logIsDue;
  private @Nullable Failure closed;

  AppendBuffer(long capacity) {
    this.capacity = capacity;
  }

  /** Throws if the append is refused. Without {@code mayWait}, it may exceed the capacity. */
  void admit(Append append, boolean mayWait) {
    lock.lock();
    try {
      if (mayWait && !(waiting.isEmpty() && fits(append))) {
        awaitRoom(append);
      }
      if (closed != null) {
        throw closed.toRefusal();
      }
      used += memory(append);
      pending.put(append, ++admitted);
    } finally {
      lock.unlock();
    }
  }

  void release(Append append) {
    lock.lock();
    try {
      pending.remove(append);
      used -= memory(append);
      released.signalAll();
    } finally {
      lock.unlock();
    }
  }

  /** Keeps the failure of a send for the next flush. */
  void report(QuorumException error) {
    lock.lock();
    try {
      unreported = graver(unreported, error);
    } finally {
      lock.unlock();
    }
  }

  /**
   * Otherwise a program that ignores its futures, and never flushes, would lose records silently.
   */
  void logUnlessRead(SendFuture future, TopicPartition place, QuorumException error) {
    lock.lock();
    try {
      unheard.add(new FailedSend(future, place, error, Time.now()));
      planLog();
    } finally {
      lock.unlock();
    }
  }

  private void planLog() {
    if (!logIsDue && !unheard.isEmpty()) {
      logIsDue = true;
      CompletableFuture.delayedExecutor(UNHEARD_MS, MILLISECONDS, Runnable::run)
          .execute(this::onLogDue);
    }
  }

  private void onLogDue() {
    lock.lock();
    try {
      logIsDue = false;
      logUnheard(Time.now() - UNHEARD_MS);
      planLog();
    } finally {
      lock.unlock();
    }
  }

  private void logUnheard(long failedBy) {
    var lost = new ArrayList<FailedSend>();
    while (!unheard.isEmpty() && unheard.element().at <= failedBy) {
      lost.add(unheard.remove());
    }
    lost.removeIf(send -> send.future.wasRead());
    if (!lost.isEmpty()) {
      String text = "a send has failed, and nobody awaits it (%d in all); the first was to %s: %s";
      FailedSend first = lost.get(0);
      Log.write(Level.ERROR, text.formatted(lost.size(), first.place, first.error.getMessage()));
    }
  }

  /** A refusal must not hide that another append may be in the log. */
  static QuorumException graver(@Nullable QuorumException first, QuorumException second) {
    boolean hides = first instanceof RefusedException && second instanceof UnknownOutcomeException;
    return first == null || hides ? second : first;
  }

  /** Waits until all earlier appends are released, and throws the failure of a send. */
  void flush() {
    lock.lock();
    try {
      awaitEarlier();
      QuorumException error = unreported;
      unreported = null;
      unheard.clear();
      if (error != null) {
        throw error;
      }
    } finally {
      lock.unlock();
    }
  }

  /** Returns the appends that are not released yet, oldest first. */
  List<Append> open() {
    lock.lock();
    try {
      return List.copyOf(pending.keySet());
    } finally {
      lock.unlock();
    }
  }

  /** Like {@link #flush}, for a callback. Only its own thread could release the sends. */
  void flushInCallback() {
    List<Append> open;
    QuorumException error;
    lock.lock();
    try {
      open = open();
      error = unreported;
      unreported = null;
    } finally {
      lock.unlock();
    }
    for (Append append : open) {
      try {
        var unused = append.outcome.await(() -> {});
      } catch (QuorumException e) {
        error = append.awaited ? error : graver(error, e);
      }
    }
    if (error != null) {
      throw error;
    }
  }

  /** Like {@link #flush}, but logs the failures that the program has not picked up. */
  void flushToLog() {
    lock.lock();
    try {
      awaitEarlier();
      logUnheard(Time.NEVER);
    } finally {
      lock.unlock();
    }
  }

  private void awaitEarlier() {
    try {
      long last = admitted;
      while (!pending.isEmpty() && pending.values().iterator().next() <= last) {
        released.await();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      // The caller of a blocking append learns its outcome itself.
      if (pending.keySet().stream().anyMatch(append -> !append.awaited)) {
        throw Failure.interrupted().with(Failure.Effect.UNKNOWN).toException();
      }
    }
  }

  void close(Failure cause) {
    lock.lock();
    try {
      closed = closed == null ? cause : closed;
      released.signalAll();
    } finally {
      lock.unlock();
    }
  }

  private void awaitRoom(Append append) {
    waiting.add(append);
    try {
      while (closed == null && !(append.equals(waiting.peek()) && fits(append))) {
        long leftMs = append.deadline - Time.now();
        if (leftMs <= 0) {
          throw Failure.local(Status.Code.DEADLINE_EXCEEDED, "", "the buffer stayed full")
              .toRefusal();
        }
        var unused = released.await(leftMs, MILLISECONDS);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Failure.interrupted().toRefusal();
    } finally {
      waiting.remove(append);
      released.signalAll();
    }
  }

  private boolean fits(Append append) {
    return used == 0 || used + memory(append) <= capacity;
  }

  private static long memory(Append append) {
    long bytes = (long) append.bytes + APPEND_OVERHEAD;
    for (var record : append.records) {
      bytes += RECORD_OVERHEAD + (long) HEADER_OVERHEAD * record.getHeadersCount();
    }
    return bytes;
  }
}
