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
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/** Bounds the appends of a producer or shard that have no outcome. Any thread may call this. */
final class AppendBuffer {
  private static final long UNHEARD_MS = 1000;
  // A sender that waits for room is woken once this part of the buffer is free, and not for each
  // released append. It also looks by itself, because a slow callback may stop the releases.
  private static final int WAKE_FRACTION = 8;
  private static final long ROOM_POLL_MS = 10;

  /** A write without an outcome. The buffer's lock guards its links. */
  static class Entry {
    private final long memory;
    // 0 until the entry is admitted.
    private long number;
    private Entry older = this;
    private Entry newer = this;

    Entry(long memory) {
      this.memory = memory;
    }
  }

  private record FailedSend(
      SendFuture future, TopicPartition place, QuorumException error, long at) {}

  private final long capacity;
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition room = lock.newCondition();
  private final Condition flushed = lock.newCondition();
  // The head of a ring with the entries in the order of their admission. It follows all others.
  private final Entry ring = new Entry(0);
  // The appends that wait for room take turns, so that a large one does not starve.
  private final Deque<Append> waiting = new ArrayDeque<>();
  private long admitted;
  private long used;
  // The lowest number for whose release, with all before it, a flush waits.
  private long flushAt = Long.MAX_VALUE;
  private @Nullable QuorumException unreported;
  // The failed sends that the program may still pick up, oldest first.
  private final Deque<FailedSend> unheard = new ArrayDeque<>();
  private boolean logIsDue;
  private @Nullable Failure closed;

  AppendBuffer(long capacity) {
    this.capacity = capacity;
    ring.number = Long.MAX_VALUE;
  }

  /** Throws if the append is refused. Without {@code mayWait}, it may exceed the capacity. */
  void admit(Append append, boolean mayWait) {
    lock.lock();
    try {
      if (mayWait && !(waiting.isEmpty() && fits(append))) {
        awaitRoom(append);
      } else {
        link(append);
      }
    } finally {
      lock.unlock();
    }
  }

  /** Admits a write that needs no room. Throws if the buffer is closed. */
  void enter(Entry entry) {
    lock.lock();
    try {
      link(entry);
    } finally {
      lock.unlock();
    }
  }

  private void link(Entry entry) {
    if (closed != null) {
      throw closed.toRefusal();
    }
    used += entry.memory;
    entry.number = ++admitted;
    entry.older = ring.older;
    entry.newer = ring;
    ring.older.newer = entry;
    ring.older = entry;
  }

  void release(Entry entry) {
    lock.lock();
    try {
      entry.older.newer = entry.newer;
      entry.newer.older = entry.older;
      // A dead entry in the old generation would otherwise keep all its successors alive.
      entry.older = entry;
      entry.newer = entry;
      used -= entry.memory;
      Append next = waiting.peek();
      if (next != null && fits(next) && used <= capacity - capacity / WAKE_FRACTION) {
        room.signalAll();
      }
      if (ring.newer.number > flushAt) {
        flushAt = Long.MAX_VALUE;
        flushed.signalAll();
      }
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
      FailedSend first = lost.get(0);
      Log.write(
          Level.ERROR,
          "a send has failed, and nobody awaits it (%d in all); the first was to %s: %s"
              .formatted(lost.size(), first.place, first.error.getMessage()));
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
      var appends = new ArrayList<Append>();
      for (Entry entry = ring.newer; !entry.equals(ring); entry = entry.newer) {
        if (entry instanceof Append append) {
          appends.add(append);
        }
      }
      return appends;
    } finally {
      lock.unlock();
    }
  }

  /**
   * Waits until all earlier appends are decided. It waits for no callback, so a callback may call
   * it, and it leaves the failures of sends to the next flush.
   */
  void awaitOutcomes() {
    try {
      for (Append append : open()) {
        append.outcome.awaitDecision();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Failure.interrupted().toRefusal();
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
        var _ = append.outcome.await(() -> {});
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
      while (ring.newer.number <= last) {
        flushAt = Math.min(flushAt, last);
        flushed.await();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      // The caller of a blocking append learns its outcome itself.
      if (open().stream().anyMatch(append -> !append.awaited)) {
        throw Failure.interrupted().with(Failure.Effect.UNKNOWN).toException();
      }
    }
  }

  void close(Failure cause) {
    lock.lock();
    try {
      closed = closed == null ? cause : closed;
      room.signalAll();
    } finally {
      lock.unlock();
    }
  }

  private void awaitRoom(Append append) {
    waiting.add(append);
    try {
      for (admitWaiters(); !isAdmitted(append); admitWaiters()) {
        if (closed != null) {
          throw closed.toRefusal();
        }
        long leftMs = append.deadline - Time.now();
        if (leftMs <= 0) {
          throw Failure.local(Status.Code.DEADLINE_EXCEEDED, "", "the buffer stayed full")
              .toRefusal();
        }
        long waitMs = append.equals(waiting.peek()) ? Math.min(leftMs, ROOM_POLL_MS) : leftMs;
        var _ = room.await(waitMs, MILLISECONDS);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      if (!isAdmitted(append)) {
        throw Failure.interrupted().toRefusal();
      }
    } finally {
      if (!isAdmitted(append)) {
        waiting.remove(append);
        room.signalAll();
      }
    }
  }

  /**
   * If each waiter admitted only its own append, its next one would find others waiting, and so all
   * later sends would wait too.
   */
  private void admitWaiters() {
    while (closed == null && !waiting.isEmpty() && fits(waiting.element())) {
      link(waiting.remove());
      room.signalAll();
    }
  }

  private static boolean isAdmitted(Entry entry) {
    return entry.number != 0;
  }

  private boolean fits(Entry entry) {
    return used == 0 || used + entry.memory <= capacity;
  }
}
