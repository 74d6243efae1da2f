package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import io.quorum.client.Position;
import io.quorum.client.QuorumException;
import io.quorum.client.Start;
import io.quorum.client.Tail;
import io.quorum.client.TailEvent;
import io.quorum.client.TailMany;
import io.quorum.client.TailOptions;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/** The {@link TailMany}. Any thread may call this class. */
final class TailSet implements TailMany, Resource {
  private static final long READ_AHEAD_BYTES = 4 << 20;
  // The memory of the objects around a record.
  private static final int EVENT_OVERHEAD = 150;

  private final ClientCore client;
  private final TailOptions options;
  private final TailMultiplexer multiplexer;
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition arrived = lock.newCondition();
  // The lock guards the fields below, and those of the parts that say so.
  private final Map<TopicPartition, Part> parts = new HashMap<>();
  private final Set<Part> withEvents = new LinkedHashSet<>();
  private final Deque<Part> failed = new ArrayDeque<>();
  private long bufferedBytes;
  private @Nullable Failure closed;

  TailSet(ClientCore client, TailOptions options) {
    this.client = client;
    this.options = requireNonNull(options, "options");
    multiplexer = new TailMultiplexer(client.cluster, false);
  }

  @Override
  public void add(String topic, int partition, Start start) {
    var place = TopicPartition.checked(topic, partition);
    Start fixed = requireNonNull(start, "start");
    if (start == Values.Edge.LATEST) {
      Position end =
          Requests.readBarrier(
              client.cluster, topic, partition, new AtomicInteger(), client.timeoutMs);
      fixed = Start.from(new Position(end.offset(), 0, end.topicId()));
    }
    var part = new Part(place, fixed);
    lock.lock();
    try {
      checkOpen();
      remove(topic, partition);
      parts.put(place, part);
      client.loop.execute(part.subscription::start);
    } finally {
      lock.unlock();
    }
  }

  @Override
  public void remove(String topic, int partition) {
    lock.lock();
    try {
      Part part = parts.remove(TopicPartition.checked(topic, partition));
      if (part != null) {
        withEvents.remove(part);
        failed.remove(part);
        release(part);
        client.loop.execute(part.subscription::cancel);
      }
    } finally {
      lock.unlock();
    }
  }

  @Override
  public List<TailEvent> poll(Duration timeout) throws InterruptedException {
    long nanos = Checks.waitNanos(timeout);
    lock.lockInterruptibly();
    try {
      while (closed == null && withEvents.isEmpty() && failed.isEmpty() && nanos > 0) {
        nanos = arrived.awaitNanos(nanos);
      }
      checkOpen();
      // A failure follows the events of its partition, but does not wait for busy neighbours.
      if (!failed.isEmpty() && !withEvents.contains(failed.element())) {
        throw requireNonNull(failed.remove().failure).toRefusal();
      }
      var events = new ArrayList<TailEvent>();
      for (Part part : withEvents) {
        events.addAll(part.events);
        part.polled = part.received;
        release(part);
      }
      withEvents.clear();
      return Collections.unmodifiableList(events);
    } finally {
      lock.unlock();
    }
  }

  @Override
  public Optional<Position> position(String topic, int partition) {
    lock.lock();
    try {
      return Optional.ofNullable(parts.get(TopicPartition.checked(topic, partition)))
          .map(part -> part.polled);
    } finally {
      lock.unlock();
    }
  }

  @Override
  public void close() {
    abort(Failure.closed("tail"));
  }

  @Override
  public void abort(Failure cause) {
    lock.lock();
    try {
      closed = closed == null ? cause : closed;
      parts.values().forEach(part -> client.loop.execute(part.subscription::cancel));
      arrived.signalAll();
    } finally {
      lock.unlock();
    }
    client.forget(this);
  }

  /** Returns this set as the tail of its only partition, whose failure is final. */
  Tail asTail(String topic, int partition) {
    return new Tail() {
      @Override
      public List<TailEvent> poll(Duration timeout) throws InterruptedException {
        try {
          return TailSet.this.poll(timeout);
        } catch (QuorumException e) {
          abort(requireNonNull(failureOf(new TopicPartition(topic, partition))));
          throw e;
        }
      }

      @Override
      public Optional<Position> position() {
        return TailSet.this.position(topic, partition);
      }

      @Override
      public void close() {
        TailSet.this.close();
      }
    };
  }

  private @Nullable Failure failureOf(TopicPartition place) {
    lock.lock();
    try {
      return closed != null ? closed : requireNonNull(parts.get(place)).failure;
    } finally {
      lock.unlock();
    }
  }

  private void checkOpen() {
    if (closed != null) {
      throw closed.toRefusal();
    }
  }

  private void release(Part part) {
    if (bufferedBytes >= READ_AHEAD_BYTES && bufferedBytes - part.bytes < READ_AHEAD_BYTES) {
      client.loop.execute(multiplexer::resume);
    }
    bufferedBytes -= part.bytes;
    part.bytes = 0;
    part.events = new ArrayList<>();
  }

  private final class Part implements TailMultiplexer.Subscriber {
    private final Cursor cursor;
    private final TailMultiplexer.Subscription subscription;
    // The events of the message that the loop is reading.
    private List<TailEvent> incoming = new ArrayList<>();
    // Whether the user has nothing yet that a reset would make wrong or incomplete.
    private boolean fresh;
    private @Nullable Failure overtaken;
    // The lock guards the fields below.
    private List<TailEvent> events = new ArrayList<>();
    private long bytes;
    private @Nullable Position received;
    private @Nullable Position polled;
    private @Nullable Failure failure;

    Part(TopicPartition place, Start start) {
      cursor = Cursor.ofTail(place, start);
      cursor.allowStale(options.staleOk());
      fresh = start == Values.Edge.EARLIEST;
      polled = cursor.position();
      subscription = multiplexer.newSubscription(cursor, this);
    }

    @Override
    public void onEvent(TailEvent event) {
      if (event instanceof TailEvent.Reset reset && !fresh && !options.resets()) {
        String text =
            ("%s no longer has the records below offset %d; to go on behind a Reset, set resets"
                    + " in TailOptions")
                .formatted(cursor.place, reset.offset());
        overtaken = Failure.gone(text);
      }
      fresh &= event instanceof TailEvent.Reset || event instanceof TailEvent.SnapshotEnd;
      incoming.add(event);
    }

    @Override
    public void onMessage(int size) {
      if (overtaken != null) {
        // The message began with the reset, so the position stays before the gap.
        subscription.cancel();
        onFailure(overtaken);
        return;
      }
      List<TailEvent> news = incoming;
      incoming = new ArrayList<>();
      update(() -> {
        received = cursor.position();
        if (!news.isEmpty()) {
          long memory = size + (long) EVENT_OVERHEAD * news.size();
          events.addAll(news);
          bytes += memory;
          bufferedBytes += memory;
          withEvents.add(this);
        } else if (events.isEmpty()) {
          polled = received;
        }
        if (bufferedBytes >= READ_AHEAD_BYTES) {
          multiplexer.pause();
        }
      });
    }

    @Override
    public void onFailure(Failure cause) {
      update(() -> {
        failure = cause.at(cursor.place.topic(), cursor.place.partition());
        failed.add(this);
      });
    }

    private void update(Runnable change) {
      lock.lock();
      try {
        if (closed == null && equals(parts.get(cursor.place))) {
          change.run();
          arrived.signalAll();
        }
      } finally {
        lock.unlock();
      }
    }
  }
}
