package io.quorum.client.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.grpc.Status;
import io.quorum.client.QuorumException;
import io.quorum.client.RefusedException;
import io.quorum.v1.KeyEntry;
import io.quorum.v1.ProducerStamp;
import io.quorum.v1.TxnRequest;
import io.quorum.v1.TxnResponse;
import java.util.Deque;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/**
 * Stamps the writes of one topic's keys, in the threads of their callers. A <i>slot</i> is a
 * producer id with a counter, and has one write outstanding. The last slot to become free is the
 * first to be used again, so that a partition remembers few producers.
 */
final class KeyWriter {
  private static final int SLOTS_MAX = 64;
  private static final int RESTAMPS_MAX = 3;
  // After one vain wait for a stamp, leases and lock releases do not wait for so long. Otherwise
  // the waits of a loop that renews several keys would add up to their TTL.
  private static final long SHORTAGE_MS = 30_000;
  // An attempt that cannot be repeated must outlast an election. It still has a limit, so that a
  // node that is cut from its peers refuses it in time to try another one.
  private static final long PLAIN_ATTEMPT_MS = 7500;
  private static final Set<String> ID_IS_SHARED =
      Set.of("PRODUCER_FENCED", "OUT_OF_ORDER_SEQUENCE", "UNKNOWN_PRODUCER");

  /** The topic with one id, and a recent write in each of its partitions. */
  private record Topic(long id, int partitions, Map<Integer, KeyEntry> written) {
    Topic(long id, int partitions) {
      this(id, Math.max(partitions, 1), new ConcurrentHashMap<>());
    }

    KeyEntry lastWrite(TxnRequest txn) {
      var key = LeaderHints.Key.firstOf(txn);
      // With key.partitioner=prefix this may be another partition, so nodes ignore its offset.
      int partition =
          key.partition().orElseGet(() -> Partitioner.partitionOf(key.bytes(), partitions));
      return written.getOrDefault(partition, KeyEntry.getDefaultInstance());
    }
  }

  private final Cluster cluster;
  private final Semaphore slots = new Semaphore(SLOTS_MAX, true);
  // The next stamp of each free slot.
  private final Deque<ProducerStamp> free;
  // Set for the writer of a shard.
  private final @Nullable CallGroup group;
  private volatile @Nullable Topic known;
  private volatile long shortageEnd;

  KeyWriter(Cluster cluster) {
    this(cluster, new ConcurrentLinkedDeque<>(), null);
  }

  private KeyWriter(Cluster cluster, Deque<ProducerStamp> free, @Nullable CallGroup group) {
    this.cluster = cluster;
    this.free = free;
    this.group = group;
  }

  /**
   * Returns a writer that shares the producer ids, but counts its own slots. A shard's writes have
   * no timeout, so one partition without a leader would otherwise hold up the whole topic.
   */
  KeyWriter forShard(long topicId, CallGroup calls) {
    var writer = new KeyWriter(cluster, free, calls);
    writer.known = new Topic(topicId, 1);
    return writer;
  }

  /** With {@code gathers}, the attempts may share a Batch with those of other calls. */
  TxnResponse write(TxnRequest txn, long timeoutMs, boolean gathers) {
    long deadline = Time.now() + timeoutMs;
    Checks.requestSize("the write", Integer.toUnsignedLong(txn.getSerializedSize()));
    var key = LeaderHints.Key.firstOf(txn);
    TxnResponse answer =
        writeStamped(txn, key, deadline, leaseTtlMs(txn), Retry.ATTEMPT_MS, gathers);
    if (answer != null) {
      return answer;
    }
    var plain = new KeyWrite.Plain(cluster, txn, PLAIN_ATTEMPT_MS);
    var _ = plain.gatheredAs(gathers ? BatchMethod.TXN : null);
    // A Txn takes no hint, because a follower can repeat it if the leader dies.
    return await(plain, null, deadline);
  }

  private <R> R await(KeyWrite<?, R> write, LeaderHints.@Nullable Key key, long deadline) {
    var _ = write.within(group).toLeaderOf(key);
    return write.awaitUntil(deadline);
  }

  /**
   * Returns null if nothing was written, and the write must go without a stamp.
   *
   * @param key null for a write that takes no hint of the leader
   */
  @Nullable TxnResponse writeStamped(
      TxnRequest txn,
      LeaderHints.@Nullable Key key,
      long deadline,
      long leaseTtlMs,
      long attemptMsMax,
      boolean gathers) {
    long now = Time.now();
    // Neither the lease nor the call may run out during the wait for a stamp.
    long leaseWaitMs = now < shortageEnd ? 0 : Math.min(leaseTtlMs / 6, (deadline - now) / 2);
    long stampBy = leaseTtlMs > 0 ? now + leaseWaitMs : deadline;
    TxnResponse answer = null;
    if (awaitSlot(stampBy)) {
      try {
        answer = commit(txn, key, deadline, stampBy, attemptMsMax, gathers);
      } finally {
        slots.release();
      }
    } else if (leaseTtlMs <= 0) {
      String text = "timed out behind " + SLOTS_MAX + " other writes to the topic";
      throw Failure.local(Status.Code.DEADLINE_EXCEEDED, "", text).toRefusal();
    }
    if (answer == null && leaseWaitMs > 0 && Time.now() >= stampBy) {
      shortageEnd = Time.now() + SHORTAGE_MS;
    }
    return answer;
  }

  /** Returns the shortest TTL if the write has nothing but puts with one, and otherwise 0. */
  private static long leaseTtlMs(TxnRequest txn) {
    long ttlSeconds =
        txn.getPutsList().stream().mapToLong(put -> put.getTtl().getSeconds()).min().orElse(0);
    return txn.getConditionsCount() + txn.getDeletesCount() == 0 ? SECONDS.toMillis(ttlSeconds) : 0;
  }

  private boolean awaitSlot(long deadline) {
    try {
      return slots.tryAcquire(deadline - Time.now(), MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Failure.interrupted().toRefusal();
    }
  }

  private @Nullable TxnResponse commit(
      TxnRequest txn,
      LeaderHints.@Nullable Key key,
      long deadline,
      long stampBy,
      long attemptMsMax,
      boolean gathers) {
    for (int restamps = 0; ; restamps++) {
      long idWaitMs = group != null ? Retry.ATTEMPT_MS : (deadline - Time.now()) / 2;
      long idsBy = Math.min(stampBy, Time.now() + idWaitMs);
      Topic topic;
      ProducerStamp stamp;
      try {
        topic = topicOf(txn, idsBy);
        stamp = takeStamp(idsBy);
      } catch (RefusedException e) {
        // Ids come from the controller, but a partition takes writes without it.
        return null;
      }
      TxnRequest pinned = txn.toBuilder().setTopicId(topic.id()).build();
      boolean shared = false;
      long attemptMs = Math.min(Retry.firstAttemptMs(deadline - Time.now()), attemptMsMax);
      var write = new KeyWrite.Stamped(cluster, pinned, attemptMs, stamp, topic.lastWrite(txn));
      var _ = write.gatheredAs(gathers ? BatchMethod.COMMIT : null);
      try {
        // A tenant's Commit that a failed leader leaves in doubt would rule out the plain Txn.
        var hinted = topic.written().isEmpty() ? null : key;
        TxnResponse answer = await(write, hinted, deadline).getTxn();
        if (answer.getEntriesCount() > 0) {
          topic.written().put(answer.getEntries(0).getPartition(), answer.getEntries(0));
        }
        return answer;
      } catch (QuorumException e) {
        if (e instanceof RefusedException && e.code() == Status.Code.UNIMPLEMENTED) {
          return null;
        }
        shared = ID_IS_SHARED.contains(e.reason());
        if (shared) {
          // The other writer has seen these ids too.
          free.clear();
        }
        // Like a read, a write means the topic that has the name now.
        boolean replaced = e.reason().equals("TOPIC_REPLACED") && !txn.hasTopicId();
        if (replaced) {
          known = null;
        }
        if (!(e instanceof RefusedException && (shared || replaced)) || restamps == RESTAMPS_MAX) {
          throw e;
        }
      } finally {
        if (!shared && !write.stampWasUsed && stamp.getProducerEpoch() < Integer.MAX_VALUE - 1) {
          free.push(stamp.toBuilder().setProducerEpoch(stamp.getProducerEpoch() + 1).build());
        }
      }
    }
  }

  private Topic topicOf(TxnRequest txn, long deadline) {
    Topic topic = known;
    if (txn.hasTopicId() && (topic == null || topic.id() != txn.getTopicId())) {
      // A lock names its own topic id, for which no write is known.
      return new Topic(txn.getTopicId(), 1);
    } else if (topic == null) {
      var answer = Requests.describeTopic(cluster, txn.getTopic()).await(msToAsk(deadline));
      topic = new Topic(answer.getTopic().getTopicId(), answer.getTopic().getPartitionCount());
      known = topic;
    }
    return topic;
  }

  /** Throws if no time is left, so that nobody asks for an id without waiting for it. */
  private static long msToAsk(long deadline) {
    long leftMs = deadline - Time.now();
    if (leftMs <= 0) {
      throw Failure.timedOut().toRefusal();
    }
    return leftMs;
  }

  private ProducerStamp takeStamp(long deadline) {
    ProducerStamp next = free.poll();
    if (next != null) {
      return next;
    }
    var answer = Requests.initProducer(cluster).within(group).await(msToAsk(deadline));
    return ProducerStamp.newBuilder()
        .setProducerId(answer.getProducerId())
        .setProducerEpoch(answer.getProducerEpoch())
        .setBaseSequence(0)
        .build();
  }
}
