package io.quorum.client.internal;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The appends of one {@link Sequencer} that are in no batch, and so certainly not in the log. */
final class AppendQueue {
  // A node takes 100,000 records in a batch.
  private static final int BATCH_RECORDS_MAX = 50_000;

  private final int batchBytes;
  private final Deque<Append> appends = new ArrayDeque<>();
  private long bytes;
  private @Nullable Failure stopped;

  AppendQueue(int batchBytes) {
    this.batchBytes = batchBytes;
  }

  int size() {
    return appends.size();
  }

  boolean isEmpty() {
    return appends.isEmpty();
  }

  boolean hasFullBatch() {
    return bytes >= batchBytes;
  }

  /** Whether there is a next batch, and it its first append is plain and in time. */
  boolean nextMayFollow() {
    Append next = appends.peek();
    return next != null
        && next.condition == null
        && next.refusal == null
        && Time.now() <= next.lastSendAt;
  }

  /** An upper bound for the size of the next batch, which must exist. */
  long nextBytes() {
    return Math.min(bytes, Math.max(batchBytes, appends.element().bytes));
  }

  void add(Append append) {
    appends.add(append);
    enter(append);
    refuseIfStopped();
  }

  /** Refuses all appends that are in the queue, or will enter it. */
  void stop(Failure cause) {
    if (stopped == null) {
      stopped = cause;
      refuseIfStopped();
    }
  }

  /** Dissolves a batch that is certainly not in the log. Its appends come first again. */
  void putBack(List<Append> batch) {
    for (int i = batch.size() - 1; i >= 0; i--) {
      Append append = batch.get(i);
      if (!append.outcome.isDecided()) {
        appends.addFirst(append);
        enter(append);
      }
    }
    refuseIfStopped();
  }

  /** Returns false if the append is in a batch. */
  boolean remove(Append append) {
    if (!append.queued) {
      return false;
    }
    appends.remove(append);
    leave(append);
    return true;
  }

  /** Returns the next batch, which may be empty. Expired appends are refused on the way. */
  List<Append> take(int appendsMax, Supplier<Failure> timeout) {
    var taken = new ArrayList<Append>();
    long now = Time.now();
    long takenBytes = 0;
    long records = 0;
    while (!appends.isEmpty() && taken.size() < appendsMax) {
      Append next = appends.element();
      boolean alone = next.condition != null;
      Failure refusal =
          next.refusal == null && now > next.lastSendAt ? timeout.get() : next.refusal;
      if (refusal != null && next.beforeFailure != null && !taken.isEmpty()) {
        // This failure will stop the writer, so the appends before it go first.
        break;
      } else if (refusal != null) {
        removeFirst().fail(refusal.with(Failure.Effect.REFUSED));
        continue;
      }
      takenBytes += next.bytes;
      records += next.count;
      if (!taken.isEmpty() && (alone || takenBytes > batchBytes || records > BATCH_RECORDS_MAX)) {
        break;
      }
      taken.add(removeFirst());
      if (alone) {
        break;
      }
    }
    return taken;
  }

  void refuseAll(Failure failure) {
    while (!appends.isEmpty()) {
      removeFirst().fail(failure.with(Failure.Effect.REFUSED));
    }
  }

  private void refuseIfStopped() {
    if (stopped != null) {
      refuseAll(stopped);
    }
  }

  private Append removeFirst() {
    Append first = appends.remove();
    leave(first);
    return first;
  }

  private void enter(Append append) {
    append.queued = true;
    bytes += append.bytes;
  }

  private void leave(Append append) {
    append.queued = false;
    bytes -= append.bytes;
  }
}
