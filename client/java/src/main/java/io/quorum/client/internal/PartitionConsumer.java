package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.Batch;
import io.quorum.client.BatchHandler;
import io.quorum.client.ConsumeOptions;
import io.quorum.client.Position;
import io.quorum.client.QuorumException;
import io.quorum.client.ShardFailedException;
import io.quorum.client.Start;
import io.quorum.client.TailEvent;
import io.quorum.client.Token;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The work of a consumer on one grant, in the grant's thread. It hands the input's records to the
 * handler, and stores their positions.
 */
final class PartitionConsumer {
  // No other partition could do better after one of these. A replaced input only makes each
  // position invalid, until an operator carries it over.
  static final Set<String> FAILURES_OF_TOPIC =
      Set.of(
          "ACCESS_DENIED",
          "INCONSISTENT_CLUSTER_ID",
          "UNAUTHENTICATED",
          "UNKNOWN_TOPIC_OR_PARTITION");
  private static final Set<String> GONE =
      Set.of("OFFSET_OUT_OF_RANGE", "RECORDS_LOST", "TOPIC_REPLACED");
  private static final Duration LEASE_PAUSE = Duration.ofMillis(100);

  /** The parts that all grants of one call share. */
  record Context(
      ConsumerGroup group,
      ConsumeOptions options,
      BatchHandler handler,
      GroupMember member,
      InputFeed.Shared feeds,
      boolean compacted) {}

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

  private final Context context;
  private final GroupMember member;
  private final EventLoop loop;
  private final OwnedShard shard;
  private final TopicPartition input;
  private final String group;
  private final EventLoop.Timer overdue;
  private final long intervalMs;
  // The position in the group's topic, if it has one.
  private @Nullable Position stored;
  // The position behind the handled records, if it is not stored yet, and the time to store it.
  private @Nullable Position noted;
  private long storeAt = Time.NEVER;

  PartitionConsumer(Context context, OwnedShard shard) {
    this.context = context;
    this.shard = shard;
    member = context.member;
    loop = context.group.client().loop;
    input = new TopicPartition(context.group.input(), shard.partition());
    group = context.group.name();
    overdue = loop.newTimer();
    intervalMs = Math.min(MILLISECONDS.convert(context.options.storeInterval()), Time.NEVER / 4);
  }

  /**
   * Returns whether it has stored the position of all records below {@code stopAt}.
   *
   * @param start counts only if no position is stored
   */
  boolean run(Start start, long stopAt) throws InterruptedException, PartitionFailure {
    load();
    InputFeed feed = open(stored != null ? Start.from(stored) : start, stopAt);
    Failure failure;
    boolean atEnd;
    try {
      atEnd = drain(feed) && feed.isAtEnd();
      failure = feed.failure();
    } finally {
      loop.execute(feed::close);
    }
    // A lost shard refuses this, and the member takes that for no failure.
    storeNoted();
    if (failure != null) {
      onInputFailed(failure);
    }
    return failure == null && atEnd && !shard.ended();
  }

  private void load() throws PartitionFailure {
    ByteString value = shard.table().get(input.topic()).orElse(null);
    try {
      stored = value == null ? null : StoredPosition.parse(value);
    } catch (IllegalArgumentException e) {
      var failure = Failure.local(Status.Code.FAILED_PRECONDITION, "", "" + e.getMessage());
      throw unusable("the stored value is no position: ", failure);
    }
  }

  private InputFeed open(Start start, long stopAt) {
    // The earliest record is inside a snapshot, but a later start has not asked for all records.
    boolean skips = context.compacted && start != Values.Edge.EARLIEST;
    var feed = new InputFeed(context.feeds, input, stopAt, skips ? this::logSkip : null);
    loop.execute(() -> {
      feed.open(start);
      shard.input = feed;
      shard.whenEnded(feed::close);
    });
    return feed;
  }

  private void logSkip(long snapshotEnd) {
    Log.write(
        Level.WARNING,
        describe(
            "starting at offset %d, because a snapshot has replaced the earlier changes"
                .formatted(snapshotEnd)));
  }

  /** Returns whether it has handled each step that it took. */
  private boolean drain(InputFeed feed) throws InterruptedException, PartitionFailure {
    var limit = new BatchLimit(context.options.batchRecords());
    while (true) {
      if (!feed.awaitStep(storeAt)) {
        storeNoted();
      }
      InputFeed.Step step = feed.take(limit.records());
      if (step == null || !awaitLease()) {
        return step == null;
      } else if (step.entries().isEmpty()) {
        // Without a first position, records could expire unnoticed.
        store(step.end());
      } else if (handle(step, limit)) {
        note(step.end());
      } else {
        return false;
      }
    }
  }

  private void note(Position handled) {
    if (noted == null) {
      // All partitions are due at the same multiples, so that they share requests and fsyncs.
      storeAt = intervalMs == 0 ? 0 : (Time.now() / intervalMs + 1) * intervalMs;
    }
    noted = handled;
    if (Time.now() >= storeAt) {
      storeNoted();
    }
  }

  private void storeNoted() {
    Position due = noted;
    noted = null;
    storeAt = Time.NEVER;
    if (due != null) {
      store(due);
      loop.execute(() -> member.resetBackoff(shard.partition()));
    }
  }

  /** Returns false if the shard has ended. A renewal may be just about to arrive. */
  private boolean awaitLease() throws InterruptedException {
    while (!shard.held()) {
      if (shard.awaitEnd(LEASE_PAUSE)) {
        return false;
      }
    }
    return true;
  }

  /** Returns false if the handler has given up after a loss, which is no failure. */
  private boolean handle(InputFeed.Step step, BatchLimit limit) throws PartitionFailure {
    try {
      call(step, limit);
      return true;
    } catch (Throwable thrown) {
      if (!shard.acceptsAppends()) {
        return false;
      }
      // The retry then begins at this batch, and a skip finds the record as the first unread one.
      storeNoted();
      throw failed(blame(step, thrown), thrown);
    }
  }

  private void call(InputFeed.Step step, BatchLimit limit) throws Exception {
    long timeoutMs = member.groupTimeoutMs();
    long first = step.entries().get(0).offset();
    loop.execute(() -> overdue.set(timeoutMs, () -> logOverdue(first, timeoutMs)));
    try {
      long startedAt = Time.now();
      context.handler.handle(new Records(shard, step.entries()));
      limit.onHandled(step.entries().size(), Time.now() - startedAt, timeoutMs);
    } finally {
      loop.execute(overdue::cancel);
      // With the flag set, no position could be stored.
      var _ = Thread.interrupted();
    }
  }

  private void logOverdue(long first, long timeoutMs) {
    String text =
        ("the batch from offset %d is still running after %d ms, so a stop or a rebalance may"
                + " repeat it; if the handler needs that long, raise the group's lead.timeout.ms")
            .formatted(first, timeoutMs);
    Log.write(Level.WARNING, describe(text));
  }

  private String blame(InputFeed.Step step, Throwable thrown) {
    long first = step.entries().get(0).offset();
    if (step.entries().size() > 1) {
      return "the handler failed on offsets %d to %d: %s"
          .formatted(first, step.end().offset() - 1, thrown);
    }
    String text = "the handler failed on offset %d: %s".formatted(first, thrown);
    // A program that is stopping fails on sound records too.
    boolean stopping = member.isClosing() || thrown instanceof InterruptedException;
    return stopping ? text : text + Advice.skip(group, input, first, step.end().topicId());
  }

  private void store(Position position) {
    ByteString value = ByteString.copyFromUtf8(StoredPosition.format(position));
    try {
      var _ = shard.put(input.topic(), value);
    } catch (QuorumException e) {
      if (FAILURES_OF_TOPIC.contains(e.reason())) {
        loop.execute(() -> member.fail(e));
      }
      throw e;
    }
    stored = position;
  }

  private void onInputFailed(Failure failure) throws PartitionFailure {
    QuorumException error = failure.toRefusal();
    if (FAILURES_OF_TOPIC.contains(failure.reason())
        || failure.code() == Status.Code.UNIMPLEMENTED) {
      loop.execute(() -> member.fail(error));
    } else if (stored != null && GONE.contains(failure.reason())) {
      String position = StoredPosition.format(stored);
      throw unusable("the position " + position + " is gone: " + failure.reason() + ": ", failure);
    } else if (failure.is("OFFSET_OUT_OF_RANGE")) {
      throw unusable("the group has no position, and ", failure);
    } else {
      throw failed(failure.message(), error);
    }
  }

  private PartitionFailure unusable(String verdict, Failure failure) {
    return failed(verdict + failure.message() + Advice.repair(group, input), failure.toRefusal());
  }

  private PartitionFailure failed(String problem, Throwable cause) {
    return new PartitionFailure(
        new ShardFailedException(describe(problem), cause, shard.partition()));
  }

  private String describe(String problem) {
    return "consume %s in group %s: %s".formatted(input, group, problem);
  }
}
