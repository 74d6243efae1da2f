package io.quorum.client.internal;

import io.grpc.Status;
import io.quorum.v1.LogServiceGrpc;
import io.quorum.v1.TailManyRequest;
import io.quorum.v1.TailManyResponse;
import io.quorum.v1.TailRequest;
import io.quorum.v1.TailResponse;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Follows many partitions over TailMany, through failovers. New subscriptions go to the client's
 * present node. So there is one stream, and a second one only after a node that still serves the
 * others has turned a partition away.
 */
final class TailMultiplexer {
  private static final long HEARTBEAT_MS = 2000;
  private static final long SILENCE_MS = 3 * HEARTBEAT_MS;
  private static final long POSITION_INTERVAL_MS = 1000;
  private static final int ADDS_MAX = 1000;

  interface Subscriber extends Cursor.Sink {
    /** Follows the events of each message, which had this size. */
    void onMessage(int bytes);

    /** The last call. */
    void onFailure(Failure failure);
  }

  private final Cluster cluster;
  private final Map<Connection, SharedStream> streams = new HashMap<>();
  private final Set<Subscription> unplaced = new LinkedHashSet<>();
  private boolean placing;
  private boolean paused;
  private boolean established;
  private long lastId;

  /** Any thread may make the object. {@code established} is as in {@link Retry}. */
  TailMultiplexer(Cluster cluster, boolean established) {
    this.cluster = cluster;
    this.established = established;
  }

  /** Any thread may make a subscription. It begins with {@code start}. */
  Subscription newSubscription(Cursor cursor, Subscriber subscriber) {
    return new Subscription(cursor, subscriber);
  }

  /** Stops reading after the present message, so that a slow user slows down the nodes. */
  void pause() {
    paused = true;
  }

  void resume() {
    paused = false;
    streams.values().stream().filter(stream -> !stream.reading).forEach(SharedStream::readNext);
  }

  private void place(Connection connection) {
    List<Subscription> due = takeUnplaced();
    for (int first = 0; first < due.size(); first += ADDS_MAX) {
      SharedStream stream = streams.computeIfAbsent(connection, SharedStream::new);
      stream.add(due.subList(first, Math.min(first + ADDS_MAX, due.size())));
    }
  }

  private List<Subscription> takeUnplaced() {
    placing = false;
    List<Subscription> due = List.copyOf(unplaced);
    unplaced.clear();
    return due;
  }

  /** One partition. */
  final class Subscription {
    private final Cursor cursor;
    private final Subscriber subscriber;
    private final Retry retry = new Retry(cluster);
    private @Nullable SharedStream stream;
    private long id;
    private boolean live;
    private boolean caughtUp;
    private boolean reportsPosition;
    private boolean cancelled;
    private @Nullable Failure stall;

    private Subscription(Cursor cursor, Subscriber subscriber) {
      this.cursor = cursor;
      this.subscriber = subscriber;
    }

    void start() {
      if (cancelled) {
        return;
      }
      unplaced.add(this);
      if (!placing) {
        placing = true;
        Consumer<Failure> onFailure = failure -> takeUnplaced().forEach(one -> one.retry(failure));
        cluster.loop.execute(() -> cluster.acquire(TailMultiplexer.this::place, onFailure));
      }
    }

    /** Whether an open stream has accepted the position, so no recovery has taken it back. */
    boolean isLive() {
      return live;
    }

    /** Whether a node that was current has ever had nothing more to send. */
    boolean hasCaughtUp() {
      return caughtUp;
    }

    /** Returns the reason why records may not come at the moment, if any. */
    @Nullable Failure obstacle() {
      return cancelled ? null : stall != null ? stall : retry.obstacle();
    }

    /** Probes the node, because a caller waits for committed records. */
    void suspect() {
      if (stream != null) {
        stream.call.connection.suspect();
      }
    }

    /** Makes the position also pass control records at the end of the log. */
    void reportPosition() {
      if (!reportsPosition) {
        reportsPosition = true;
        if (stream != null) {
          leaveStream();
          start();
        }
      }
    }

    void cancel() {
      cancelled = true;
      retry.cancel();
      unplaced.remove(this);
      leaveStream();
    }

    private void leaveStream() {
      live = false;
      stall = null;
      if (stream != null) {
        stream.remove(id);
        stream = null;
      }
    }

    private @Nullable Failure accept(TailResponse message) {
      established = true;
      TailResponse.Records records = message.getRecords();
      if (message.getProgress().hasStalled()) {
        var info = message.getProgress().getStalled();
        String text = "the node reports a stall " + info.getMetadataMap();
        stall = Failure.local(Status.Code.UNAVAILABLE, info.getReason(), text);
      } else {
        stall = null;
        live = true;
        retry.reset();
        caughtUp |=
            message.getProgress().getCaughtUp()
                || (records.hasNextOffset()
                    && records.hasHighWatermark()
                    && records.getNextOffset() >= records.getHighWatermark());
      }
      Failure failure = cursor.accept(message, subscriber);
      subscriber.onMessage(message.getSerializedSize());
      return failure;
    }

    private void retry(Failure failure) {
      leaveStream();
      if (established) {
        retry.markEstablished();
      }
      if (cancelled) {
        return;
      }
      if (failure.is("RECORDS_LOST") && cursor.stepBack()) {
        start();
      } else if (!retry.schedule(failure, this::start)) {
        cancel();
        subscriber.onFailure(failure);
      }
    }
  }

  private final class SharedStream implements Call.Listener<TailManyResponse> {
    private final Call<TailManyRequest, TailManyResponse> call;
    private final Map<Long, Subscription> subscriptions = new HashMap<>();
    private boolean reading = true;

    SharedStream(Connection connection) {
      call = new Call<>(connection, LogServiceGrpc.getTailManyMethod(), this);
      call.expect(0, SILENCE_MS);
    }

    void add(List<Subscription> added) {
      var request = TailManyRequest.newBuilder().setProgressInterval(Time.duration(HEARTBEAT_MS));
      for (Subscription subscription : added) {
        subscription.stream = this;
        subscription.id = ++lastId;
        subscriptions.put(subscription.id, subscription);
        TailRequest.Builder tail = subscription.cursor.request().setClusterId(cluster.id());
        if (subscription.reportsPosition) {
          tail.setProgressInterval(Time.duration(POSITION_INTERVAL_MS));
        }
        request.addAddBuilder().setId(subscription.id).setTail(tail);
      }
      call.send(request.build());
    }

    void remove(long id) {
      subscriptions.remove(id);
      if (subscriptions.isEmpty()) {
        streams.remove(call.connection, this);
        call.cancel();
      } else {
        call.send(TailManyRequest.newBuilder().addRemove(id).build());
      }
    }

    void readNext() {
      reading = true;
      call.requestNext();
      call.expect(HEARTBEAT_MS, SILENCE_MS);
    }

    @Override
    public void onMessage(TailManyResponse message) {
      reading = false;
      call.expectNothing();
      for (TailManyResponse.Entry entry : message.getEntriesList()) {
        Subscription subscription = subscriptions.get(entry.getId());
        Failure failure = null;
        if (subscription != null && entry.hasResponse()) {
          failure = subscription.accept(entry.getResponse());
        } else if (entry.hasEnd()) {
          failure =
              Call.orEarlyEnd(entry.getEnd().getCode() == 0 ? null : Failure.of(entry.getEnd()));
        }
        if (subscription != null && failure != null) {
          cluster.blame(call.connection, failure);
          subscription.retry(failure);
        }
      }
      if (!paused) {
        readNext();
      }
    }

    @Override
    public void onEnd(@Nullable Failure status) {
      Failure failure = Call.orEarlyEnd(status);
      cluster.blame(call.connection, failure);
      List.copyOf(subscriptions.values()).forEach(subscription -> subscription.retry(failure));
    }
  }
}
