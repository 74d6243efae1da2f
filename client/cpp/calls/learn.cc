#include "client/cpp/calls/learn.h"

#include <optional>
#include <string>

namespace quorum::client {
namespace {

// The node's address for clients: that of the listener "client", else that of the listener without
// a name, which serves everybody.
template <typename Endpoints>
std::string ClientAddress(const Endpoints& endpoints) {
  std::string shared;
  for (const v1::Endpoint& endpoint : endpoints) {
    if (endpoint.listener() == "client") return endpoint.address();
    if (endpoint.listener().empty() && shared.empty()) shared = endpoint.address();
  }
  return shared;
}

// For entries that may name a leader, in the optional fields leader_id and leader_epoch.
template <typename Entry>
void LearnLeader(const PartitionName& partition, const Entry& entry, MetadataCache* cache) {
  if (!entry.has_leader_id() || entry.leader_id() <= 0) return;
  std::optional<Epoch> epoch;
  if (entry.has_leader_epoch()) epoch = Epoch(entry.leader_epoch());
  cache->NoteLeader(partition, NodeId(entry.leader_id()), epoch, "");
}

template <typename Topic>
void LearnLeaders(const std::string& name, const Topic& topic, MetadataCache* cache) {
  for (const auto& entry : topic.partitions()) {
    if (entry.has_partition()) LearnLeader({name, entry.partition()}, entry, cache);
  }
}

template <typename Response>
void LearnNodes(const Response& response, MetadataCache* cache) {
  for (const auto& node : response.nodes()) {
    if (node.node_id() <= 0) continue;
    cache->NoteNode(NodeId(node.node_id()), ClientAddress(node.endpoints()));
  }
}

}  // namespace

void Learn(const PartitionName& partition, const v1::AppendResponse& response,
           MetadataCache* cache) {
  LearnLeader(partition, response, cache);
}

void Learn(const v1::ListOffsetsResponse& response, MetadataCache* cache) {
  for (const auto& topic : response.topics()) LearnLeaders(topic.topic(), topic, cache);
}

void Learn(const v1::DescribeTopicResponse& response, MetadataCache* cache) {
  LearnLeaders(response.topic().name(), response.topic(), cache);
}

void Learn(const v1::DescribeQuorumResponse& response, MetadataCache* cache) {
  LearnNodes(response, cache);
  for (const auto& topic : response.topics()) LearnLeaders(topic.topic(), topic, cache);
}

void Learn(const v1::DescribeClusterResponse& response, MetadataCache* cache) {
  LearnNodes(response, cache);
}

std::string AddressIn(const v1::DescribeClusterResponse& response, int32_t node_id) {
  for (const auto& node : response.nodes()) {
    if (node.node_id() == node_id) return ClientAddress(node.endpoints());
  }
  return "";
}

std::optional<Error> EntryError(const v1::ListOffsetsResponse& response) {
  for (const auto& topic : response.topics()) {
    if (topic.has_error()) return ErrorFromStatus(topic.error());
    for (const auto& partition : topic.partitions()) {
      if (partition.has_error()) return ErrorFromStatus(partition.error());
    }
  }
  return std::nullopt;
}

}  // namespace quorum::client
