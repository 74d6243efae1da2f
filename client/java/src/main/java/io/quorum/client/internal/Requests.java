package io.quorum.client.internal;

import io.quorum.client.Position;
import io.quorum.v1.AdminServiceGrpc;
import io.quorum.v1.CreateTopicRequest;
import io.quorum.v1.CreateTopicResponse;
import io.quorum.v1.DescribeOwnersRequest;
import io.quorum.v1.DescribeOwnersResponse;
import io.quorum.v1.DescribeTopicRequest;
import io.quorum.v1.DescribeTopicResponse;
import io.quorum.v1.GetRequest;
import io.quorum.v1.GetResponse;
import io.quorum.v1.InitProducerRequest;
import io.quorum.v1.InitProducerResponse;
import io.quorum.v1.LeadServiceGrpc;
import io.quorum.v1.ListOffsetsRequest;
import io.quorum.v1.ListOffsetsResponse;
import io.quorum.v1.LogServiceGrpc;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** The unary calls of the library. Any thread may call this class. */
final class Requests {
  private Requests() {}

  static UnaryCall<?, CreateTopicResponse> createTopic(Cluster cluster, CreateTopicRequest topic) {
    return new UnaryCall<>(cluster, AdminServiceGrpc.getCreateTopicMethod()) {
      @Override
      CreateTopicRequest request(String clusterId, com.google.protobuf.Duration timeout) {
        return topic.toBuilder().setClusterId(clusterId).setTimeout(timeout).build();
      }

      @Override
      boolean isChange() {
        return true;
      }
    };
  }

  static UnaryCall<?, DescribeTopicResponse> describeTopic(Cluster cluster, String topic) {
    return new UnaryCall<>(cluster, AdminServiceGrpc.getDescribeTopicMethod()) {
      @Override
      DescribeTopicRequest request(String clusterId, com.google.protobuf.Duration timeout) {
        return DescribeTopicRequest.newBuilder().setName(topic).setClusterId(clusterId).build();
      }
    };
  }

  static UnaryCall<?, DescribeOwnersResponse> describeOwners(
      Cluster cluster, String topic, String group) {
    return new UnaryCall<>(cluster, LeadServiceGrpc.getDescribeOwnersMethod()) {
      @Override
      DescribeOwnersRequest request(String clusterId, com.google.protobuf.Duration timeout) {
        return DescribeOwnersRequest.newBuilder()
            .setTopic(topic)
            .setName(group)
            .setClusterId(clusterId)
            .setTimeout(timeout)
            .build();
      }
    };
  }

  static UnaryCall<?, GetResponse> get(Cluster cluster, GetRequest key) {
    return new UnaryCall<>(cluster, LogServiceGrpc.getGetMethod()) {
      @Override
      GetRequest request(String clusterId, com.google.protobuf.Duration timeout) {
        return key.toBuilder().setClusterId(clusterId).setTimeout(timeout).build();
      }
    };
  }

  static UnaryCall<?, InitProducerResponse> initProducer(Cluster cluster) {
    return new UnaryCall<>(cluster, LogServiceGrpc.getInitProducerMethod()) {
      @Override
      InitProducerRequest request(String clusterId, com.google.protobuf.Duration timeout) {
        return InitProducerRequest.newBuilder().setClusterId(clusterId).setTimeout(timeout).build();
      }
    };
  }

  /**
   * Waits for a position behind every append that was acknowledged before this call. Its epoch is
   * that of the present leader.
   *
   * @param leaderId the partition's last known leader or 0, which the call updates
   */
  static Position readBarrier(
      Cluster cluster, String topic, int partition, AtomicInteger leaderId, long timeoutMs) {
    ListOffsetsResponse.Topic answer =
        end(cluster, topic, partition, leaderId).await(timeoutMs).getTopics(0);
    ListOffsetsResponse.Partition end = answer.getPartitions(0);
    leaderId.set(end.getLeaderId());
    return new Position(end.getLatestOffset(), end.getLeaderEpoch(), answer.getTopicId());
  }

  private static UnaryCall<?, ListOffsetsResponse> end(
      Cluster cluster, String topic, int partition, AtomicInteger leaderId) {
    var asked =
        ListOffsetsRequest.Topic.newBuilder().setTopic(topic).addPartitions(partition).build();
    return new UnaryCall<>(cluster, LogServiceGrpc.getListOffsetsMethod()) {
      @Override
      ListOffsetsRequest request(String clusterId, com.google.protobuf.Duration timeout) {
        return ListOffsetsRequest.newBuilder()
            .addTopics(asked)
            .setLinearizable(true)
            .setClusterId(clusterId)
            .build();
      }

      @Override
      int takeLeaderId() {
        return leaderId.getAndSet(0);
      }

      @Override
      @Nullable Failure failureIn(ListOffsetsResponse answer) {
        for (var one : answer.getTopicsList()) {
          if (one.hasError()) {
            return Failure.of(one.getError());
          } else if (one.getPartitionsCount() > 0) {
            return one.getPartitionsList().stream()
                .filter(ListOffsetsResponse.Partition::hasError)
                .findFirst()
                .map(end -> Failure.of(end.getError()))
                .orElse(null);
          }
        }
        return Failure.lost("the response lacks the partition");
      }
    };
  }
}
