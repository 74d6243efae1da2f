package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.quorum.client.Committed;
import io.quorum.client.KV;
import io.quorum.client.NewRecord;
import io.quorum.client.QuorumException;
import io.quorum.client.Shard;
import io.quorum.client.Token;
import io.quorum.client.Txn;
import io.quorum.client.Writer;
import io.quorum.v1.Holding;
import io.quorum.v1.LeadResponse;
import io.quorum.v1.ProducerStamp;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** The {@link Shard}: one grant. Any thread may call its public methods. */
final class OwnedShard implements Shard, Sequencer.Owner {
  private static final long BUFFER_BYTES = 4 << 20;

  interface Listener {
    void onEnded(OwnedShard shard);

    /** The failure of a write is about to end the shard, although nobody has fenced it. */
    void onWriteFailed(OwnedShard shard, QuorumException error);
  }

  final LeadResponse.Grant.Partition grant;
  final AppendBuffer buffer;

  /** Delays the start of the function, and later detects its hang. */
  final EventLoop.Timer timer;

  boolean started;

  private final Cluster cluster;
  private final TopicPartition place;
  private final BooleanSupplier leaseHolds;
  private final Listener listener;
  private final @Nullable TableReader table;
  private final Sequencer sequencer;
  private final PartitionWriter writer;
  private final ShardTxns txns;
  private final CountDownLatch end = new CountDownLatch(1);
  // The committed appends that the table does not show yet, in order.
  private final Deque<Append> unshown = new ArrayDeque<>();
  private final EventLoop.Timer tableWatchdog;
  private volatile boolean lost;
  private volatile boolean returned;

  OwnedShard(
      ClientCore client,
      TopicPartition place,
      long topicId,
      LeadResponse.Grant.Partition grant,
      @Nullable TableFeed feed,
      boolean stopAtFailure,
      BooleanSupplier leaseHolds,
      Listener listener) {
    this.place = place;
    buffer = new AppendBuffer(place.topic(), BUFFER_BYTES, client.loop::callbackExits);
    this.grant = grant;
    this.leaseHolds = leaseHolds;
    this.listener = listener;
    cluster = client.cluster;
    timer = client.loop.newTimer();
    tableWatchdog = client.loop.newTimer();
    table =
        feed == null
            ? null
            : new TableReader(client, feed) {
              @Override
              boolean isOver() {
                return OwnedShard.this.ended();
              }
            };
    var stamp =
        ProducerStamp.newBuilder()
            .setProducerId(grant.getProducerId())
            .setProducerEpoch(grant.getProducerEpoch())
            .setBaseSequence(0);
    sequencer = new Sequencer(client, place, topicId, this, stamp.build(), stopAtFailure);
    writer = new PartitionWriter(client, sequencer, buffer, null, Time.NEVER);
    txns = new ShardTxns(client, this, place, topicId, feed, stopAtFailure);
  }

  Holding holding() {
    return Holding.newBuilder()
        .setPartition(grant.getPartition())
        .setToken(grant.getToken())
        .setLeaderEpoch(grant.getLeaderEpoch())
        .build();
  }

  /** Whether the table has all records of earlier owners. */
  boolean isLoaded() {
    boolean loaded = tableHas(grant.getDataEnd());
    if (!loaded) {
      watchTable();
    }
    return loaded;
  }

  /** Asks the function to return. Its appends go on, so that it can write a last record. */
  void revoke() {
    if (!ended()) {
      end.countDown();
      if (table != null) {
        table.feed.rows.wake();
      }
      listener.onEnded(this);
    }
  }

  /** Also decides the appends that wait, and refuses all later ones. */
  @Override
  public void lose() {
    if (lost) {
      return;
    }
    lost = true;
    revoke();
    tableWatchdog.cancel();
    buffer.close(fenced());
    sequencer.close(fenced());
    // After PRODUCER_FENCED, a write of keys would try again with another stamp.
    txns.calls.close(Failure.local(Status.Code.CANCELLED, "", fenced().message()));
    if (table != null) {
      table.end(fenced());
    }
    onTableUpdate();
  }

  /** Loses the shard because of a Txn, and tells the member its failure, if there is one. */
  void loseAfter(@Nullable QuorumException error) {
    if (error != null && !ended() && !cluster.isClosed()) {
      listener.onWriteFailed(this, error);
    }
    lose();
  }

  /** Any thread may ask. */
  boolean isLost() {
    return lost && ended();
  }

  /** Adds the partitions that hold this shard up, each with its cause. */
  void addObstacles(Map<String, String> found) {
    Failure own = sequencer.obstacle();
    if (own == null) {
      own = txns.calls.obstacle();
    }
    if (own == null && table != null && !lost) {
      own = table.feed.subscription.obstacle();
    }
    if (own != null) {
      found.put(place.toString(), own.toString());
    }
  }

  /** Waits for the sends of a function that has returned, in its thread. */
  void flushToLog() {
    returned = true;
    buffer.flushToLog();
  }

  /** Whether the function has returned. Any thread may ask. */
  boolean hasReturned() {
    return returned;
  }

  void limitAppends(long timeoutMs) {
    sequencer.limit(buffer.open(), timeoutMs);
    txns.calls.limit(timeoutMs);
  }

  @Override
  public void onFatal(Failure failure) {
    if (!ended() && !failure.is("PRODUCER_FENCED")) {
      listener.onWriteFailed(this, failure.toException());
    }
  }

  @Override
  public Failure fenced() {
    return Failure.local(
        Status.Code.FAILED_PRECONDITION, "PRODUCER_FENCED", "this member no longer owns " + place);
  }

  @Override
  public void onCommitted(Append append, Committed committed) {
    append.committed = committed;
    unshown.add(append);
    onTableUpdate();
  }

  /** Completes the appends that the table shows. A lost shard cannot decide twice any more. */
  void onTableUpdate() {
    while (!unshown.isEmpty()) {
      Committed committed = requireNonNull(unshown.element().committed);
      if (!lost && !tableHas(committed.end().offset())) {
        watchTable();
        return;
      }
      unshown.remove().succeed(committed);
    }
    if (started) {
      tableWatchdog.cancel();
    }
  }

  private boolean tableHas(long offset) {
    return table == null || table.feed.has(offset);
  }

  private void watchTable() {
    if (table != null && !lost && !tableWatchdog.isSet()) {
      TableFeed feed = table.feed;
      tableWatchdog.set(
          Call.LATE_MS,
          () -> {
            if (!unshown.isEmpty() || !(started || feed.has(grant.getDataEnd()))) {
              feed.subscription.suspect();
              watchTable();
            }
          });
    }
  }

  @Override
  public int partition() {
    return place.partition();
  }

  @Override
  public Token token() {
    return new Token(grant.getLeaderEpoch(), grant.getToken());
  }

  @Override
  public TableReader table() {
    if (table == null) {
      throw new IllegalStateException("the shard has no table, because the member has noTable");
    }
    return table;
  }

  @Override
  public boolean held() {
    // In this order, because a shard ends before a lapsed lease is renewed.
    return leaseHolds.getAsBoolean() && !ended();
  }

  @Override
  public boolean ended() {
    return end.getCount() == 0;
  }

  @Override
  public void awaitEnd() throws InterruptedException {
    end.await();
  }

  @Override
  public boolean awaitEnd(Duration timeout) throws InterruptedException {
    return end.await(Checks.waitNanos(timeout), TimeUnit.NANOSECONDS);
  }

  @Override
  public Committed append(List<NewRecord> records) {
    return writer.append(records);
  }

  @Override
  public Committed appendIf(long expectedOffset, List<NewRecord> records) {
    return writer.appendIf(expectedOffset, records);
  }

  @Override
  public List<KV.Entry> txn(Txn txn) {
    return txns.txn(txn);
  }

  @Override
  public Committed compareAndSet(
      ByteString key, Optional<ByteString> old, ByteString value, NewRecord... also) {
    return txns.compareAndWrite(old, NewRecord.of(key, value), also);
  }

  @Override
  public Committed compareAndDelete(ByteString key, Optional<ByteString> old, NewRecord... also) {
    return txns.compareAndWrite(old, NewRecord.tombstone(key), also);
  }

  @Override
  public CompletableFuture<Committed> send(List<NewRecord> records) {
    return writer.send(records);
  }

  @Override
  public void flush() {
    cluster.loop.checkNotInCallback();
    buffer.flush();
  }

  @Override
  public Writer withTimeout(Duration timeout) {
    return writer.withTimeout(timeout);
  }

  @Override
  public String toString() {
    return "shard " + place + " with " + token();
  }
}
