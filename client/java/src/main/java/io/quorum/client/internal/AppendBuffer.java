package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.grpc.Status;
import io.quorum.client.QuorumException;
import io.quorum.client.RefusedException;
import io.quorum.client.UnknownOutcomeException;
import java.lang.System.Logger.Level;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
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
  // The failed sends that nobody has received, and the first of them.
  private long unheard;
  private String firstUnheard = "";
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
  void logUnlessFlushed(TopicPartition place, QuorumException error) {
    lock.lock();
    try {
      if (unheard++ == 0) {
        firstUnheard = place + ": " + error.getMessage();
        CompletableFuture.delayedExecutor(UNHEARD_MS, MILLISECONDS, Runnable::run)
            .execute(this::logUnheard);
      }
    } finally {
      lock.unlock();
    }
  }

  private void logUnheard() {
    lock.lock();
    try {
      if (unheard > 0) {
        String text = "a send has failed, and nobody awaits it (%d in all); the first was to %s";
        Log.write(Level.ERROR, text.formatted(unheard, firstUnheard));
        unheard = 0;
      }
    } finally {
      lock.unlock();
    }
  }

  /** A refusal must not hide that another append may be in the log. */
  static QuorumException graver(@Nullable QuorumException first, QuorumException second) {
    boolean hides = first instanceof RefusedException && second instanceof UnknownOutcomeException;
    return first == null || hides ? second : first;
  }

  /** Waits until all earlier appends are released. */
  void flush() {
    lock.lock();
    try {
      long last = admitted;
      while (!pending.isEmpty() && pending.values().iterator().next() <= last) {
        released.await();
      }
      QuorumException error = unreported;
      unreported = null;
      unheard = 0;
      if (error != null) {
        throw error;
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Failure.interrupted().with(Failure.Effect.UNKNOWN).toException();
    } finally {
      lock.unlock();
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
