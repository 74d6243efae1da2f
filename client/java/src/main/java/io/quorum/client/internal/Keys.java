package io.quorum.client.internal;

import com.google.protobuf.ByteString;
import io.quorum.client.GetOptions;
import io.quorum.client.Position;
import io.quorum.v1.GetRequest;
import io.quorum.v1.GetResponse;
import io.quorum.v1.TextRecord;
import io.quorum.v1.TopicDescription;
import java.util.Optional;

/** Reads one key on a user's thread; see docs/internals/clients.md, "Get and compare-and-set". */
final class Keys {
  private Keys() {}

  static Values.Key get(
      Cluster cluster, String topic, ByteString key, GetOptions options, long timeoutMs) {
    long deadline = Time.now() + timeoutMs;
    var request =
        GetRequest.newBuilder().setTopic(topic).setBinaryKey(key).setStaleOk(options.staleOk());
    int hashedOver = 0;
    if (options.partition().isPresent()) {
      request.setPartition(options.partition().getAsInt());
    } else {
      TopicDescription described =
          Requests.describeTopic(cluster, topic).await(timeoutMs).getTopic();
      hashedOver = described.getPartitionCount();
      request.setPartition(Partitioner.partitionIn(described, key, hashedOver));
      // The number of partitions is valid only for this id.
      request.setTopicId(described.getTopicId());
    }
    GetResponse answer =
        Requests.get(cluster, request.build()).await(Math.max(1, deadline - Time.now()));
    var position =
        new Position(answer.getNextOffset(), answer.getLeaderEpoch(), answer.getTopicId());
    Optional<ByteString> value =
        answer.hasRecord() ? Optional.of(valueOf(answer.getRecord())) : Optional.empty();
    return new Values.Key(topic, request.getPartition(), key, value, position, hashedOver);
  }

  private static ByteString valueOf(TextRecord record) {
    return record.hasBinaryValue() ? record.getBinaryValue() : record.getValueBytes();
  }
}
