// Finds the partition that a client names by topic and index, and the nodes that hold its replicas.
// Makes the errors about partitions and leaders that clients get.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/cleanup_policy.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

struct CallOptions;

struct FoundPartition {
  PartitionId id;
  // The nodes that the catalog assigns, the preferred leader first. Then the nodes that are leaving
  // the partition, because one of them may still lead it.
  std::vector<NodeId> replicas;
  CleanupPolicy::Kind policy = CleanupPolicy::Kind::kNone;
  // The partition count of a topic with key.partitioner, and otherwise 0.
  uint32_t hashed_partitions = 0;
  bool leases_keys = false;
  KeyPartitioner partitioner = KeyPartitioner::kNone;
  uint32_t partition_count = 0;
};

// Returns an error about `field` if the topic's partitioner puts the key elsewhere.
std::optional<CallError> CheckKeyPlace(const FoundPartition& partition, const char* field,
                                       absl::string_view key);

// Returns an error if a request's `partition_count` is not that of the topic of `partition`.
std::optional<CallError> CheckPartitionCount(const CallOptions& options, const std::string& topic,
                                             const FoundPartition& partition, uint32_t count);

// The advice for a call that needs another kind of topic. It fits quorumctl and bare stubs.
inline constexpr char kCreateKeyTopic[] =
    "create one with 'quorumctl topic create NAME --keys', or by CreateTopic with the config "
    R"({"cleanup.policy":"compact","key.partitioner":"murmur2"})";
inline constexpr char kCreateLeaseTopic[] =
    "create one with 'quorumctl topic create NAME --leases', or by CreateTopic with the config "
    R"({"cleanup.policy":"compact","key.partitioner":"murmur2","key.leases":"true"})";

// An error with a short retry delay, for a condition that usually passes by itself.
CallError RetrySoon(v1::ErrorReason reason, const std::string& message);
// The error for a request that omits the partition index in `field`.
CallError MissingIndex(const std::string& field);
CallError NodeShuttingDown();

// The error of a node that has just started, for a question about all topics.
CallError CatalogNotRead();

// The error for a topic that this node does not know. A node that has just started does not know
// all topics yet. Its error is LEADER_NOT_AVAILABLE, which asks the client to try again.
CallError UnknownTopic(const ClientParts& parts, const std::string& topic);

// The error for a partition that a known topic lacks on this node. It is LEADER_NOT_AVAILABLE
// unless that is `certain`, because the topic may have grown (topic_ids.h).
CallError UnknownPartition(const std::string& topic, uint32_t partition, bool certain);

// Returns the partition, or the client's error if there is none or the topic id is not `wanted`.
std::expected<FoundPartition, CallError> LookUp(const ClientParts& parts,
                                                const CallOptions& options,
                                                const std::string& topic, uint32_t partition,
                                                std::optional<TopicId> wanted = std::nullopt);

// Returns the partition, or an error if clients must not append to it. Only the controller appends
// to the catalog's log, because a record there that the nodes cannot read would stop all of them.
std::expected<FoundPartition, CallError> FindToAppend(const ClientParts& parts,
                                                      const CallOptions& options,
                                                      const std::string& topic, uint32_t partition,
                                                      std::optional<TopicId> wanted = std::nullopt);

// Returns true if this node's replica is no voter because the partition has moved. A replica that
// joins may lack most of the log, and one that leaves is deleted soon, so new readers need another.
bool IsOutsider(const ClientParts& parts, const shard::PartitionDescription& own);

// NOT_LEADER with the id and address of the leader, or LEADER_NOT_AVAILABLE if `hint` names none.
CallError NotLeader(const ClientParts& parts, const shard::LeaderHint& hint);

// Returns the leader that a status of another node names. Returns nothing if the status names none,
// or a node that is not in this node's catalog, because the directory id comes from there.
std::optional<shard::LeaderHint> HintIn(const ClientParts& parts,
                                        const google::rpc::Status& status);

// Returns the key under which the node is registered, or nothing if it is not.
std::optional<ReplicaKey> KeyOfNode(const controller::CatalogView& catalog, NodeId node);

// Returns an error if the call is for another cluster, or if this node is a stray.
std::optional<CallError> RefuseOtherCluster(const ClientParts& parts,
                                            const std::string& cluster_id);
// The same, and also if this node is shutting down. For streams, which get no grace period.
std::optional<CallError> RefuseCall(const ClientParts& parts, const std::string& cluster_id);

}  // namespace quorum::frontend
