package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.Position;
import io.quorum.client.TableState;
import io.quorum.client.TailEvent;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The last value of each key. The loop applies events, and any thread may read. Records show
 * together at the next batch boundary, and a snapshot is loaded aside and swapped in.
 */
final class Rows implements Cursor.Sink {
  // The memory of two byte strings and an entry of the map.
  private static final int ROW_OVERHEAD = 130;

  private static final class Store {
    private final Map<ByteString, ByteString> values = new HashMap<>();
    private long bytes;

    void apply(TailEvent.Entry entry) {
      ByteString key = requireNonNull(entry.key());
      ByteString value = entry.value();
      ByteString before = value == null ? values.remove(key) : values.put(key, value);
      bytes += size(key, value) - size(key, before);
    }

    private static long size(ByteString key, @Nullable ByteString value) {
      return value == null ? 0 : (long) key.size() + value.size() + ROW_OVERHEAD;
    }
  }

  private final long bytesMax;
  private List<TailEvent.Entry> batch = new ArrayList<>();
  private @Nullable Store loading;
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition changed = lock.newCondition();
  // The loop changes the fields below under the lock.
  private Store store = new Store();
  private Position position;
  private @Nullable Failure failure;

  Rows(Position start, long bytesMax) {
    position = start;
    this.bytesMax = bytesMax;
  }

  @Override
  public void onEvent(TailEvent event) {
    if (failure != null) {
      return;
    }
    if (event instanceof TailEvent.Entry entry && entry.key() != null) {
      if (loading == null) {
        batch.add(entry);
      } else {
        loading.apply(entry);
        checkSize(loading);
      }
    } else if (event instanceof TailEvent.Reset) {
      // Also without a snapshot, because the table may have missed tombstones.
      batch = new ArrayList<>();
      loading = new Store();
    } else if (event instanceof TailEvent.SnapshotPiece) {
      fail(
          Failure.local(
              Status.Code.FAILED_PRECONDITION,
              "",
              "the partition begins with an uploaded snapshot, which has no keys; a table needs a"
                  + " topic with cleanup.policy=compact"));
    }
  }

  @Override
  public void onBoundary(Position reached) {
    // The snapshot of a lagging replica can be older than the rows, and its log then closes the
    // gap. A later epoch at a lower offset means that a recovery has shortened the log.
    boolean recovered = position.lastEpoch() != 0 && reached.lastEpoch() > position.lastEpoch();
    if (failure != null
        || (loading != null && reached.offset() < position.offset() && !recovered)) {
      return;
    }
    change(() -> {
      store = loading != null ? loading : store;
      batch.forEach(store::apply);
      position = reached;
    });
    loading = null;
    batch = new ArrayList<>();
    checkSize(store);
  }

  /** Makes all readers throw, and frees the rows. */
  void fail(Failure cause) {
    batch = new ArrayList<>();
    loading = null;
    change(() -> {
      failure = failure != null ? failure : cause;
      store = new Store();
    });
  }

  /** Only the loop may call this. */
  @Nullable Failure failure() {
    return failure;
  }

  /** Only the loop may call this. */
  long nextOffset() {
    return position.offset();
  }

  /** Only the loop may call this. */
  boolean isLoading() {
    return loading != null;
  }

  /** Lets the waiting threads check their conditions. */
  void wake() {
    change(() -> {});
  }

  Optional<ByteString> get(ByteString key) {
    return read(() -> Optional.ofNullable(store.values.get(key)));
  }

  int size() {
    return read(() -> store.values.size());
  }

  Position position() {
    return read(() -> position);
  }

  TableState state() {
    return read(
        () -> new TableState(Collections.unmodifiableMap(new HashMap<>(store.values)), position));
  }

  /** Returns the position once it passes the test, or the time is over. */
  Position await(Predicate<Position> test, long timeoutNanos) throws InterruptedException {
    lock.lockInterruptibly();
    try {
      for (long nanos = timeoutNanos; failure == null && !test.test(position) && nanos > 0; ) {
        nanos = changed.awaitNanos(nanos);
      }
      return position();
    } finally {
      lock.unlock();
    }
  }

  private void checkSize(Store checked) {
    if (checked.bytes > bytesMax) {
      fail(
          Failure.local(
              Status.Code.RESOURCE_EXHAUSTED,
              "",
              "the table's rows need more than "
                  + bytesMax
                  + " bytes; raise tableBytesMax, or delete keys"));
    }
  }

  private <T> T read(Supplier<T> reader) {
    lock.lock();
    try {
      if (failure != null) {
        throw failure.toRefusal();
      }
      return reader.get();
    } finally {
      lock.unlock();
    }
  }

  private void change(Runnable writer) {
    lock.lock();
    try {
      writer.run();
      changed.signalAll();
    } finally {
      lock.unlock();
    }
  }
}
