// The rows of `quorumctl status`: one per partition. Partitions with problems come first.
//
// Thread: any. Only ReadRows makes calls.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/partition_name.h"
#include "client/quorumctl/cli/json.h"

namespace quorum::client::quorumctl {

struct StatusRow {
  enum class State {
    // No leader is known, so nothing can be appended.
    kLeaderless,
    // Some voters would not carry the majority, or there are fewer than assigned. If the leader
    // loses one more, it has no majority.
    kAtLastMajority,
    // The same, but the leader can lose one more.
    kShortOfVoters,
    // The records of a restore have not arrived, so nothing can be appended or read.
    kRestoring,
    // The start of the log cannot move.
    kAlarm,
    // The voters are changing, and enough of them are live.
    kMoving,
    // A voter lacks too many records.
    kBehind,
    kWell,
  };
  PartitionName partition;
  PartitionQuorum quorum;
  State state = State::kWell;
  // The largest number of records that a voter lacks. Empty if the leader does not know it for all.
  std::optional<int64_t> lag;
};

// A voter that lacks up to this many records is not behind: some records are always on their way.
inline constexpr int64_t kLagMax = 1000;

// "(no-room)" for a replica that its leader hears and cannot rely on; empty for any other.
std::string WeaknessOf(v1::Soundness soundness);

// True if the voter would carry the majority now.
bool IsSound(const v1::DescribeQuorumResponse::ReplicaState& voter);

// The sorted rows of one topic, or of all topics including those of the system.
Result<std::vector<StatusRow>> ReadRows(const Admin& admin, const std::optional<std::string>& topic,
                                        const CallOptions& call);

// Only a leader describes its quorum, so this sets `target_replicas` in the rows without one from
// the metadata log. That takes one call for each of their topics, up to `topics_max`.
std::optional<Error> AddAssignments(const Admin& admin, const CallOptions& call, size_t topics_max,
                                    std::vector<StatusRow>* rows);

void AddRows(TopicQuorums topic, std::vector<StatusRow>* rows);

// Takes the rows of `second` for the partitions in which only it knows a leader.
void AddLeaders(std::vector<StatusRow> second, std::vector<StatusRow>* rows);

// `rows` must be sorted.
inline bool HasLeaderless(const std::vector<StatusRow>& rows) {
  return !rows.empty() && rows.front().state == StatusRow::State::kLeaderless;
}

// The logs and snapshots of a topic, counted on the leader of each partition.
struct TopicSize {
  // Empty if a partition reports no size: it has no leader.
  std::optional<uint64_t> bytes;
  bool estimated = false;

  // Adds sizeBytes and sizeEstimated, if the size is known.
  void AddTo(Json* topic) const;
};
std::map<std::string, TopicSize> SizesOf(const std::vector<StatusRow>& rows);

// Sorts by state, then by name.
void SortRows(std::vector<StatusRow>* rows);

// The state's name in the table and in JSON.
std::string StateName(const StatusRow& row);

// "1,2,3?": the nodes. The question mark shows that the leader has not heard from a node in its
// epoch.
template <typename Replicas>
std::string HeardNodesOf(const Replicas& replicas) {
  std::string nodes;
  for (const auto& replica : replicas) {
    absl::StrAppend(
        &nodes, nodes.empty() ? "" : ",", replica.node_id(),
        replica.has_log_end_offset() ? "" : "?", replica.refilling() ? "(refilling)" : "",
        replica.has_loading_snapshot() ? "(loading)" : "", WeaknessOf(replica.soundness()));
  }
  return nodes;
}

}  // namespace quorum::client::quorumctl
