// Reads the metadata log, from which the catalog is built, through another node, while this node's
// own replica of `__metadata` cannot be read because it is quarantined (out of service after data
// damage) or far behind, or its disk fails. Otherwise this node would never learn that a partition
// was deleted. It would keep the data, and campaign for partitions that no other node has.
//
// This node sends a Fetch as a non-replica reader (shard::AsNode) to the voters of `__metadata` and
// the other known nodes in turn, until one of them names the leader. Such a Fetch acknowledges
// nothing, so the quarantined replica does not count in the quorum. Only records below the high
// watermark of the answer are applied. The leader does not track such a Fetch, so this node also
// sends heartbeats. Otherwise the node would count as dead, and could be replaced.
//
// If the fetch offset is below the leader's log start, this node fetches the head (header) of its
// snapshot. The head says whether any catalog record was missed, and which snapshot image replaces
// those records (loading.h).
//
// Thread: the controller's thread.

#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/log/log_start.h"
#include "service/controller/follower/loop.h"

namespace quorum::controller {

class CatalogSource {
 public:
  // Each of these runs in a later iteration of the event loop. If the response is missing or
  // malformed, a pointer is null, and a SnapshotPiece (chunk) has the error kThrottled.
  using FetchDone = std::function<void(const ReplicaKey& asked, const shard::FetchAnswerEntry*)>;
  using PieceDone = std::function<void(const shard::SnapshotPiece&)>;
  using HeadDone = std::function<void(const LogStart*)>;

  explicit CatalogSource(ControllerLoop& loop) : loop_(loop), config_(loop.config) {}

  // Asks the next node for the next records. False if there is none to ask.
  bool Fetch(const Catalog& catalog, const FetchDone& done);
  // The records in the answer. Absent if it only helps to find the leader.
  std::optional<shard::ReadResult> TakeFetched(const shard::FetchAnswerEntry& entry);
  // Fetches the head of the snapshot of `start`, whose first bytes are `head`.
  void FetchHead(const ReplicaKey& from, OffsetAndEpoch start, const std::string& head,
                 const HeadDone& done);
  void FetchPiece(const ReplicaKey& from, const shard::SnapshotEntry& entry, const PieceDone& done);

  bool has_peers() const { return !peers_.empty(); }
  void set_peers(const std::vector<ReplicaKey>& peers) { peers_ = peers; }
  void set_introduced(const std::vector<ReplicaKey>& nodes) { introduced_ = nodes; }
  void set_cursor(OffsetAndEpoch cursor) { cursor_ = cursor; }

 private:
  // Passes the result to `done` in a later iteration of the event loop.
  template <typename Batch>
  void Send(const ReplicaKey& to, Batch batch,
            const std::function<void(const shard::PeerResult&)>& done);
  void FitAnswerBytes(MonoTime asked_at, const std::optional<shard::LaneResponse>& response);
  std::optional<ReplicaKey> NextRespondent(const Catalog& catalog);
  std::vector<RecordBatch> Committed(const shard::FetchAnswerEntry& entry) const;

  ControllerLoop& loop_;
  const ControllerConfig& config_;
  // Voters of `__metadata`, as this node's replica knows them.
  std::vector<ReplicaKey> peers_;
  // Nodes that cluster discovery has found last.
  std::vector<ReplicaKey> introduced_;
  // The leader and the epoch in the newest answer.
  std::optional<ReplicaKey> leader_;
  Epoch epoch_;
  // Counts the requests, so that the nodes are asked round-robin.
  size_t next_ = 0;
  // The end of the last batch that was read from any replica, or the start of another node's log.
  // The next Fetch begins there. The catalog may be ahead of it, because a snapshot image has no
  // epoch.
  OffsetAndEpoch cursor_;
  // How many bytes the next request asks for. It adapts to the throughput of the link.
  size_t answer_bytes_ = 4 << 10;
};

}  // namespace quorum::controller
