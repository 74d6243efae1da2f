// Admin: manages topics, and inspects topics, quorums and the cluster. For operators, and for
// programs that manage their own topics.
//
//   QuorumClient client(options);
//   Admin admin(client);
//   Result<Topic> topic = admin.CreateTopic({"orders", /*partitions=*/3, /*replicas=*/3});
//   if (!topic.ok()) return topic.error();
//   Result<TopicQuorums> quorums = admin.DescribeTopicQuorums("orders");
//   Result<Leadership> moved = admin.ElectLeader({"orders", 0}, NodeId(2));
//
// Each call blocks until it has its answer, at most for CallOptions::timeout. The client repeats
// failed attempts, also during a failover, if a repetition is safe (retry_policy.h). If a change
// fails and MayHaveHappened(error) is true, the cluster may have made the change: read the state
// back before you try again.
//
// The results hold messages of proto/quorum/v1/admin.proto and log.proto; the comments there
// explain each field. An answer can succeed although some of its topics or partitions failed. These
// entries have their `error` field set: read it with EntryErrorOf.
//
// Thread: any, also several at the same time, but not in a callback of the client. The client must
// live until the call returns.

#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "client/client_options.h"
#include "client/error.h"
#include "client/partition_name.h"
#include "quorum/v1/admin.pb.h"
#include "quorum/v1/lead.pb.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

class QuorumClient;
struct ClientCore;

using Topic = v1::TopicDescription;
using TopicQuorums = v1::DescribeQuorumResponse::Topic;
using PartitionQuorum = v1::DescribeQuorumResponse::Partition;
using TopicOffsets = v1::ListOffsetsResponse::Topic;
using PartitionOffsets = v1::ListOffsetsResponse::Partition;
using ClusterDescription = v1::DescribeClusterResponse;

// The settings of a topic by name, such as {"cleanup.policy", "compact"} (admin.proto).
using TopicConfig = std::map<std::string, std::string>;

// A topic to create.
struct TopicSpec {
  // 1 to 249 characters of [a-zA-Z0-9._-], not beginning with "__".
  std::string name;
  // Range [1, 10000]; empty: 1.
  std::optional<uint32_t> partitions = {};
  // Replicas of each partition. Range [1, number of live nodes]; empty: 3, or fewer if there
  // are too few nodes (CreateTopicRequest in admin.proto).
  std::optional<uint32_t> replicas = {};
  // Empty: the logs are kept whole.
  TopicConfig config = {};
  // For a restore: where the logs begin. These partitions then wait for UploadSnapshot.
  std::vector<v1::PartitionOrigin> origins = {};
  // If the topic of that name has this id, it is deleted in the same step.
  std::optional<uint64_t> replace_topic_id = {};
  // With `origins`: all leaders get a higher epoch than this.
  Epoch after_epoch = {};
  // See CreateTopicRequest for these two.
  std::string backup_digest = {};
  bool allow_absent_nodes = false;
};

// The leader of a partition, and the epoch in which it leads.
struct Leadership {
  NodeId leader;
  Epoch epoch;
};

// The node whose view of a partition counts.
enum class View {
  // The leader's. A partition without a leader has an error in its entry.
  kLeader,
  // Any node's, without asking the leader. The answer may be old, and is marked as stale.
  kAnyNode,
};

// A new assignment of a partition.
struct Reassignment {
  PartitionName partition;
  // The nodes that must be its voters in the end, the preferred leader first. No node twice.
  std::vector<NodeId> replicas;
  // The `plan_version` that the partition must still have; empty: any.
  std::optional<int64_t> expected_version = {};
};

// A node that is added to the voters of a partition, or removed from them.
struct VoterChange {
  PartitionName partition;
  NodeId node;
};

// When a change of voters returns.
enum class Wait {
  // The new voter sets are committed. A server waits 30 s for that at most.
  kCommitted,
  // The new assignments are committed, and the leaders will follow them.
  kAccepted,
};

enum class Drain {
  kMove,
  // A partition gets one voter less if no other node can take the replica.
  kMoveOrReduce,
  // The node gets replicas again. Moves that have begun go on.
  kCancel,
};

class Admin {
 public:
  explicit Admin(const QuorumClient& client);

  // Returns when the creation is committed. The partitions elect their leaders only after that.
  // Errors: INVALID_REQUEST, TOPIC_ALREADY_EXISTS, NOT_ENOUGH_NODES, REQUEST_TIMED_OUT.
  Result<Topic> CreateTopic(const TopicSpec& spec, CallOptions options = {}) const;

  // Deletes the topic with all its records, and returns the id that it had. If `topic_id` is given,
  // the call does not delete a topic that has the same name but another id. Errors:
  // UNKNOWN_TOPIC_OR_PARTITION, INTERNAL_TOPIC, REQUEST_TIMED_OUT.
  Result<uint64_t> DeleteTopic(const std::string& name, std::optional<uint64_t> topic_id = {},
                               CallOptions options = {}) const;

  // All topics, sorted by name and without their partitions, as one node knows them. `internal`
  // adds the topics of the system.
  Result<std::vector<Topic>> ListTopics(bool internal = false, CallOptions options = {}) const;

  // A topic with its partitions, as one node knows them. Errors: UNKNOWN_TOPIC_OR_PARTITION.
  Result<Topic> DescribeTopic(const std::string& name, CallOptions options = {}) const;

  // The quorums of the partitions in `partitions`, or of all partitions of the topic if that is
  // empty. A partition that failed has an error in its entry. The client does not retry such an
  // entry, and a node waits at most two seconds for a partition without a leader, so that a
  // diagnosis is quick. Errors: UNKNOWN_TOPIC_OR_PARTITION.
  Result<TopicQuorums> DescribeTopicQuorums(const std::string& topic,
                                            std::vector<uint32_t> partitions = {},
                                            View view = View::kLeader,
                                            CallOptions options = {}) const;

  // The quorums of all partitions of several topics, in the order of `topics`, in one call. One
  // answer has room for about 10,000 partitions. A topic that failed has an error in its entry.
  // Without topics the result is empty.
  Result<std::vector<TopicQuorums>> DescribeQuorums(const std::vector<std::string>& topics,
                                                    View view = View::kLeader,
                                                    CallOptions options = {}) const;

  // The quorum of one partition. If its entry has an error, the call returns that error.
  Result<PartitionQuorum> DescribeQuorum(const PartitionName& partition, View view = View::kLeader,
                                         CallOptions options = {}) const;

  // The first and the last offsets of the partitions' logs. The last ones cover every record whose
  // append was acknowledged before this call: each leader proves that it still leads. The client
  // retries entries with an error that may pass; errors that remain are in the entries.
  Result<TopicOffsets> ListOffsets(const std::string& topic, std::vector<uint32_t> partitions = {},
                                   CallOptions options = {}) const;

  // The members of a group and their partitions, as the topic's coordinator knows them. An empty
  // `name` means "lead". Errors: those of DescribeOwners in lead.proto.
  Result<v1::Owners> DescribeOwners(const std::string& topic, const std::string& name = "",
                                    CallOptions options = {}) const;

  // The cluster's id, controller and nodes, as one node knows them.
  Result<ClusterDescription> DescribeCluster(CallOptions options = {}) const;

  // Asks the leader of the partition to hand over leadership to `node`, or to the first replica of
  // the partition's assignment. Returns the new leader once it is known. Errors:
  // UNKNOWN_TOPIC_OR_PARTITION, VOTER_NOT_FOUND, REQUEST_TIMED_OUT.
  Result<Leadership> ElectLeader(const PartitionName& partition, std::optional<NodeId> node = {},
                                 CallOptions options = {}) const;

  // Asks the leaders of all these partitions to hand over leadership to the first replicas of their
  // assignments, in one call. Returns for each partition, in the same order, its leader or the
  // error. A partition whose first replica leads already is left as it is.
  Result<std::vector<Result<Leadership>>> ElectPreferredLeaders(
      const std::vector<PartitionName>& partitions, CallOptions options = {}) const;

  // Sets the settings in `config`, and returns those in `remove` to their defaults. Errors:
  // INVALID_REQUEST, UNKNOWN_TOPIC_OR_PARTITION, REQUEST_TIMED_OUT. With `topic_id`, the topic
  // must have that id.
  Result<Topic> AlterTopic(const std::string& name, const TopicConfig& config,
                           const std::vector<std::string>& remove = {}, CallOptions options = {},
                           std::optional<uint64_t> topic_id = {}) const;

  // Adds empty partitions until the topic has `count`. No record moves, so hashed keys change their
  // partition and lose their order (docs/operations/topics.md, "Add partitions"). With `topic_id`,
  // the topic must have that id. Errors: those of AlterTopic, NOT_ENOUGH_NODES, QUOTA_EXCEEDED.
  //
  // With cleanup.policy=compact or snapshot, a get would miss such keys. So the call fails with the
  // code INVALID_ARGUMENT, unless `force` says that your programs choose partitions themselves, as
  // consumer groups do.
  Result<Topic> IncreasePartitions(const std::string& name, uint32_t count,
                                   std::optional<uint64_t> topic_id = {}, CallOptions options = {},
                                   bool force = false) const;

  // Raises the replication factor to `count`. The new replicas catch up after the call. Errors:
  // those of AlterTopic, NOT_ENOUGH_NODES, PARTITION_CREATING.
  Result<Topic> IncreaseReplicas(const std::string& name, uint32_t count,
                                 CallOptions options = {}) const;

  // Deletes the records below `before` from a partition with `cleanup.policy=delete`, and returns
  // the first offset that readers can still get. Errors: WRONG_CLEANUP_POLICY, OFFSET_OUT_OF_RANGE,
  // and TOPIC_REPLACED if the topic does not have the given id.
  Result<Offset> Trim(const PartitionName& partition, Offset before,
                      std::optional<uint64_t> topic_id = {}, CallOptions options = {}) const;

  // Raises the format level to the highest one, and returns the level. The nodes in
  // `without` are lost, and need not support it. Errors: FORMAT_LEVEL_TOO_LOW if a node does not
  // support that level, REQUEST_TIMED_OUT.
  Result<uint32_t> UpgradeCluster(const std::vector<NodeId>& without = {},
                                  CallOptions options = {}) const;

  // Makes the quarantined replica on `node` give up its log and load that of its leader. Returns
  // when that has begun. Errors: VOTER_NOT_FOUND, REFILL_REFUSED.
  Result<v1::RefillReplicaResponse> RefillReplica(const PartitionName& partition, NodeId node,
                                                  CallOptions options = {}) const;

  // Gives partitions other replicas, all of them or none. Returns the highest plan version of the
  // partitions, or 0 with `validate_only`. The voters change afterwards: `moving` of DescribeQuorum
  // is false once they have. Errors: UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_NODE, NODE_UNFIT,
  // PLAN_CHANGED, PARTITION_CREATING, REQUEST_TIMED_OUT.
  Result<int64_t> AlterQuorum(const std::vector<Reassignment>& changes, bool validate_only = false,
                              CallOptions options = {}) const;

  // Each makes all changes or none, and returns one result for each, in the same order. The changes
  // may go on after REQUEST_TIMED_OUT. Errors: DUPLICATE_VOTER or VOTER_NOT_FOUND, and those of
  // AlterQuorum.
  Result<std::vector<v1::VoterChangeResult>> AddVoters(const std::vector<VoterChange>& changes,
                                                       Wait wait = Wait::kCommitted,
                                                       CallOptions options = {}) const;
  Result<std::vector<v1::VoterChangeResult>> RemoveVoters(const std::vector<VoterChange>& changes,
                                                          Wait wait = Wait::kCommitted,
                                                          CallOptions options = {}) const;

  // Begins to move all replicas away from the node, and returns how many it still has.
  // DescribeCluster shows when it is drained. Errors: UNKNOWN_NODE, NOT_ENOUGH_NODES,
  // REQUEST_TIMED_OUT.
  Result<uint32_t> DrainNode(NodeId node, Drain drain = Drain::kMove,
                             CallOptions options = {}) const;
  // Drains the node and all nodes with higher ids in one change, so that no replica moves between
  // them. The result is as above.
  Result<uint32_t> DrainNodesFrom(NodeId node, Drain drain = Drain::kMove,
                                  CallOptions options = {}) const;

  // Makes the cluster forget the node. It must have no replicas, unless it is permanently `lost`.
  // Errors: UNKNOWN_NODE, NODE_IN_USE, REQUEST_TIMED_OUT.
  Result<v1::RemoveNodeResponse> RemoveNode(NodeId node, bool lost = false,
                                            CallOptions options = {}) const;

  // Like ListOffsets, but any replica answers, also without a leader. Its offsets may be old.
  Result<TopicOffsets> ListStaleOffsets(const std::string& topic, CallOptions options = {}) const;

  // Like ListOffsets. Each entry also has `timestamp_offset`, the offset of the first batch that
  // was appended at or after this time, in milliseconds since 1970 UTC.
  Result<TopicOffsets> ListOffsetsAt(const std::string& topic, std::vector<uint32_t> partitions,
                                     std::optional<int64_t> timestamp_ms,
                                     CallOptions options = {}) const;

  // Puts and deletes grants, tokens and quotas, all or none. Returns the catalog position from
  // which a node shows the change. Errors: REQUEST_TIMED_OUT.
  Result<int64_t> AlterAccess(v1::AlterAccessRequest change, CallOptions options = {}) const;

  // All grants, tokens and quotas: the pages of the answer, joined.
  Result<v1::DescribeAccessResponse> DescribeAccess(const CallOptions& options = {}) const;

  // Returns the principal of the caller and its grants, as one node sees them. It needs no grant.
  Result<v1::DescribeCallerResponse> DescribeCaller(CallOptions options = {}) const;

  // The report of the node that answers. To choose the node, make the client with its address alone
  // and with ClientOptions::direct.
  Result<v1::DescribeNodeResponse> DescribeNode(bool with_details = false,
                                                CallOptions options = {}) const;

 private:
  const std::shared_ptr<ClientCore> core_;
};

// The error of an entry; empty if the entry has none.
template <typename Entry>
std::optional<Error> EntryErrorOf(const Entry& entry) {
  if (!entry.has_error()) return std::nullopt;
  return ErrorFromStatus(entry.error());
}

}  // namespace quorum::client
