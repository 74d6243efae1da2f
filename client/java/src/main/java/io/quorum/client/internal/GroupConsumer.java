package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.grpc.Status;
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
import io.quorum.client.Token;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * One call of {@code consume}: a member of Lead on the group's topic, whose shards each run a
 * {@link PartitionConsumer}. Failover, fencing and the pause after a failure are those of {@link
 * GroupMember}. No method runs on the loop.
 */
final class GroupConsumer {
  private static final long CHECK_INTERVAL_MS = 3000;
  private static final long END_CHECK_INTERVAL_MS = 500;
  // The other partitions wait so long for the end of one, because it may have no leader.
  private static final long ENDS_MS = 2000;
  private static final Duration GROWTH_PAUSE = Duration.ofSeconds(1);
  // The codes with which the ends are unknown because of one partition, such as a leaderless one.
  private static final Set<Status.Code> UNANSWERED =
      Set.of(Status.Code.UNAVAILABLE, Status.Code.DEADLINE_EXCEEDED);

  private final ClientCore client;
  private final ConsumerGroup group;
  private final ConsumeOptions options;
  private final BatchHandler handler;
  private final InputFeed.Shared feeds;
  private final GroupMember member;
  private final int partitionsAtStart;
  // Only with untilEnd: the end of each partition, and the grants that have reached theirs.
  private final List<Position> ends;
  private final long endsDeadline;
  private final Map<Integer, Token> finished = new ConcurrentHashMap<>();
  private final Semaphore news = new Semaphore(0);
  private volatile int partitions;
  private volatile boolean compacted;
  // Only the supervisor uses this.
  private boolean lastCheckFailed;

  /** Throws if the topics do not fit. */
  GroupConsumer(ConsumerGroup group, ConsumeOptions options, BatchHandler handler) {
    this.group = group;
    this.options = options;
    this.handler = handler;
    client = group.client();
    ConsumerGroup.Shape shape = group.check();
    compacted = shape.compacted();
    partitionsAtStart = shape.partitions();
    partitions = partitionsAtStart;
    endsDeadline = Time.now() + client.timeoutMs;
    ends = options.untilEnd() ? readEnds() : List.of();
    feeds =
        new InputFeed.Shared(
            client, new TailMultiplexer(client.cluster, true), new AtomicInteger());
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
    var _ = client.open(member, GroupMember::open);
    EventLoop.daemon("quorum-consume-" + group.input(), this::supervise).start();
    return member;
  }

  /** Returns no ends if a partition does not answer. Each grant then asks for its own. */
  private List<Position> readEnds() {
    try {
      return askForEnds(ENDS_MS);
    } catch (QuorumException e) {
      if (!UNANSWERED.contains(e.code())) {
        throw e;
      }
      return List.of();
    }
  }

  private List<Position> askForEnds(long waitMs) {
    var call = Requests.ends(client.cluster, group.input(), List.of());
    return Requests.endsIn(call.await(Math.min(client.timeoutMs, waitMs)));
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
      compacted = shape.compacted();
      lastCheckFailed = false;
      if (options.untilEnd()) {
        leaveIfAtEnd(client.owners(group.name(), group.input()), shape);
      }
    } catch (QuorumException e) {
      boolean lasting =
          e.reason().equals("INVALID_REQUEST")
              || PartitionConsumer.FAILURES_OF_TOPIC.contains(e.reason());
      // One look is not enough, because its node may lag.
      if (lasting && lastCheckFailed) {
        client.loop.execute(() -> member.fail(e));
      } else {
        Log.write(Level.DEBUG, "cannot check the topics of the group " + group.name(), e);
      }
      lastCheckFailed = lasting;
    }
  }

  private void leaveIfAtEnd(Owners owners, ConsumerGroup.Shape shape) {
    if (!isAtEnd(owners, shape)) {
      return;
    } else if (owners.unowned().isEmpty()) {
      client.loop.execute(member::leave);
    } else if (ends.isEmpty() && Time.now() >= endsDeadline) {
      // The outage that hides an end often leaves partitions of the group unowned too.
      try {
        var _ = askForEnds(Retry.ATTEMPT_MS);
      } catch (QuorumException e) {
        client.loop.execute(() -> member.failLater(e));
        client.loop.execute(member::leave);
      }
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
    return done;
  }

  private void run(Shard granted) throws InterruptedException, PartitionFailure {
    var shard = (OwnedShard) granted;
    int partition = shard.partition();
    if (options.untilEnd() && partition >= partitionsAtStart) {
      finish(shard);
      return;
    }
    while (partition >= partitions) {
      if (shard.awaitEnd(GROWTH_PAUSE)) {
        return;
      }
    }
    // All records of a partition that came later are newer than the call.
    boolean added = partition >= partitionsAtStart;
    Start start =
        added && options.start().equals(Start.latest()) ? Start.earliest() : options.start();
    var context = new PartitionConsumer.Context(group, options, handler, member, feeds, compacted);
    var consumer = new PartitionConsumer(context, shard);
    if (!options.untilEnd()) {
      var _ = consumer.run(start, InputFeed.NO_END);
      return;
    }
    try {
      long end = partition < ends.size() ? ends.get(partition).offset() : InputFeed.PRESENT_END;
      if (consumer.run(start, end)) {
        finish(shard);
      }
    } catch (PartitionFailure e) {
      finishAfter(e.failed, shard);
    } catch (QuorumException e) {
      if (!shard.held()) {
        throw e;
      }
      finishAfter(new ShardFailedException(group.name(), partition, e), shard);
    }
  }

  /** Keeps the failed partition, so that the others reach their ends. */
  private void finishAfter(ShardFailedException failure, Shard shard) {
    client.loop.execute(() -> member.failLater(failure));
    finish(shard);
  }

  private void finish(Shard shard) {
    finished.put(shard.partition(), shard.token());
    news.release();
  }
}
