#include "service/frontend/routing/partition_lookup.h"

#include <algorithm>
#include <chrono>
#include <expected>
#include <memory>

#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "base/plant.h"
#include "base/text/shown.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

CallError RetrySoon(v1::ErrorReason reason, const std::string& message) {
  return CallError(reason, message).WithRetryAfter(std::chrono::milliseconds(100));
}

CallError MissingIndex(const std::string& field) {
  return InvalidField(field, "is required, also when it is 0");
}

CallError NodeShuttingDown() {
  return CallError(v1::ERROR_REASON_SHUTTING_DOWN, "this node is shutting down");
}

CallError CatalogNotRead() {
  return RetrySoon(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                   "this node has just started and is still loading the metadata log, so it cannot "
                   "say which topics exist: retry, or use another node");
}

CallError UnknownTopic(const ClientParts& parts, const std::string& topic) {
  if (!parts.catalog.CaughtUp()) return CatalogNotRead().With("topic", topic);
  return CallError(v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION,
                   topic.empty() ? "the request names no topic"
                                 : absl::StrCat("there is no topic ", topic))
      .With("topic", topic);
}

CallError UnknownPartition(const std::string& topic, uint32_t partition, bool certain) {
  const std::string text = absl::StrCat("the topic ", topic, " has no partition ", partition);
  CallError error(v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION, text);
  if (!certain && !Planted(Plant::kLaggingCatalogDeniesPartition)) {
    error = RetrySoon(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                      text + " in this node's metadata, which may be stale: retry");
  }
  return error.With("topic", topic).With("partition", partition);
}

std::expected<FoundPartition, CallError> LookUp(const ClientParts& parts,
                                                const CallOptions& options,
                                                const std::string& topic, uint32_t partition,
                                                std::optional<TopicId> wanted) {
  const std::shared_ptr<const controller::TopicView> view = parts.catalog.FindTopic(topic);
  if (view == nullptr) return std::unexpected(UnknownTopic(parts, topic));
  // The id comes first, because a new topic may have fewer partitions than the old one.
  if (const auto error = CheckTopicId(options, *view, wanted)) return std::unexpected(*error);
  if (partition >= view->partitions.size()) {
    return std::unexpected(
        UnknownPartition(topic, partition, options.catalog_current || view->internal));
  }
  FoundPartition found{PartitionId{view->id, partition}, {}, view->policy.kind};
  found.partition_count = static_cast<uint32_t>(view->partitions.size());
  if (view->policy.hashes_keys()) found.hashed_partitions = found.partition_count;
  found.leases_keys = view->policy.leases_keys;
  found.partitioner = view->policy.partitioner;
  for (const ReplicaKey& key : view->partitions[partition].assignment) {
    found.replicas.push_back(key.id);
  }
  for (const ReplicaKey& key : view->partitions[partition].leaving) {
    // A replaced disk has the node id of its successor.
    const bool known = std::count(found.replicas.begin(), found.replicas.end(), key.id) > 0;
    if (!known) found.replicas.push_back(key.id);
  }
  return found;
}

std::optional<CallError> CheckKeyPlace(const FoundPartition& partition, const char* field,
                                       absl::string_view key) {
  if (partition.hashed_partitions <= 1) return std::nullopt;
  const uint32_t right = PartitionOfKey(partition.partitioner, key, partition.hashed_partitions);
  if (right == partition.id.index) return std::nullopt;
  return InvalidField(field,
                      absl::StrCat("the topic's key.partitioner puts \"", text::Shown(key),
                                   "\" into partition ", right, ", not ", partition.id.index))
      .With("partition", right);
}

std::optional<CallError> CheckPartitionCount(const CallOptions& options, const std::string& topic,
                                             const FoundPartition& partition, uint32_t count) {
  if (count == partition.partition_count) return std::nullopt;
  if (count > partition.partition_count && !options.catalog_current) {
    return UnknownPartition(topic, count - 1, /*certain=*/false);
  }
  return InvalidField("partition_count",
                      absl::StrCat("must be ", partition.partition_count,
                                   ", the topic's number of partitions; name the partition of a "
                                   "key that was written before the topic grew"));
}

std::expected<FoundPartition, CallError> FindToAppend(const ClientParts& parts,
                                                      const CallOptions& options,
                                                      const std::string& topic, uint32_t partition,
                                                      std::optional<TopicId> wanted) {
  std::expected<FoundPartition, CallError> found = LookUp(parts, options, topic, partition, wanted);
  if (found && found->id.topic == kMetadataPartition.topic) {
    return std::unexpected(CallError(
        v1::ERROR_REASON_INTERNAL_TOPIC,
        absl::StrCat("the topic ", topic, " belongs to the system: clients cannot append to it")));
  }
  return found;
}

bool IsOutsider(const ClientParts& parts, const shard::PartitionDescription& own) {
  // Every node keeps a current copy of the catalog, as a voter or not.
  if (own.voters.Contains(parts.self.self) || own.partition == kMetadataPartition) return false;
  const auto topic = parts.catalog.FindTopic(own.partition.topic);
  if (topic == nullptr || own.partition.index >= topic->partitions.size()) return false;
  // A replica of the first assignment may just not have read the first voter set yet.
  const controller::PartitionView& plan = topic->partitions[own.partition.index];
  return plan.moving() ||
         std::count(plan.assignment.begin(), plan.assignment.end(), parts.self.self) == 0;
}

CallError NotLeader(const ClientParts& parts, const shard::LeaderHint& hint) {
  if (!hint.leader.has_value()) {
    return RetrySoon(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                     "no leader of the partition is known, and none appeared in time");
  }
  CallError error(v1::ERROR_REASON_NOT_LEADER,
                  absl::StrCat("node ", hint.leader->id.value(), " leads the partition"));
  error.With("leader_id", hint.leader->id.value());
  error.With("leader_epoch", hint.epoch.value());
  for (const controller::NodeView& node : parts.catalog.Nodes()) {
    if (node.key.id != hint.leader->id) continue;
    for (const controller::NodeEndpoint& endpoint : node.endpoints) {
      if (endpoint.listener == "client" || endpoint.listener.empty()) {
        return error.With("leader_endpoint", endpoint.address);
      }
    }
    if (!node.endpoints.empty()) error.With("leader_endpoint", node.endpoints.front().address);
  }
  return error;
}

std::optional<ReplicaKey> KeyOfNode(const controller::CatalogView& catalog, NodeId node) {
  for (const controller::NodeView& view : catalog.Nodes()) {
    if (view.key.id == node) return view.key;
  }
  return std::nullopt;
}

std::optional<shard::LeaderHint> HintIn(const ClientParts& parts,
                                        const google::rpc::Status& status) {
  const std::optional<int64_t> id = MetadataNumber(status, "leader_id");
  const std::optional<int64_t> epoch = MetadataNumber(status, "leader_epoch");
  if (!id.has_value() || !epoch.has_value() || *id < 1 || *id > INT32_MAX) return std::nullopt;
  const std::optional<ReplicaKey> key = KeyOfNode(parts.catalog, NodeId(static_cast<int32_t>(*id)));
  if (!key.has_value()) return std::nullopt;
  return shard::LeaderHint{*key, Epoch(*epoch)};
}

std::optional<CallError> RefuseCall(const ClientParts& parts, const std::string& cluster_id) {
  if (parts.shutting_down.load()) return NodeShuttingDown();
  return RefuseOtherCluster(parts, cluster_id);
}

std::optional<CallError> RefuseOtherCluster(const ClientParts& parts,
                                            const std::string& cluster_id) {
  if (!cluster_id.empty() && cluster_id != parts.self.cluster_id) {
    return OtherCluster(parts.self.cluster_id);
  }
  return RefuseAsStray(parts.self.founding);
}

}  // namespace quorum::frontend
