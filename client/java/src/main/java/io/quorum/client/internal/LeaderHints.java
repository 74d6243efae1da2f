package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.quorum.v1.TopicDescription;
import io.quorum.v1.TxnRequest;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;

/**
 * The leaders of keys; see docs/internals/clients.md, "Calling a key's leader". Any node forwards a
 * call, so a hint may be wrong or missing.
 */
final class LeaderHints {
  // Both lie between two descriptions of a topic, so that rare calls cause no others.
  private static final int CALLS_PER_DESCRIPTION = 100;
  private static final long DESCRIPTION_INTERVAL_MS = 1000;
  // The wait after a failed description, and the time for which a node loses its hints.
  private static final long PAUSE_MS = 10_000;

  /** The key of a call. A partition that the call names wins over the key's hash. */
  record Key(String topic, OptionalInt partition, ByteString bytes) {
    static Key firstOf(TxnRequest txn) {
      var partition = txn.hasPartition() ? OptionalInt.of(txn.getPartition()) : OptionalInt.empty();
      ByteString first =
          txn.getPutsCount() > 0 ? txn.getPuts(0).getBinaryKey() : txn.getDeletes(0).getBinaryKey();
      return new Key(txn.getTopic(), partition, first);
    }
  }

  private final Cluster cluster;
  private final Map<String, Topic> topics = new HashMap<>();
  private final Map<Integer, Long> doubtedUntil = new HashMap<>();

  LeaderHints(Cluster cluster) {
    this.cluster = cluster;
  }

  /** Counts a call, and returns the node to which it should go, or 0. */
  int leaderOf(Key key) {
    Topic topic = topics.computeIfAbsent(key.topic(), Topic::new);
    topic.countCall();
    int leaderId = topic.leaderOf(key);
    return Time.now() < doubtedUntil.getOrDefault(leaderId, 0L) ? 0 : leaderId;
  }

  /** The node may be silent or cut off, and so must not get more than its share of the calls. */
  void doubt(int nodeId) {
    doubtedUntil.put(nodeId, Time.now() + PAUSE_MS);
  }

  private final class Topic {
    private final String name;
    // Empty unless the last description has succeeded.
    private final Map<Integer, Integer> leaders = new HashMap<>();
    private TopicDescription placement = TopicDescription.getDefaultInstance();
    private int callsLeft = CALLS_PER_DESCRIPTION;
    private long describeAt;

    Topic(String name) {
      this.name = name;
    }

    void countCall() {
      callsLeft = Math.max(0, callsLeft - 1);
      if (callsLeft == 0 && Time.now() >= describeAt) {
        callsLeft = CALLS_PER_DESCRIPTION;
        describeAt = Time.NEVER;
        Requests.describeTopic(cluster, name)
            .once()
            .start(
                Retry.ATTEMPT_MS,
                answer -> learn(answer.getTopic(), DESCRIPTION_INTERVAL_MS),
                failure -> learn(TopicDescription.getDefaultInstance(), PAUSE_MS));
      }
    }

    int leaderOf(Key key) {
      int partitions = placement.getPartitionCount();
      if (partitions <= 0) {
        return 0;
      }
      int partition =
          key.partition()
              .orElseGet(() -> Partitioner.partitionIn(placement, key.bytes(), partitions));
      return leaders.getOrDefault(partition, 0);
    }

    private void learn(TopicDescription topic, long validMs) {
      describeAt = Time.now() + validMs;
      placement = topic.toBuilder().clearPartitions().build();
      leaders.clear();
      topic.getPartitionsList().forEach(one -> leaders.put(one.getPartition(), one.getLeaderId()));
    }
  }
}
