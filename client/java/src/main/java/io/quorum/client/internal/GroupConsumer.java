package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.Batch;
import io.quorum.client.BatchHandler;
import io.quorum.client.ConsumeOptions;
import io.quorum.client.LeadOptions;
import io.quorum.client.Member;
import io.quorum.client.Owners;
import io.quorum.client.Position;
import io.quorum.client.QuorumException;
import io.quorum.client.Shard;
import io.quorum.client.ShardFailedException;
import io.quorum.client.Start;
import io.quorum.client.TailEvent;
import io.quorum.client.Token;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/**
 * One call of {@code consume}: a member of Lead on the group's topic, whose shards hand the input's
 * records to the handler, and store their positions. Failover, fencing and the pause after a
 * failure are those of {@link GroupMember}. No method runs on the loop.
 */
final class GroupConsumer {
  private static final long CHECK_INTERVAL_MS = 3000;
  private static final long END_CHECK_INTERVAL_MS = 500;
  private static final Duration PAUSE = Duration.ofMillis(100);
  // No other partition could do better after one of these. A replaced input only makes each
  // position invalid, until an operator carries it over.
  private static final Set<String> FAILURES_OF_TOPIC =
      Set.of(
          "ACCESS_DENIED",
          "INCONSISTENT_CLUSTER_ID",
          "UNAUTHENTICATED",
          "UNKNOWN_TOPIC_OR_PARTITION");
  private static final Set<String> GONE =
      Set.of("OFFSET_OUT_OF_RANGE", "RECORDS_LOST", "TOPIC_REPLACED");

  private record Records(OwnedShard shard, List<TailEvent.Entry> entries) implements Batch {
    @Override
    public int partition() {
      return shard.partition();
    }

    @Override
    public Token token() {
      return shard.token();
    }

    @Override
    public boolean held() {
      return shard.acceptsAppends();
    }

    @Override
    public boolean awaitLoss(Duration timeout) throws InterruptedException {
      return shard.awaitLoss(timeout);
    }
  }

  private final ClientCore client;
  private final ConsumerGroup group;
  private final ConsumeOptions options;
  private final BatchHandler handler;
  private final TailMultiplexer multiplexer;
  private final GroupMember member;
  private final int partitionsAtStart;
  // Only with untilEnd: the end of each partition, and the grants that have reached theirs.
  private final List<Position> ends;
  private final Map<Integer, Token> finished = new ConcurrentHashMap<>();
  private final Semaphore news = new Semaphore(0);
  private volatile int partitions;
  // Only the supervisor uses this.
  private boolean lastCheckFailed;

  /** Throws if the topics do not fit. */
  GroupConsumer(ConsumerGroup group, ConsumeOptions options, BatchHandler handler) {
    this.group = group;
    this.options = options;
    this.handler = handler;
    client = group.client();
    partitionsAtStart = group.check().partitions();
    partitions = partitionsAtStart;
    ends = options.untilEnd() ? readEnds() : List.of();
    multiplexer = new TailMultiplexer(client.cluster, true);
    // Under one name, two inputs would split the group's partitions, and miss half of their own.
    var lead =
        LeadOptions.builder()
            .group(group.input())
            .restartOnError(!options.untilEnd())
            .onError(options.onError());
    options.member().ifPresent(lead::member);
    member = new GroupMember(client, group.name(), lead.build(), this::run);
  }

  /** Waits for the first join. */
  Member open() {
    var unused = client.open(member, GroupMember::open);
    EventLoop.daemon("quorum-consume-" + group.input(), this::supervise).start();
    return member;
  }

  private List<Position> readEnds() {
    var call = Requests.ends(client.cluster, group.input(), List.of());
    return Requests.endsIn(call.await(client.timeoutMs));
  }

  /** Notices an input that has grown, and with untilEnd the end. */
  private void supervise() {
    long intervalMs = options.untilEnd() ? END_CHECK_INTERVAL_MS : CHECK_INTERVAL_MS;
    try {
      while (true) {
        if (news.tryAcquire(intervalMs, MILLISECONDS)) {
          news.drainPermits();
        }
        if (member.hasLeft()) {
          return;
        }
        review();
      }
    } catch (InterruptedException e) {
      // Only a container that ends all threads interrupts this one.
      Thread.currentThread().interrupt();
    }
  }

  private void review() {
    try {
      ConsumerGroup.Shape shape = group.check();
      partitions = Math.max(partitions, shape.partitions());
      lastCheckFailed = false;
      if (options.untilEnd() && isAtEnd(client.owners(group.name(), group.input()), shape)) {
        client.loop.execute(member::leave);
      }
    } catch (QuorumException e) {
      boolean lasting =
          e.reason().equals("INVALID_REQUEST") || FAILURES_OF_TOPIC.contains(e.reason());
      // One look is not enough, because its node may lag.
      if (lasting && lastCheckFailed) {
        client.loop.execute(() -> member.fail(e));
      } else {
        Log.write(Level.DEBUG, "cannot check the topics of the group " + group.name(), e);
      }
      lastCheckFailed = lasting;
    }
  }

  /** Grants come one by one, so only the coordinator knows whether more will follow. */
  private boolean isAtEnd(Owners owners, ConsumerGroup.Shape shape) {
    boolean done = false;
    for (Owners.Owner owner : owners.members()) {
      if (owner.member().equals(member.id())) {
        done =
            (shape.keepsStandbys() || owner.standby().isEmpty())
                && finished.entrySet().containsAll(owner.tokens().entrySet());
      } else if ((owner.disconnected() || owner.leaving()) && !owner.tokens().isEmpty()) {
        // Otherwise a run that follows a killed one would end without having read anything.
        return false;
      }
    }
    return done && owners.unowned().isEmpty();
  }

  private void run(Shard granted) throws InterruptedException, PartitionFailure {
    var shard = (OwnedShard) granted;
    int partition = shard.partition();
    if (options.untilEnd() && partition >= ends.size()) {
      finish(shard);
      return;
    }
    while (partition >= partitions) {
      if (shard.awaitEnd(PAUSE.multipliedBy(10))) {
        return;
      }
    }
    Start start = startOf(shard);
    long stopAt = options.untilEnd() ? ends.get(partition).offset() : Long.MAX_VALUE;
    var place = new TopicPartition(group.input(), partition);
    var feed = new InputFeed(client.cluster, multiplexer, place, stopAt);
    client.loop.execute(
        () -> {
          feed.open(start);
          shard.whenEnded(feed::close);
        });
    try {
      boolean storedAll = drain(feed, shard);
      Failure failure = feed.failure();
      if (failure != null) {
        onInputFailed(partition, feed.taken(), failure);
      } else if (storedAll && feed.isAtEnd() && !shard.ended()) {
        finish(shard);
      }
    } finally {
      client.loop.execute(feed::close);
    }
  }

  private void finish(Shard shard) {
    finished.put(shard.partition(), shard.token());
    news.release();
  }

  private Start startOf(Shard shard) throws PartitionFailure {
    Optional<ByteString> value = shard.table().get(group.input());
    if (value.isEmpty()) {
      // All records of a partition that came later are newer than the call.
      boolean added = shard.partition() >= partitionsAtStart;
      return added && options.start() == Start.latest() ? Start.earliest() : options.start();
    }
    try {
      return Start.from(StoredPosition.parse(value.get()));
    } catch (IllegalArgumentException e) {
      var failure = Failure.local(Status.Code.FAILED_PRECONDITION, "", "" + e.getMessage());
      throw unusable(shard.partition(), "the stored value is no position", failure, null);
    }
  }

  /** Returns whether it has stored the position of each step that it took. */
  private boolean drain(InputFeed feed, OwnedShard shard)
      throws InterruptedException, PartitionFailure {
    // Retries thus advance to a bad record, and then fail on it alone.
    int limit = 1;
    for (var step = feed.take(limit); step != null; step = feed.take(limit)) {
      if (!awaitLease(shard)) {
        return false;
      }
      if (!step.entries().isEmpty()) {
        if (!handle(shard, step)) {
          return false;
        }
        limit = (int) Math.min(2L * limit, options.batchRecords());
      }
      store(shard, step.end());
    }
    return true;
  }

  /** Returns false if the shard has ended. A renewal may be just about to arrive. */
  private static boolean awaitLease(Shard shard) throws InterruptedException {
    while (!shard.held()) {
      if (shard.awaitEnd(PAUSE)) {
        return false;
      }
    }
    return true;
  }

  /** Returns false if the handler has given up after a loss, which is no failure. */
  private boolean handle(OwnedShard shard, InputFeed.Step step) throws PartitionFailure {
    try {
      handler.handle(new Records(shard, step.entries()));
      return true;
    } catch (Throwable thrown) {
      if (!shard.acceptsAppends()) {
        return false;
      }
      throw failed(shard.partition(), describe(shard.partition(), step, thrown), thrown);
    } finally {
      // With the flag set, no position could be stored.
      var unused = Thread.interrupted();
    }
  }

  private String describe(int partition, InputFeed.Step step, Throwable thrown) {
    long first = step.entries().get(0).offset();
    if (step.entries().size() > 1) {
      return "the handler failed on offsets %d to %d: %s"
          .formatted(first, step.end().offset() - 1, thrown);
    }
    String skip =
        "quorumctl put %s:%d %s '%s'"
            .formatted(group.name(), partition, group.input(), StoredPosition.format(step.end()));
    return "the handler failed on offset %d: %s; to skip the record, run: %s"
        .formatted(first, thrown, skip);
  }

  private void store(Shard shard, Position position) {
    try {
      var unused = shard.put(group.input(), StoredPosition.format(position));
    } catch (QuorumException e) {
      if (FAILURES_OF_TOPIC.contains(e.reason())) {
        client.loop.execute(() -> member.fail(e));
      }
      throw e;
    }
  }

  private void onInputFailed(int partition, @Nullable Position stored, Failure failure)
      throws PartitionFailure {
    QuorumException error = failure.toRefusal();
    if (FAILURES_OF_TOPIC.contains(failure.reason())
        || failure.code() == Status.Code.UNIMPLEMENTED) {
      client.loop.execute(() -> member.fail(error));
    } else if (GONE.contains(failure.reason())) {
      String position = stored == null ? "" : " " + StoredPosition.format(stored);
      String verdict = "the position" + position + " is gone: " + failure.reason();
      throw unusable(partition, verdict, failure, stored);
    } else {
      throw failed(partition, failure.message(), error);
    }
  }

  private PartitionFailure unusable(
      int partition, String verdict, Failure failure, @Nullable Position stored) {
    String key = "%s:%d %s".formatted(group.name(), partition, group.input());
    String advice = "to start again as a new group would, run: quorumctl delete " + key;
    String end = failure.metadata().getOrDefault("restored_end", "");
    if (stored != null && end.matches("[0-9]{1,18}")) {
      String value = StoredPosition.format(new Position(Long.parseLong(end), 0, stored.topicId()));
      advice = "to continue at the restored end, run: quorumctl put %s '%s'".formatted(key, value);
    }
    String text = "%s: %s; %s".formatted(verdict, failure.message(), advice);
    return failed(partition, text, failure.toRefusal());
  }

  private PartitionFailure failed(int partition, String problem, Throwable cause) {
    String text =
        "consume %s:%d in group %s: %s".formatted(group.input(), partition, group.name(), problem);
    return new PartitionFailure(new ShardFailedException(text, cause, partition));
  }
}
