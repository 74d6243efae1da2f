package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import io.quorum.client.Committed;
import io.quorum.client.Position;
import io.quorum.v1.AppendBatchRequest;
import io.quorum.v1.AppendBatchResponse;
import io.quorum.v1.InitProducerResponse;
import io.quorum.v1.ProducerStamp;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The appends of one producer to one partition: their batches, sequence numbers and outcomes.
 *
 * <p>The log knows a batch by its producer id, epoch and sequence. That allows two mistakes. If a
 * batch that may be in the log is sent with other numbers, its records are there twice. If its
 * numbers go to other records, the log takes one batch for the other. So a batch <i>in doubt</i> is
 * repeated unchanged. If its callers give up, the producer moves to the next epoch, which fences
 * the old attempts. A shard cannot do that, and is lost instead.
 *
 * <p>One batch is in flight at a time, so batches cannot overtake each other.
 */
final class Sequencer {
  // A node takes 100,000 records in a batch.
  private static final int BATCH_RECORDS_MAX = 50_000;
  private static final long INIT_TIMEOUT_MS = 30_000;
  private static final long NEW_ID_PAUSE_MS = 50;

  /** The shard to which a grant has bound the producer. */
  interface Owner {
    /** Must decide the append once the table shows it, or the shard is lost. */
    void onCommitted(Append append, Committed committed);

    /** Runs before any caller sees the failure that has ended the producer. */
    void lose();

    /** Precedes {@link #lose} if a node's answer ends the producer. */
    void onFatal(Failure failure);

    Failure fenced();
  }

  final TopicPartition place;
  private final Cluster cluster;
  private final int batchBytes;
  private final long topicId;
  private final @Nullable Owner owner;
  private final Retry retry;
  private final EventLoop.Timer pause;
  private final Deque<Append> queue = new ArrayDeque<>();
  // The appends that are in flight or in doubt.
  private List<Append> batch = List.of();
  private boolean inDoubt;
  private AppendPipeline.@Nullable Attempt attempt;
  private @Nullable ProducerStamp stamp;
  // True from the start of one step until `resume`.
  private boolean busy;
  // Set only by a commit. Without it a batch goes alone, because it may hold up its request.
  private int leaderId;
  // Limits the next batch during the search for the append that a node has rejected.
  private int appendsMax = Integer.MAX_VALUE;
  private @Nullable Failure closed;

  /** Any thread may make the object. A shard passes its owner and stamp. */
  Sequencer(
      ClientCore client,
      TopicPartition place,
      long topicId,
      @Nullable Owner owner,
      @Nullable ProducerStamp stamp) {
    cluster = client.cluster;
    batchBytes = client.batchBytes;
    this.place = place;
    this.topicId = topicId;
    this.owner = owner;
    this.stamp = stamp;
    retry = new Retry(cluster);
    pause = cluster.loop.newTimer();
    if (owner != null) {
      retry.markEstablished();
    }
  }

  void add(Append append) {
    if (closed != null) {
      append.fail(closed);
      return;
    }
    queue.add(append);
    append.timer.set(append.deadline - Time.now(), () -> abandon(append, retry.timeout()));
    if (!busy) {
      // The appends that already wait in the loop join this batch.
      busy = true;
      cluster.loop.execute(this::resume);
    }
  }

  /** Decides an append at once, because its time is over or its thread was interrupted. */
  void abandon(Append append, Failure cause) {
    if (append.outcome.isDecided()) {
      return;
    }
    if (attempt != null && !attempt.isSent() && !inDoubt && batch.contains(append)) {
      cancelAttempt();
      requeue();
      cluster.loop.execute(this::resume);
    }
    if (queue.remove(append)) {
      append.fail(cause.with(Failure.Effect.REFUSED));
    } else if (owner != null) {
      close(cause);
    } else {
      append.fail(cause.with(Failure.Effect.UNKNOWN));
    }
  }

  /** Decides all appends at once, and refuses later ones. */
  void close(Failure cause) {
    if (closed != null) {
      return;
    }
    closed = owner != null ? owner.fenced() : cause.with(Failure.Effect.REFUSED);
    boolean unknown = inDoubt || (attempt != null && attempt.isSent());
    cancelAttempt();
    retry.cancel();
    pause.cancel();
    if (owner != null) {
      owner.lose();
    }
    failBatch(cause.with(unknown ? Failure.Effect.UNKNOWN : Failure.Effect.REFUSED));
    failQueue(closed);
  }

  private void resume() {
    if (inDoubt && batch.stream().allMatch(append -> append.outcome.isDecided())) {
      batch = List.of();
      inDoubt = false;
      stamp = nextEpoch();
    }
    busy = closed == null && !(batch.isEmpty() && queue.isEmpty());
    if (!busy) {
      retry.reset();
    } else if (stamp == null) {
      Requests.initProducer(cluster).start(INIT_TIMEOUT_MS, this::onProducerId, this::onInitFailed);
    } else {
      cluster.route(leaderId, this::send, this::onFailure);
    }
  }

  private void onProducerId(InitProducerResponse answer) {
    stamp =
        ProducerStamp.newBuilder()
            .setProducerId(answer.getProducerId())
            .setProducerEpoch(answer.getProducerEpoch())
            .setBaseSequence(0)
            .build();
    resume();
  }

  private void onInitFailed(Failure failure) {
    if (closed == null && !retry.schedule(failure, this::resume)) {
      failQueue(failure);
      resume();
    }
  }

  private void send(Connection connection) {
    if (batch.isEmpty()) {
      batch = take();
    }
    if (batch.isEmpty()) {
      resume();
      return;
    }
    var entry = AppendBatchRequest.Partition.newBuilder().setPartition(place.partition());
    entry.setProducer(requireNonNull(stamp));
    long deadline = Time.now() + retry.attemptMs(connection.nodeId != leaderId);
    for (Append append : batch) {
      entry.addAllRecords(append.records);
      if (!append.outcome.isDecided()) {
        deadline = Math.min(deadline, append.deadline);
      }
    }
    Condition condition = batch.get(0).condition;
    if (condition != null) {
      condition.addTo(entry);
    }
    attempt =
        new AppendPipeline.Attempt(
            place, topicId, entry.build(), deadline, this::onCommit, this::onFailure);
    if (leaderId == 0) {
      connection.appends().sendAlone(attempt);
    } else {
      connection.appends().sendShared(attempt);
    }
  }

  private List<Append> take() {
    var taken = new ArrayList<Append>();
    long now = Time.now();
    long bytes = 0;
    long records = 0;
    while (!queue.isEmpty() && taken.size() < appendsMax) {
      Append next = queue.element();
      boolean alone = next.condition != null;
      if (now > next.lastSendAt) {
        queue.remove().fail(retry.timeout().with(Failure.Effect.REFUSED));
        continue;
      }
      bytes += next.bytes;
      records += next.records.size();
      if (!taken.isEmpty() && (alone || bytes > batchBytes || records > BATCH_RECORDS_MAX)) {
        break;
      }
      taken.add(queue.remove());
      if (alone) {
        break;
      }
    }
    return taken;
  }

  private void onCommit(AppendBatchResponse.Committed commit) {
    List<Append> appends = takeBatch();
    attempt = null;
    leaderId = commit.getLeaderId();
    appendsMax = appends.size() == appendsMax ? 2 * appendsMax : Integer.MAX_VALUE;
    retry.reset();
    long offset = commit.getBaseOffset();
    for (Append append : appends) {
      var end = new Position(offset + append.records.size(), commit.getLeaderEpoch(), topicId);
      var committed = new Values.Commit(place.topic(), place.partition(), offset, end);
      if (owner != null) {
        owner.onCommitted(append, committed);
      } else {
        append.succeed(committed);
      }
      offset = end.offset();
    }
    long sequence = requireNonNull(stamp).getBaseSequence() + offset - commit.getBaseOffset();
    stamp = stamp.toBuilder().setBaseSequence(sequence).build();
    if (appends.size() + queue.size() > 1) {
      cluster.loop.executeAfterBurst(this::resume);
    } else {
      resume();
    }
  }

  private void onFailure(Failure failure) {
    if (closed != null) {
      return;
    }
    attempt = null;
    leaderId = 0;
    inDoubt = isInDoubtAfter(failure);
    if (retry.schedule(failure, this::resume)) {
      if (!inDoubt) {
        requeue();
      }
      return;
    }
    retry.reset();
    boolean unknownToLog =
        failure.is("PRODUCER_FENCED")
            || failure.is("UNKNOWN_PRODUCER")
            || failure.is("OUT_OF_ORDER_SEQUENCE");
    boolean invalid = failure.is("INVALID_REQUEST") || failure.is("RECORD_TOO_LARGE");
    if (failure.is("TOPIC_REPLACED")
        || cluster.isClosed()
        || (owner != null && (inDoubt || unknownToLog))) {
      if (owner != null && !cluster.isClosed()) {
        owner.onFatal(failure);
      }
      close(failure);
    } else if (inDoubt) {
      failBatch(failure.with(Failure.Effect.UNKNOWN));
      stamp = unknownToLog ? null : nextEpoch();
    } else if (unknownToLog) {
      requeue();
      stamp = null;
      pause.set(NEW_ID_PAUSE_MS, this::resume);
      return;
    } else if (invalid && batch.size() > 1) {
      // One append may have caused this, and the others must not fail with it.
      appendsMax = batch.size() / 2;
      requeue();
    } else if (batch.isEmpty()) {
      failQueue(failure);
    } else {
      failBatch(failure.with(Failure.Effect.REFUSED));
    }
    resume();
  }

  /** The answer to one attempt can also tell about the earlier ones. */
  private boolean isInDoubtAfter(Failure failure) {
    if (batch.isEmpty() || failure.effect() != Failure.Effect.REFUSED) {
      return inDoubt || (!batch.isEmpty() && failure.effect() == Failure.Effect.UNKNOWN);
    }
    if (failure.is("OUT_OF_ORDER_SEQUENCE")
        && failure.number("expected_sequence") > requireNonNull(stamp).getBaseSequence()) {
      // The log holds records with these numbers, in a batch that it no longer remembers.
      return true;
    }
    Condition condition = batch.get(0).condition;
    return inDoubt && !(condition != null && condition.isBrokenForGood(failure));
  }

  /** Returns null if the producer needs a new id. */
  private @Nullable ProducerStamp nextEpoch() {
    int epoch = requireNonNull(stamp).getProducerEpoch();
    return epoch == Integer.MAX_VALUE
        ? null
        : stamp.toBuilder().setProducerEpoch(epoch + 1).setBaseSequence(0).build();
  }

  private void cancelAttempt() {
    if (attempt != null) {
      attempt.cancel();
      attempt = null;
    }
  }

  private List<Append> takeBatch() {
    List<Append> taken = batch;
    batch = List.of();
    inDoubt = false;
    return taken;
  }

  /** Dissolves a batch that is certainly not in the log. */
  private void requeue() {
    List<Append> appends = takeBatch();
    for (int i = appends.size() - 1; i >= 0; i--) {
      if (!appends.get(i).outcome.isDecided()) {
        queue.addFirst(appends.get(i));
      }
    }
  }

  private void failBatch(Failure failure) {
    takeBatch().forEach(append -> append.fail(failure));
  }

  private void failQueue(Failure failure) {
    while (!queue.isEmpty()) {
      queue.remove().fail(failure.with(Failure.Effect.REFUSED));
    }
  }
}
