package io.quorum.client.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.google.protobuf.ByteString;
import io.quorum.client.Committed;
import io.quorum.client.ConflictException;
import io.quorum.client.KV;
import io.quorum.client.NewRecord;
import io.quorum.client.Position;
import io.quorum.client.QuorumException;
import io.quorum.client.RefusedException;
import io.quorum.client.Txn;
import io.quorum.client.UnknownOutcomeException;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The fenced Txns of one shard, in the threads of their callers; see docs/internals/clients.md, "A
 * shard's compare-and-set".
 */
final class ShardTxns {
  final CallGroup calls = new CallGroup();
  private final OwnedShard shard;
  private final EventLoop loop;
  private final TopicPartition place;
  private final long topicId;
  private final @Nullable TableFeed feed;
  private final boolean stopsAtFailure;
  private final KeyWriter writer;

  ShardTxns(
      ClientCore client,
      OwnedShard shard,
      TopicPartition place,
      long topicId,
      @Nullable TableFeed feed,
      boolean stopsAtFailure) {
    this.shard = shard;
    this.place = place;
    this.topicId = topicId;
    this.feed = feed;
    this.stopsAtFailure = stopsAtFailure;
    loop = client.loop;
    writer = client.keyWriter(place.topic()).forShard(topicId, calls);
  }

  List<KV.Entry> txn(Txn txn) {
    TxnRequest request = requireNonNull(txn, "txn").toRequest();
    return KeyRow.ofPuts(request, run(request.toBuilder()));
  }

  Committed compareAndWrite(Optional<ByteString> old, NewRecord first, NewRecord[] also) {
    Txn.Builder writes = Txn.builder();
    addWrite(writes, first);
    for (NewRecord record : requireNonNull(also, "also")) {
      addWrite(writes, record);
    }
    // The builder refuses an empty value, which a node accepts only from an owner.
    TxnRequest.Builder request = writes.build().toRequest().toBuilder();
    var condition = request.addConditionsBuilder().setBinaryKey(requireNonNull(first.key()));
    requireNonNull(old, "old")
        .ifPresentOrElse(condition::setIfBinaryValue, () -> condition.setIfAbsent(true));
    return spanOf(run(request));
  }

  private static void addWrite(Txn.Builder writes, NewRecord record) {
    ByteString key = Checks.keyOfAlso(record);
    if (!record.headers().isEmpty() || record.timestamp() != null) {
      throw new IllegalArgumentException(
          "a record of also can have no headers and no timestamp, because it is written by a Txn");
    } else if (record.value() == null) {
      writes.delete(key);
    } else {
      writes.put(key, record.value());
    }
  }

  private Committed spanOf(TxnResponse answer) {
    var offsets = answer.getEntriesList().stream().mapToLong(KeyEntry::getOffset);
    var span = offsets.summaryStatistics();
    var end = new Position(span.getMax() + 1, answer.getEntries(0).getLeaderEpoch(), topicId);
    return new Values.Commit(place.topic(), place.partition(), span.getMin(), end);
  }

  private TxnResponse run(TxnRequest.Builder request) {
    // The fence comes last, so that the user's conditions keep their indexes.
    int fence = request.getConditionsCount();
    request
        .addConditionsBuilder()
        .getIfOwnerBuilder()
        .setProducerId(shard.grant.getProducerId())
        .setProducerEpoch(shard.grant.getProducerEpoch());
    request.setTopic(place.topic()).setTopicId(topicId).setPartition(place.partition());
    // A flush, a handover and the client's close wait for the Txn, as for a blocking append.
    var entry = new AppendBuffer.Entry(0);
    shard.buffer.enter(entry);
    try {
      shard.buffer.awaitOutcomes();
      TxnResponse answer = writer.write(request.setBinary(true).build(), Time.NEVER, false);
      awaitTable(spanOf(answer).end().offset(), false);
      return answer;
    } catch (QuorumException e) {
      throw settle(e, fence);
    } finally {
      shard.buffer.release(entry);
    }
  }

  /** Returns the exception for the caller, once the shard and its table agree with it. */
  private QuorumException settle(QuorumException error, int fence) {
    if (error instanceof UnknownOutcomeException) {
      boolean gaveUp = Thread.currentThread().isInterrupted() || calls.timeoutMsMax() < Time.NEVER;
      end(gaveUp ? null : error);
      return error;
    } else if (error instanceof ConflictException && isFalse(fence, error)) {
      end(null);
    } else if (error instanceof ConflictException) {
      awaitTable(Failure.number(error.metadata(), "log_end"), true);
    } else if ((stopsAtFailure || error.reason().equals("TOPIC_REPLACED")) && !shard.isLost()) {
      end(error);
      return error;
    }
    return shard.isLost() ? shard.fenced().toRefusal() : error;
  }

  private static boolean isFalse(int condition, QuorumException conflict) {
    String first = conflict.metadata().getOrDefault("condition", "");
    String all = conflict.metadata().getOrDefault("false_conditions", first);
    return List.of(all.split(",", -1)).contains(Integer.toString(condition));
  }

  /**
   * Returns once the table has reached the offset, or the shard is lost. The function would
   * otherwise decide again on older rows.
   *
   * @param mayLackRecord whether a control record may precede the offset, which no tail shows
   */
  private void awaitTable(long offset, boolean mayLackRecord) {
    long leftMs = Time.NEVER;
    try {
      while (feed != null && !shard.isLost() && !reaches(feed.rows, offset)) {
        leftMs = Math.min(leftMs, calls.timeoutMsMax()) - Call.LATE_MS;
        if (leftMs <= 0) {
          end(null);
          return;
        }
        loop.execute(feed.subscription::suspect);
        if (mayLackRecord) {
          loop.execute(feed.subscription::reportPosition);
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      end(null);
    } catch (RefusedException tableHasFailed) {
      end(null);
    }
  }

  private boolean reaches(Rows rows, long offset) throws InterruptedException {
    long nanos = MILLISECONDS.toNanos(Call.LATE_MS);
    return rows.await(at -> at.offset() >= offset || shard.isLost(), nanos).offset() >= offset;
  }

  /** Returns once the shard is lost. The member reports the cause, if there is one. */
  private void end(@Nullable QuorumException cause) {
    var ended = new Outcome<Boolean>();
    loop.execute(() -> {
      try {
        shard.loseAfter(cause);
      } finally {
        ended.succeed(true);
      }
    });
    var _ = ended.await(() -> {});
  }
}
