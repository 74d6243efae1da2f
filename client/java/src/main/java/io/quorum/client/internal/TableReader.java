package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.Committed;
import io.quorum.client.Position;
import io.quorum.client.TableState;
import io.quorum.client.TableView;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** One user's view of a {@link TableFeed}. Any thread may call this class. */
class TableReader implements TableView {
  final ClientCore client;
  final TableFeed feed;
  private final AtomicInteger leaderId = new AtomicInteger();
  private volatile @Nullable Failure ended;

  TableReader(ClientCore client, TableFeed feed) {
    this.client = client;
    this.feed = feed;
  }

  /** Ends all waits. The rows stay readable. */
  final void end(Failure cause) {
    ended = cause;
    feed.rows.wake();
  }

  @Override
  public final Optional<ByteString> get(ByteString key) {
    return feed.rows.get(requireNonNull(key, "key"));
  }

  @Override
  public final int size() {
    return feed.rows.size();
  }

  @Override
  public final Position position() {
    return feed.rows.position();
  }

  @Override
  public final TableState state() {
    return feed.rows.state();
  }

  @Override
  public final void sync() {
    long deadline = Time.now() + client.timeoutMs;
    checkOpen();
    client.loop.execute(feed.subscription::reportPosition);
    TopicPartition place = feed.place;
    reach(
        Requests.readBarrier(
            client.cluster, place.topic(), place.partition(), leaderId, client.timeoutMs),
        deadline);
  }

  @Override
  public final void waitFor(Committed append) {
    var place = new TopicPartition(requireNonNull(append, "append").topic(), append.partition());
    if (!place.equals(feed.place)) {
      throw new IllegalArgumentException(
          "append is in " + place + ", but the table reads " + feed.place);
    }
    reach(append.end(), Time.now() + client.timeoutMs);
  }

  @Override
  public final boolean awaitChange(Position seen) throws InterruptedException {
    return awaitChange(seen, Duration.ofMillis(Time.NEVER));
  }

  @Override
  public final boolean awaitChange(Position seen, Duration timeout) throws InterruptedException {
    requireNonNull(seen, "seen");
    Position now = feed.rows.await(at -> isOver() || !at.equals(seen), Checks.waitNanos(timeout));
    return !isOver() && !now.equals(seen);
  }

  /** Whether {@code awaitChange} must return false. */
  boolean isOver() {
    return hasEnded();
  }

  private void reach(Position end, long deadline) {
    // A recovered log may be shorter than the table. So the table also needs the epoch of the end,
    // which it gets only after it was told of a loss.
    Predicate<Position> reached =
        at ->
            at.offset() >= end.offset()
                && (at.lastEpoch() == 0 || at.lastEpoch() >= end.lastEpoch());
    try {
      while (true) {
        long waitNanos = MILLISECONDS.toNanos(Math.min(Call.LATE_MS, deadline - Time.now()));
        Position at = feed.rows.await(reached.or(any -> hasEnded()), waitNanos);
        if (at.topicId() != 0 && end.topicId() != 0 && at.topicId() != end.topicId()) {
          String text = "the topic " + feed.place.topic() + " was replaced; open a new table";
          throw Failure.local(Status.Code.FAILED_PRECONDITION, "TOPIC_REPLACED", text).toRefusal();
        }
        if (reached.test(at)) {
          return;
        }
        checkOpen();
        if (Time.now() >= deadline) {
          String text =
              "the table of %s has not reached offset %d in time; it is at %d"
                  .formatted(feed.place, end.offset(), at.offset());
          throw Failure.local(Status.Code.DEADLINE_EXCEEDED, "", text).toRefusal();
        }
        client.loop.execute(feed.subscription::suspect);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Failure.interrupted().toRefusal();
    }
  }

  final boolean hasEnded() {
    return ended != null;
  }

  final void checkOpen() {
    Failure cause = ended;
    if (cause != null) {
      throw cause.toRefusal();
    }
  }
}
