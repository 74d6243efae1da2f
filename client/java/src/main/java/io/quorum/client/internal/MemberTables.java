package io.quorum.client.internal;

import io.grpc.Status;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The tables of the partitions that a member owns, or will own next. They share one stream. */
final class MemberTables {
  // A table outlives its use by this time, because another grant of its partition often follows.
  private static final long LINGER_MS = 5000;

  private static final Set<String> FAILURES_OF_TOPIC =
      Set.of(
          "ACCESS_DENIED",
          "INCONSISTENT_CLUSTER_ID",
          "RESTORING",
          "TOPIC_REPLACED",
          "UNAUTHENTICATED",
          "UNKNOWN_TOPIC_OR_PARTITION");

  // The timer delays the start of a table that has failed.
  private record Kept(TableFeed feed, EventLoop.Timer start, EventLoop.Timer expiry) {}

  private final ClientCore client;
  private final String topic;
  private final LeadSession session;
  private final Consumer<Integer> onUpdate;
  private final TailMultiplexer multiplexer;
  private final Map<Integer, Kept> tables = new HashMap<>();

  MemberTables(ClientCore client, String topic, LeadSession session, Consumer<Integer> onUpdate) {
    this.client = client;
    this.topic = topic;
    this.session = session;
    this.onUpdate = onUpdate;
    multiplexer = new TailMultiplexer(client.cluster, true);
  }

  /** Whether no table of the topic can be read after this failure of one. */
  static boolean endsAll(Failure failure) {
    return FAILURES_OF_TOPIC.contains(failure.reason())
        || failure.code() == Status.Code.UNIMPLEMENTED;
  }

  @Nullable TableFeed get(int partition) {
    Kept kept = tables.get(partition);
    return kept == null ? null : kept.feed;
  }

  /** Keeps the table, or begins to load it after the delay. */
  TableFeed retain(int partition, long topicId, long delayMs) {
    Kept kept = tables.get(partition);
    if (kept == null) {
      var place = new TopicPartition(topic, partition);
      var feed =
          new TableFeed(
              multiplexer, place, topicId, client.tableBytesMax, () -> onUpdate.accept(partition));
      kept = new Kept(feed, client.loop.newTimer(), client.loop.newTimer());
      kept.start.set(delayMs, feed.subscription::start);
      tables.put(partition, kept);
    }
    kept.expiry.cancel();
    return kept.feed;
  }

  void dropLater(int partition) {
    Kept kept = tables.get(partition);
    if (kept != null && !kept.expiry.isSet()) {
      linger(partition, kept, Time.now());
    }
  }

  private void linger(int partition, Kept kept, long unusedSince) {
    kept.expiry.set(
        LINGER_MS,
        () -> {
          // The next grant may be queued behind the download of another table.
          if (session.mayStillAnswer(unusedSince)) {
            linger(partition, kept, unusedSince);
          } else {
            drop(partition);
          }
        });
  }

  void drop(int partition) {
    Kept kept = tables.remove(partition);
    if (kept != null) {
      kept.start.cancel();
      kept.expiry.cancel();
      kept.feed.subscription.cancel();
    }
  }

  void dropAll() {
    List.copyOf(tables.keySet()).forEach(this::drop);
  }
}
