package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.grpc.Status;
import java.lang.System.Logger.Level;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Bounds the appends of a producer or shard that have no outcome, and keeps the failures of sends.
 * No flush clears a failure, because it may be that of another thread, which would then succeed.
 * Any thread may call this class.
 */
final class AppendBuffer {
  private static final long UNHEARD_MS = 1000;
  // A sender that waits for room is woken once this part of the buffer is free, and not for each
  // released append. It also looks by itself, because a slow callback may stop the releases.
  private static final int WAKE_FRACTION = 8;
  private static final long ROOM_POLL_MS = 10;
  private static final long EXIT_POLL_MS = 200;

  /** A write without an outcome. The buffer's lock guards its links. */
  static class Entry {
    /** Set before the admission, for a write through a scope. */
    @Nullable Scope scope;

    private final long memory;
    // 0 until the entry is admitted.
    private long number;
    private Entry older = this;
    private Entry newer = this;

    Entry(long memory) {
      this.memory = memory;
    }
  }

  /** A part of the buffer's appends, with a flush of its own. The buffer's lock guards it. */
  final class Scope {
    private final SequencedSet<Entry> open = new LinkedHashSet<>();
    private final Condition advanced = lock.newCondition();
    private @Nullable Failure failure;
    private boolean closed;

    /** Waits until the scope's earlier appends are released, and throws the failure of a send. */
    void flush() {
      lock.lock();
      try {
        awaitEarlier();
        if (failedScopes.remove(this)) {
          unheard.removeIf(send -> equals(send.scope));
        }
        throwIfAny(failure);
      } finally {
        lock.unlock();
      }
    }

    void close() {
      lock.lock();
      try {
        closed = true;
      } finally {
        lock.unlock();
      }
    }

    private void awaitEarlier() {
      try {
        long last = admitted;
        while (!open.isEmpty() && open.getFirst().number <= last) {
          awaitRelease(advanced);
        }
      } catch (InterruptedException e) {
        onInterrupt(open.stream().anyMatch(entry -> entry instanceof Append one && !one.awaited));
      }
    }
  }

  private record FailedSend(
      SendFuture future, @Nullable Scope scope, TopicPartition place, Failure failure, long at) {}

  final String topic;
  private final long capacity;
  private final BooleanSupplier callbackExits;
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
  // Of the sends without a scope.
  private @Nullable Failure failure;
  // The scopes with a failure that no flush of their own has reported.
  private final Set<Scope> failedScopes = new LinkedHashSet<>();
  // The failed sends that the program may still pick up, oldest first.
  private final Deque<FailedSend> unheard = new ArrayDeque<>();
  private boolean logIsDue;
  private @Nullable Failure closed;

  AppendBuffer(String topic, long capacity, BooleanSupplier callbackExits) {
    this.callbackExits = callbackExits;
    this.topic = topic;
    this.capacity = capacity;
    ring.number = Long.MAX_VALUE;
  }

  /** Throws if the append is refused. Without {@code mayWait}, it may exceed the capacity. */
  void admit(Append append, boolean mayWait) {
    lock.lock();
    try {
      if (append.scope != null && append.scope.closed) {
        throw Failure.closed("scope").toRefusal();
      } else if (mayWait && !(waiting.isEmpty() && fits(append))) {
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
    if (entry.scope != null) {
      entry.scope.open.add(entry);
    }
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
      if (entry.scope != null) {
        entry.scope.open.remove(entry);
        entry.scope.advanced.signalAll();
      }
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

  /**
   * Keeps the failure of a send for all later flushes. Also logs it unless the program reads the
   * future, because a program that never flushes would otherwise lose records silently.
   */
  void report(SendFuture future, @Nullable Scope scope, TopicPartition place, Failure cause) {
    lock.lock();
    try {
      keep(scope, cause);
      if (future.getNumberOfDependents() == 0) {
        unheard.add(new FailedSend(future, scope, place, cause, Time.now()));
        planLog();
      }
    } finally {
      lock.unlock();
    }
  }

  private void keep(@Nullable Scope scope, @Nullable Failure cause) {
    if (scope == null) {
      failure = graver(failure, cause);
    } else if (cause != null) {
      scope.failure = graver(scope.failure, cause);
      failedScopes.add(scope);
    }
  }

  /** Returns the failure of a send that is neither read nor logged yet, if there is one. */
  @Nullable Failure unheardFailure() {
    lock.lock();
    try {
      var unread = unheard.stream().filter(send -> !send.future.wasRead());
      return unread.map(FailedSend::failure).findFirst().orElse(null);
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
              .formatted(lost.size(), first.place, first.failure.toException().getMessage()));
    }
  }

  /** A refusal must not hide that another append may be in the log. */
  private static @Nullable Failure graver(@Nullable Failure first, @Nullable Failure second) {
    return first == null || (!isUnknown(first) && isUnknown(second)) ? second : first;
  }

  private static boolean isUnknown(@Nullable Failure cause) {
    return cause != null && cause.effect() == Failure.Effect.UNKNOWN;
  }

  /** Each call makes a new exception, because try-with-resources fails if it gets one twice. */
  private static void throwIfAny(@Nullable Failure cause) {
    if (cause != null) {
      throw cause.toException();
    }
  }

  /** Waits until all earlier appends are released, and throws the failure of a send. */
  void flush() {
    lock.lock();
    try {
      awaitEarlier();
      unheard.clear();
      throwIfAny(failureToReport());
    } finally {
      lock.unlock();
    }
  }

  private @Nullable Failure failureToReport() {
    Failure gravest = failure;
    for (Scope scope : failedScopes) {
      gravest = graver(gravest, scope.failure);
    }
    return gravest;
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
   * it, and it leaves the failures of sends to a flush.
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
    Failure gravest;
    lock.lock();
    try {
      open = open();
      gravest = failureToReport();
    } finally {
      lock.unlock();
    }
    for (Append append : open) {
      append.outcome.awaitDecision(() -> {});
      gravest = append.awaited ? gravest : graver(gravest, append.outcome.failure());
    }
    throwIfAny(gravest);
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
        awaitRelease(flushed);
      }
    } catch (InterruptedException e) {
      onInterrupt(open().stream().anyMatch(append -> !append.awaited));
    }
  }

  /**
   * Waits a while for the signal. A callback in {@code System.exit} waits for the shutdown hooks,
   * which may flush. Its thread releases no more sends, so this method then does.
   */
  @SuppressWarnings("WaitNotInLoop") // Its callers loop.
  private void awaitRelease(Condition signal) throws InterruptedException {
    if (!signal.await(EXIT_POLL_MS, MILLISECONDS) && callbackExits.getAsBoolean()) {
      for (Append append : open()) {
        if (!append.awaited && append.outcome.isDecided()) {
          keep(append.scope, append.outcome.failure());
          release(append);
        }
      }
    }
  }

  /** Only sends count, because the caller of a blocking append learns its outcome itself. */
  private static void onInterrupt(boolean hasOpenSends) {
    Thread.currentThread().interrupt();
    if (hasOpenSends) {
      throw Failure.interrupted().with(Failure.Effect.UNKNOWN).toException();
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
