package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.Header;
import io.quorum.client.Position;
import io.quorum.client.Start;
import io.quorum.client.TailEvent;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads one partition of a consumer's input during one grant. The loop fills the feed, and the
 * grant's thread takes from it.
 *
 * <p>The partitions of a member share a stream, so pausing it for one slow handler would stop them
 * all. A full feed leaves the stream instead, and later returns at its cursor.
 */
final class InputFeed implements TailMultiplexer.Subscriber {
  static final long NO_END = Long.MAX_VALUE;

  /** Ends the feed at the end that the log has when it opens, or fails it if no leader tells. */
  static final long PRESENT_END = Long.MAX_VALUE - 1;

  private static final long BATCH_BYTES = 1 << 20;
  // The feeds of a member share this. Each may exceed its share by one message.
  private static final long MEMBER_BYTES = 32 << 20;
  // The messages that are on their way when a feed leaves are sent again, so it should leave
  // rarely. It returns while it still has a batch, so that the handler need not wait.
  private static final long LEAVE_BYTES = 3 * BATCH_BYTES;
  // The memory of the objects around a record.
  private static final int ENTRY_OVERHEAD = 150;

  /** The next position to store, and the records that must be handled first, if any. */
  record Step(List<TailEvent.Entry> entries, Position end) {}

  /** The stream and the memory that the feeds of one member share. */
  record Shared(ClientCore client, TailMultiplexer multiplexer, AtomicInteger feeds) {}

  private record Item(TailEvent.Entry entry, long epoch, long bytes) {}

  private final Cluster cluster;
  private final Shared shared;
  private final TopicPartition place;
  private final @Nullable LongConsumer onSnapshotSkipped;

  private @Nullable UnaryCall<?, ?> lookup;
  private @Nullable Cursor cursor;
  private TailMultiplexer.@Nullable Subscription subscription;
  // The records of the message that the loop is reading.
  private final List<Item> incoming = new ArrayList<>();
  // From here on, a reset would skip records.
  private boolean started;
  // The end of the last snapshot that the feed has met.
  private long snapshotEnd;
  // The end of a snapshot that the feed is about to skip.
  private @Nullable Position skipTo;

  // The monitor guards the fields below.
  private final Deque<Item> items = new ArrayDeque<>();
  private long bytes;
  // The size of the batch that the handler has.
  private long takenBytes;
  private boolean full;
  private long topicId;
  private long stopAt;
  private @Nullable Position unstoredStart;
  private boolean atEnd;
  private @Nullable Failure failure;
  private boolean closed;

  /**
   * Any thread may make the object. It has no records at or above {@code stopAt}.
   *
   * @param onSnapshotSkipped gets the end of a snapshot that a start without a position has met;
   *     null if the records of such a snapshot must fail the feed
   */
  InputFeed(
      Shared shared, TopicPartition place, long stopAt, @Nullable LongConsumer onSnapshotSkipped) {
    cluster = shared.client.cluster;
    this.shared = shared;
    this.place = place;
    this.stopAt = stopAt;
    this.onSnapshotSkipped = onSnapshotSkipped;
  }

  /** Begins to read. A position counts as stored, and any other start gives a first step. */
  synchronized void open(Start start) {
    shared.feeds.incrementAndGet();
    var call = Requests.ends(cluster, place.topic(), List.of(place.partition()));
    lookup = call;
    long timeoutMs = stopAt == PRESENT_END ? shared.client.timeoutMs : Time.NEVER;
    call.start(
        timeoutMs, answer -> onBarrier(start, Requests.endsIn(answer).get(0)), this::onFailure);
  }

  /** Discards the records, and wakes {@link #take}. */
  synchronized void close() {
    if (closed) {
      return;
    }
    closed = true;
    shared.feeds.decrementAndGet();
    items.clear();
    if (lookup != null) {
      lookup.cancel();
    }
    leave();
    notifyAll();
  }

  /** Waits in the grant's thread. Returns false if {@link #take} would still wait at that time. */
  synchronized boolean awaitStep(long until) throws InterruptedException {
    takenBytes = 0;
    returnIfRoom();
    while (!closed && unstoredStart == null && items.isEmpty() && !atEnd && failure == null) {
      long leftMs = until - Time.now();
      if (leftMs <= 0) {
        return false;
      }
      wait(leftMs);
    }
    return true;
  }

  /** Waits in the grant's thread. Returns null at the end, after a failure, or once closed. */
  synchronized @Nullable Step take(int recordsMax) throws InterruptedException {
    var _ = awaitStep(Time.NEVER);
    Position start = unstoredStart;
    unstoredStart = null;
    if (closed || (start == null && items.isEmpty())) {
      return null;
    }
    return start != null ? new Step(List.of(), start) : takeBatch(recordsMax);
  }

  /** Adds the partition and the cause, if the feed is held up. */
  void addObstacle(Map<String, String> found) {
    Failure ofLookup = lookup == null ? null : lookup.obstacle();
    Failure ofStream = subscription == null ? null : subscription.obstacle();
    if (ofLookup != null) {
      found.put(place.toString(), "no leader confirms the end of its log: " + ofLookup);
    } else if (ofStream != null) {
      found.put(place.toString(), ofStream.toString());
    }
  }

  /** Whether {@link #take} has returned all records below the end. Any thread may ask. */
  synchronized boolean isAtEnd() {
    return atEnd && items.isEmpty() && !closed;
  }

  /** Any thread may ask. */
  synchronized @Nullable Failure failure() {
    return closed ? null : failure;
  }

  private Step takeBatch(int recordsMax) {
    var entries = new ArrayList<TailEvent.Entry>();
    long before = bytes;
    Item last;
    do {
      last = items.remove();
      entries.add(last.entry);
      bytes -= last.bytes;
    } while (!items.isEmpty()
        && entries.size() < recordsMax
        && before - bytes + items.element().bytes <= BATCH_BYTES);
    takenBytes = before - bytes;
    returnIfRoom();
    return new Step(
        List.copyOf(entries), new Position(last.entry.offset() + 1, last.epoch, topicId));
  }

  private long share() {
    return MEMBER_BYTES / Math.max(1, shared.feeds.get());
  }

  private void returnIfRoom() {
    if (full && bytes <= Math.min(BATCH_BYTES, share() / 3) && bytes + takenBytes < share()) {
      full = false;
      cluster.loop.execute(this::subscribe);
    }
  }

  private synchronized void onBarrier(Start start, Position end) {
    topicId = end.topicId();
    Start from = start == Values.Edge.LATEST ? Start.from(end.offset()) : start;
    if (start instanceof Values.AtPosition stored) {
      started = true;
      if (!check(stored.position(), end)) {
        return;
      }
    }
    if (stopAt != NO_END) {
      // The topic may have been replaced by a shorter one.
      stopAt = Math.min(stopAt, end.offset());
    }
    cursor = Cursor.ofConsumer(place, from, topicId);
    subscribe();
  }

  /** Returns false if the feed has failed. */
  private boolean check(Position stored, Position end) {
    if (stored.topicId() != 0 && stored.topicId() != end.topicId()) {
      String text =
          "the topic was replaced, and now has the id " + Long.toUnsignedString(end.topicId());
      onFailure(Failure.local(Status.Code.FAILED_PRECONDITION, "TOPIC_REPLACED", text));
    } else if (stored.offset() > end.offset()) {
      onFailure(Failure.gone("it is above the end of the log, which is offset " + end.offset()));
    } else if (end.lastEpoch() > 0 && stored.lastEpoch() > end.lastEpoch()) {
      // The position is from another history. A follower would wait for that epoch permanently.
      onFailure(Failure.gone("the log has only reached epoch " + end.lastEpoch()));
    } else {
      return true;
    }
    return false;
  }

  private synchronized void subscribe() {
    if (subscription == null && !closed && !atEnd && failure == null) {
      subscription = shared.multiplexer.newSubscription(requireNonNull(cursor), this);
      if (stopAt != NO_END) {
        subscription.reportPosition();
      }
      subscription.start();
    }
  }

  private void leave() {
    if (subscription != null) {
      subscription.cancel();
      subscription = null;
    }
  }

  @Override
  public synchronized void onEntry(TailEvent.Entry entry, long epoch) {
    // One message may bring a reset and the first restored records.
    if (skipTo != null || failure != null) {
      return;
    } else if (epoch == Cursor.NO_POSITION) {
      onFailure(replacedBelow(snapshotEnd));
    } else {
      incoming.add(new Item(entry, epoch, sizeOf(entry)));
    }
  }

  @Override
  public void onEvent(TailEvent event) {
    if (event instanceof TailEvent.SnapshotPiece) {
      String text = "the partition begins with an uploaded snapshot, which has no records";
      onFailure(Failure.local(Status.Code.FAILED_PRECONDITION, "", text));
    } else if (event instanceof TailEvent.Reset reset) {
      onReset(reset);
    }
  }

  private void onReset(TailEvent.Reset reset) {
    if (started) {
      onFailure(
          reset.snapshot()
              ? replacedBelow(reset.offset())
              : Failure.gone(
                  "the records below offset %d were deleted before they were consumed"
                      .formatted(reset.offset())));
    } else if (reset.snapshot()) {
      snapshotEnd = reset.offset();
      skipTo = onSnapshotSkipped == null ? null : position(snapshotEnd, 0);
    }
  }

  @Override
  public synchronized void onMessage(int size) {
    if (skipTo != null) {
      skipSnapshot(skipTo);
      return;
    }
    Position reached = requireNonNull(cursor).position();
    atEnd = failure == null && reached != null && reached.offset() >= stopAt;
    // An earlier position may lie below the first record, and would not survive a restore.
    boolean idle = atEnd || (subscription != null && subscription.hasCaughtUp());
    if (!started && (idle || !incoming.isEmpty())) {
      unstoredStart = incoming.isEmpty() ? reached : before(incoming.get(0));
      started = unstoredStart != null;
    }
    for (Item item : incoming) {
      if (item.entry.offset() < stopAt) {
        items.add(item);
        bytes += item.bytes;
      }
    }
    incoming.clear();
    full = bytes >= LEAVE_BYTES || bytes + takenBytes >= share();
    if (atEnd || full) {
      leave();
    }
    notifyAll();
  }

  @Override
  public synchronized void onFailure(Failure cause) {
    failure = cause;
    leave();
    notifyAll();
  }

  /** A group gets changes, and a snapshot has only their result. */
  private void skipSnapshot(Position end) {
    skipTo = null;
    requireNonNull(onSnapshotSkipped).accept(end.offset());
    leave();
    cursor = Cursor.ofConsumer(place, Start.from(end), end.topicId());
    subscribe();
  }

  private synchronized Position position(long offset, long epoch) {
    return new Position(offset, epoch, topicId);
  }

  /** Each epoch begins with a control record, so the record before has the same epoch. */
  private Position before(Item item) {
    return position(item.entry.offset(), item.epoch);
  }

  private static Failure replacedBelow(long offset) {
    return Failure.gone("a snapshot has replaced the records below offset " + offset);
  }

  private static long sizeOf(TailEvent.Entry entry) {
    long size = ENTRY_OVERHEAD + sizeOf(entry.key()) + sizeOf(entry.value());
    for (Header header : entry.headers()) {
      size += ENTRY_OVERHEAD + header.name().length() + sizeOf(header.value());
    }
    return size;
  }

  private static long sizeOf(@Nullable ByteString bytes) {
    return bytes == null ? 0 : bytes.size();
  }
}
