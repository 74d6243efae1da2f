// A node whose metadata lag is called about a topic that another client has just created.

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <string>

#include "base/plant_testing.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Returns the reason with which the node answers.
using Caller = std::function<std::string(KeyCluster&, int node, const std::string& topic)>;

template <typename Request>
Request AboutFirstPartition(const std::string& topic) {
  Request request;
  request.set_topic(topic);
  request.set_partition(0);
  return request;
}

template <typename Response, typename Request>
Answer<Response> Ask(KeyCluster& cluster, int node, const Request& request) {
  return cluster.Await(cluster.Send<Response>(node, request, seconds(8)));
}

std::string ReasonIn(const v1::ListOffsetsResponse::Topic& entry) {
  return ReasonOf(StatusOf(entry.error()));
}

std::string ReasonIn(const v1::AppendBatchResponse::Partition& entry) {
  return ReasonOf(StatusOf(entry.has_unknown() ? entry.unknown() : entry.refused()));
}

v1::AppendBatchRequest BatchFor(const std::string& first, const std::string& second) {
  v1::AppendBatchRequest request;
  for (const std::string& name : {first, second}) {
    auto& topic = *request.add_topics();
    topic.set_topic(name);
    auto& entry = *topic.add_partitions();
    entry.set_partition(0);
    entry.add_records()->set_key("k/");
  }
  return request;
}

std::map<std::string, Caller> Callers() {
  return {
      {"Append",
       [](KeyCluster& cluster, int node, const std::string& topic) {
         auto request = AboutFirstPartition<v1::AppendRequest>(topic);
         request.add_records()->set_key("k/");
         return Ask<v1::AppendResponse>(cluster, node, request).reason();
       }},
      {"AppendBatch",
       [](KeyCluster& cluster, int node, const std::string& topic) {
         const auto answer = Ask<v1::AppendBatchResponse>(cluster, node, BatchFor("old", topic));
         EXPECT_EQ(ReasonIn(answer.response.topics(0).partitions(0)), "OK");
         return ReasonIn(answer.response.topics(1).partitions(0));
       }},
      {"InitProducer",
       [](KeyCluster& cluster, int node, const std::string& topic) {
         auto request = AboutFirstPartition<v1::InitProducerRequest>(topic);
         request.set_name("owner");
         return Ask<v1::InitProducerResponse>(cluster, node, request).reason();
       }},
      {"Get",
       [](KeyCluster& cluster, int node, const std::string& topic) {
         auto request = AboutFirstPartition<v1::GetRequest>(topic);
         request.set_key("k/");
         return Ask<v1::GetResponse>(cluster, node, request).reason();
       }},
      {"Read",
       [](KeyCluster& cluster, int node, const std::string& topic) {
         auto request = AboutFirstPartition<v1::ReadRequest>(topic);
         request.set_earliest(true);
         return Ask<v1::ReadResponse>(cluster, node, request).reason();
       }},
      {"ListOffsets",
       [](KeyCluster& cluster, int node, const std::string& topic) {
         v1::ListOffsetsRequest request;
         request.add_topics()->set_topic(topic);
         return ReasonIn(Ask<v1::ListOffsetsResponse>(cluster, node, request).response.topics(0));
       }},
  };
}

SimOptions WithObserver() {
  SimOptions options = CalmKeyOptions();
  options.observer_nodes = 1;
  return options;
}

// The observer's slow disk delays its copy of the metadata log, and nothing else.
std::string CallAboutNewTopic(const Caller& call) {
  KeyCluster cluster(WithObserver());
  cluster.Create("old");
  cluster.node(4).SlowDisk(milliseconds(700));
  controller::TopicCreation creation{"new", 1, 3};
  creation.config = {{"cleanup.policy", "compact"}};
  bool created = false;
  cluster.node(cluster.LeaderOf(kMetadataPartition))
      .controller()
      ->ServeClient(creation, [&created](const controller::ControllerResult&) { created = true; });
  cluster.RunUntil([&created] { return created; });
  return call(cluster, 4, "new");
}

TEST(NewTopicTest, ALaggingNodeAsksBeforeItDeniesATopic) {
  for (const auto& [name, call] : Callers()) {
    EXPECT_EQ(CallAboutNewTopic(call), "OK") << name;
    plants::SetPlant(Plant::kLaggingCatalogDeniesTopic);
    EXPECT_EQ(CallAboutNewTopic(call), "UNKNOWN_TOPIC_OR_PARTITION") << name;
    plants::SetPlant(Plant::kNone);
  }
}

TEST(NewTopicTest, WithoutAControllerTheDenialComesInAQuarterOfTheTimeAndKnownTopicsDoNotWait) {
  KeyCluster cluster(WithObserver());
  PartitionId old = cluster.Create("old", /*leases=*/false, /*replicas=*/1);
  const int node = cluster.LeaderOf(old);
  int paused = 0;
  for (int id = 1; id <= 3 && paused < 2; ++id) {
    if (id == node) continue;
    cluster.node(id).Pause(seconds(60));
    ++paused;
  }
  cluster.RunFor(seconds(5));
  for (const auto& [name, call] : Callers()) {
    const WorldTime began = cluster.world().queue.now();
    EXPECT_EQ(call(cluster, node, "absent"), "UNKNOWN_TOPIC_OR_PARTITION") << name;
    EXPECT_LT(cluster.world().queue.now() - began, milliseconds(2'500)) << name;
  }
  const WorldTime began = cluster.world().queue.now();
  EXPECT_EQ(Callers().at("Append")(cluster, node, "old"), "OK");
  EXPECT_LT(cluster.world().queue.now() - began, milliseconds(100));
  cluster.RunFor(seconds(60));
}

}  // namespace
}  // namespace quorum::sim
