package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import io.grpc.Status;
import io.quorum.client.Committed;
import io.quorum.client.Position;
import io.quorum.v1.AppendBatchRequest;
import io.quorum.v1.AppendBatchResponse;
import io.quorum.v1.InitProducerResponse;
import io.quorum.v1.ProducerStamp;
import java.util.List;
import java.util.function.Consumer;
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
 * <p>Only the oldest batch is judged, as if it were alone. Further batches may follow it, with one
 * attempt each; see {@link Window}. That attempt counts as the first when its batch becomes the
 * oldest. If the oldest batch is dissolved or given up, the next epoch fences its followers too. So
 * a shard sends nothing ahead.
 */
final class Sequencer {
  private static final long INIT_TIMEOUT_MS = 30_000;
  private static final long NEW_ID_PAUSE_MS = 50;

  /** The shard to which a grant has bound the producer. */
  interface Owner {
    /** Must decide the append once the table shows it, or the shard is lost. */
    void onCommitted(Append append, Committed committed);

    /** Runs before any caller sees the failure that has ended the producer. */
    void lose();

    /** Precedes {@link #lose} if the failure of an append ends the producer. */
    void onFatal(Failure failure);

    Failure fenced();
  }

  final TopicPartition place;
  private final boolean stopsAtFailure;
  private final Cluster cluster;
  private final long topicId;
  private final @Nullable Owner owner;
  private final Retry retry;
  private final EventLoop.Timer pause;
  private final AppendQueue queue;
  private final Window window;
  private final Pace pace = new Pace();
  private final EventLoop.Timer aheadTimer;
  // The oldest batch, whose numbers are in the stamp.
  private List<Append> batch = List.of();
  private long batchBytes;
  private boolean inDoubt;
  private AppendPipeline.@Nullable Attempt attempt;
  // When the first attempt has left; NEVER once it has failed.
  private long firstSentAt;
  // The follower whose attempt has become that of the oldest batch.
  private Window.@Nullable Follower promoted;
  // The connection that further batches may take. After a failure, there is none until all stamped
  // batches are decided.
  private @Nullable Connection aheadVia;
  // The oldest batch is unknown, and `resume` waits for the answer to a follower.
  private boolean settling;
  private @Nullable ProducerStamp stamp;
  // True from the start of one step until `resume`.
  private boolean busy;
  // Set only by a commit. Without it a batch goes alone, because it may hold up its request.
  private int leaderId;
  // Limits the next batch during the search for the append that a node has rejected.
  private int appendsMax = Integer.MAX_VALUE;
  private long timeoutMsMax = Time.NEVER;
  private @Nullable Expiry newestExpiry;
  private @Nullable Failure closed;

  /** Any thread may make the object. A shard passes its owner and stamp. */
  Sequencer(
      ClientCore client,
      TopicPartition place,
      long topicId,
      @Nullable Owner owner,
      @Nullable ProducerStamp stamp,
      boolean stopsAtFailure) {
    this.stopsAtFailure = stopsAtFailure;
    cluster = client.cluster;
    queue = new AppendQueue(client.batchBytes);
    window = new Window(queue);
    aheadTimer = cluster.loop.newTimer();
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

  /**
   * Whether no later append may commit after this one has failed. A shard's function has not seen
   * the failure of a send, and its later appends may depend on that send. Any thread may ask.
   */
  boolean stopsAtFailureOf(boolean awaited) {
    return stopsAtFailure || (owner != null && !awaited);
  }

  void add(Append append) {
    if (closed != null) {
      append.fail(closed);
      return;
    }
    if (stopsAtFailureOf(append.awaited)) {
      append.beforeFailure = this::stopAt;
    }
    setTimer(append);
    queue.add(append);
    if (!busy) {
      // The appends that already wait in the loop join this batch.
      busy = true;
      cluster.loop.execute(this::resume);
    } else if (!aheadTimer.isSet()) {
      planAhead();
    }
  }

  /** Gives the open appends, and all later ones, at most this time. A repeat extends nothing. */
  void limit(List<Append> open, long timeoutMs) {
    if (timeoutMs < timeoutMsMax) {
      timeoutMsMax = timeoutMs;
      open.stream().filter(append -> !append.outcome.isDecided()).forEach(this::setTimer);
    }
  }

  private void setTimer(Append append) {
    long deadline = append.deadline;
    if (timeoutMsMax < Time.NEVER) {
      deadline = Math.min(deadline, Time.now() + timeoutMsMax);
    }
    if (deadline >= Time.NEVER) {
      return;
    }
    if (newestExpiry == null || !newestExpiry.accepts(deadline)) {
      newestExpiry = new Expiry(cluster.loop, deadline, late -> abandon(late, retry.timeout()));
    }
    append.setExpiry(newestExpiry);
  }

  /** Decides an append at once, because its time is over or its thread was interrupted. */
  void abandon(Append append, Failure cause) {
    if (append.outcome.isDecided()) {
      return;
    }
    if (!append.queued) {
      window.withdrawUnsent();
    }
    boolean absent = !inDoubt && (attempt == null || !attempt.isSent());
    if (!append.queued && absent && !batch.isEmpty()) {
      if (attempt != null) {
        cancelAttempt();
        cluster.loop.execute(this::resume);
      }
      requeue();
    }
    if (queue.remove(append)) {
      append.fail(cause.with(Failure.Effect.REFUSED));
    } else if (owner != null) {
      close(cause);
    } else {
      append.fail(cause.with(Failure.Effect.UNKNOWN));
    }
  }

  /** Returns the failure that the oldest append is retrying, if any. */
  @Nullable Failure obstacle() {
    return closed == null && busy ? retry.obstacle() : null;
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
    aheadTimer.cancel();
    if (unknown || batch.isEmpty()) {
      giveUpBatch(cause);
      var _ = window.settle(this::succeed, cause);
    } else {
      refuseBatch(cause);
    }
    queue.refuseAll(closed);
  }

  /** Lets no append pass one that has failed. */
  private void stopAt(Failure failure) {
    if (owner == null) {
      String text = "the writer of " + place + " has stopped at an earlier failure: " + failure;
      queue.stop(Failure.local(Status.Code.FAILED_PRECONDITION, "", text));
    } else if (closed == null && !cluster.isClosed()) {
      owner.onFatal(failure);
      close(failure);
    }
  }

  private void resume() {
    if (inDoubt && batch.stream().allMatch(append -> append.outcome.isDecided())) {
      var _ = takeBatch();
      stamp = nextEpoch();
    } else if (!inDoubt && batch.stream().anyMatch(append -> Time.now() > append.lastSendAt)) {
      requeue();
    }
    settling = batch.isEmpty() && !window.settle(this::succeed, null);
    if (settling) {
      return;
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
      queue.refuseAll(failure);
      resume();
    }
  }

  private void send(Connection connection) {
    if (batch.isEmpty() && stamp != null) {
      batch = queue.take(appendsMax, retry::timeout);
      batchBytes = Append.bytesOf(batch);
      firstSentAt = Time.now();
      boolean plain = !batch.isEmpty() && batch.get(0).condition == null;
      boolean mayLead = owner == null && leaderId != 0 && appendsMax == Integer.MAX_VALUE;
      aheadVia = plain && mayLead ? connection : null;
    }
    if (batch.isEmpty()) {
      resume();
      return;
    }
    long limitMs = retry.attemptMs(connection.nodeId != leaderId);
    attempt = newAttempt(batch, requireNonNull(stamp), limitMs, this::onCommit, this::onFailure);
    pace.onSent(Time.now());
    if (leaderId == 0) {
      connection.appends().sendAlone(attempt);
    } else {
      connection.appends().sendShared(attempt);
    }
    planAhead();
  }

  private AppendPipeline.Attempt newAttempt(
      List<Append> appends,
      ProducerStamp numbers,
      long limitMs,
      Consumer<AppendBatchResponse.Committed> onCommit,
      Consumer<Failure> onFailure) {
    var entry = AppendBatchRequest.Partition.newBuilder().setPartition(place.partition());
    entry.setProducer(numbers);
    long deadline = Time.now() + limitMs;
    for (Append append : appends) {
      for (int i = 0; i < append.count; i++) {
        entry.addRecords(append.records.get(i));
      }
      if (!append.outcome.isDecided()) {
        deadline = Math.min(deadline, append.deadline);
      }
    }
    Condition condition = appends.get(0).condition;
    if (condition != null) {
      condition.addTo(entry);
    }
    return new AppendPipeline.Attempt(place, topicId, entry.build(), deadline, onCommit, onFailure);
  }

  // Batches that go ahead.

  private long aheadDelayMs() {
    if (aheadVia == null || window.isFull() || !queue.nextMayFollow()) {
      return Time.NEVER;
    }
    long bytes = batchBytes + window.bytes() + queue.nextBytes();
    return pace.delayMs(bytes, queue.hasFullBatch(), Time.now());
  }

  /** Even without a delay, the appends that already wait in the loop join the batch. */
  private void planAhead() {
    aheadTimer.set(aheadDelayMs(), this::sendAhead);
  }

  private void sendAhead() {
    Connection connection = aheadVia;
    if (connection == null || !cluster.stillRoutes(leaderId, connection)) {
      // Batches on two connections would overtake each other.
      aheadVia = null;
      return;
    }
    List<Append> appends = aheadDelayMs() == 0 ? queue.take(appendsMax, retry::timeout) : List.of();
    if (!appends.isEmpty() && appends.get(0).condition != null) {
      // The appends before it have just expired.
      queue.putBack(appends);
    } else if (!appends.isEmpty()) {
      follow(connection, appends);
    }
    planAhead();
  }

  private void follow(Connection connection, List<Append> appends) {
    long sequence =
        requireNonNull(stamp).getBaseSequence() + Append.recordsOf(batch) + window.records();
    var follower = new Window.Follower(appends, sequence);
    follower.attempt =
        newAttempt(
            appends,
            stamp.toBuilder().setBaseSequence(sequence).build(),
            retry.attemptMs(connection.nodeId != leaderId),
            commit -> {
              follower.commit = commit;
              onAnswered(follower);
            },
            failure -> {
              follower.failure = failure;
              stopGoingAhead();
              onAnswered(follower);
            });
    window.add(follower);
    pace.onSent(follower.sentAt);
    connection.appends().sendShared(follower.attempt);
  }

  private void stopGoingAhead() {
    aheadVia = null;
    pace.onFailure();
  }

  private void onAnswered(Window.Follower follower) {
    follower.answeredAt = Time.now();
    if (follower.equals(promoted)) {
      judge(follower);
    } else if (settling) {
      resume();
    }
  }

  private void promote(Window.Follower follower) {
    batch = follower.appends;
    batchBytes = follower.bytes;
    firstSentAt = follower.sentAt;
    attempt = follower.attempt;
    promoted = follower;
    judge(follower);
  }

  /** A failure decides nothing, because it may be due to the batches before this one. */
  private void judge(Window.Follower follower) {
    if (follower.commit != null) {
      onCommit(follower.commit, follower.answeredAt);
    } else if (follower.failure != null) {
      noteFailure(follower.failure);
      resume();
    } else {
      planAhead();
    }
  }

  // The outcomes of the oldest batch.

  private void onCommit(AppendBatchResponse.Committed commit) {
    onCommit(commit, Time.now());
  }

  private void onCommit(AppendBatchResponse.Committed commit, long answeredAt) {
    Connection via = aheadVia;
    List<Append> appends = takeBatch();
    attempt = null;
    promoted = null;
    leaderId = commit.getLeaderId();
    appendsMax = appends.size() == appendsMax ? 2 * appendsMax : Integer.MAX_VALUE;
    retry.reset();
    if (firstSentAt != Time.NEVER) {
      pace.onCommit(leaderId, batchBytes, firstSentAt, answeredAt);
    }
    succeed(appends, commit);
    long sequence = requireNonNull(stamp).getBaseSequence() + Append.recordsOf(appends);
    stamp = stamp.toBuilder().setBaseSequence(sequence).build();
    Window.Follower next = window.promote();
    if (next != null) {
      aheadVia = via;
      promote(next);
    } else if (appends.size() + queue.size() > 1) {
      cluster.loop.executeAfterBurst(this::resume);
    } else {
      resume();
    }
  }

  private void succeed(List<Append> appends, AppendBatchResponse.Committed commit) {
    long offset = commit.getBaseOffset();
    for (Append append : appends) {
      var end = new Position(offset + append.count, commit.getLeaderEpoch(), topicId);
      var committed = new Values.Commit(place.topic(), place.partition(), offset, end);
      if (owner != null) {
        owner.onCommitted(append, committed);
      } else {
        append.succeed(committed);
      }
      offset = end.offset();
    }
  }

  private void noteFailure(Failure failure) {
    attempt = null;
    promoted = null;
    firstSentAt = Time.NEVER;
    stopGoingAhead();
    inDoubt = isInDoubtAfter(failure);
  }

  private void onFailure(Failure failure) {
    if (closed != null) {
      return;
    }
    leaderId = 0;
    noteFailure(failure);
    if (retry.schedule(failure, this::resume)) {
      // The numbers of followers depend on the size of this batch.
      if (!inDoubt && window.isEmpty()) {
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
      giveUpBatch(failure);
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
      queue.refuseAll(failure);
    } else {
      refuseBatch(failure);
    }
    resume();
  }

  /** The answer to one attempt can also tell about the earlier ones. */
  private boolean isInDoubtAfter(Failure failure) {
    if (batch.isEmpty()) {
      return false;
    }
    if (failure.mayHaveStored(requireNonNull(stamp).getBaseSequence()) || window.hasCommit()) {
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
      promoted = null;
    }
  }

  private List<Append> takeBatch() {
    List<Append> taken = batch;
    batch = List.of();
    inDoubt = false;
    aheadVia = null;
    return taken;
  }

  /** Dissolves a batch that is certainly not in the log. */
  private void requeue() {
    withdrawFollowers();
    queue.putBack(takeBatch());
  }

  private void refuseBatch(Failure cause) {
    withdrawFollowers();
    takeBatch().forEach(append -> append.fail(cause.with(Failure.Effect.REFUSED)));
  }

  private void giveUpBatch(Failure cause) {
    takeBatch().forEach(append -> append.fail(cause.with(Failure.Effect.UNKNOWN)));
  }

  /** In this epoch, a new batch could fill the gap, and let a delayed follower commit. */
  private void withdrawFollowers() {
    if (!window.isEmpty()) {
      window.withdrawAll();
      stamp = nextEpoch();
    }
  }
}
