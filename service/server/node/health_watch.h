// HealthWatch: collects the facts that NodeHealth judges: the progress of the replicas here,
// quarantined replicas, lost files, and the other nodes' reports about the voters of their
// partitions.
//
// Thread: Update and Shutdown each from one thread of the owner; the rest from any.

#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/server/health/census.h"
#include "service/server/health/health_pace.h"
#include "service/server/health/http_pages.h"
#include "service/server/health/node_health.h"
#include "service/server/health/node_meters.h"
#include "service/server/node/shard_pool.h"
#include "service/server/process/wait_notice.h"
#include "service/shard/api/client_calls.h"
#include "service/transport/peers/margin_poll.h"
#include "service/transport/peers/margin_report.h"
#include "service/transport/peers/voter_margin.h"
#include "service/transport/runtime/peer_channels.h"

namespace quorum::server {

// The name of a topic; "#17" if this node has not read it in the catalog.
std::string TopicName(const controller::CatalogView& catalog, TopicId id);

// True if the catalog lists this directory as the present one of its node.
bool IsMember(const controller::CatalogView& catalog, const ReplicaKey& key);

// The names of the topics and nodes that the catalog lists. It outlives the result.
NodeMeters::Names NamesIn(const controller::CatalogView& catalog);

class HealthWatch {
 public:
  // All of them outlive the watch.
  struct Parts {
    const Clock& clock;
    ShardPool& shards;
    const controller::CatalogView& catalog;
    transport::PeerChannels& channels;
    // Shows the other nodes the report of this one.
    transport::VoterMarginBoard& board;
    NodeHealth& health;
    // Like TopicName, but may also know names from before the catalog was read.
    std::function<std::string(TopicId)> topic_name;
  };
  struct Self {
    std::string cluster_id;
    ReplicaKey key;
    // False: neither the start nor the stop of this node waits for voters on other nodes.
    bool await_voters = true;
  };

  HealthWatch(Self self, const Parts& parts);

  // The caller has filled in the facts that the process itself knows. Adds the others, and passes
  // all of them to NodeHealth. Returns true if the node has become ready just now.
  bool Update(HealthInputs inputs);

  // Whether the next Update should follow soon, because this node or another one starts.
  bool hurries() const { return pace_.PollsFast(parts_.clock.Now()); }

  // The sum over all partitions whose leaders have reported.
  transport::VoterMargin margin() const { return cluster_margin_.Get(); }

  // How each other node answers the questions of this one.
  std::map<NodeId, transport::PeerReach> reachable() const { return reachable_.Get(); }

  // The partitions of the catalog whose replicas are all on nodes that this one does not reach.
  size_t CountUnreached() const;

  // Asks no other node afterwards.
  void Shutdown() { poll_.Shutdown(); }

 private:
  using Heard = transport::MarginPoll::Heard;

  void AddQuarantined(MonoTime now, HealthInputs* inputs);
  void TellWhyNotReady(MonoTime now);
  void NoteEvents(const HealthInputs& inputs);
  void AddStanding(const Census& census, HealthInputs* inputs);
  void AddLostFiles(HealthInputs* inputs);
  // Publishes the report of this node, and returns those of all nodes, this one included.
  Heard ExchangeReports(MonoTime now, const Census& census);
  std::set<NodeId> NodesToAsk();
  void TellCuts(const Heard& heard);
  void AddMargin(MonoTime now, const Census& census, const Heard& heard, HealthInputs* inputs);
  bool KnowsMargin(const Census& census, const Heard& heard) const;
  std::vector<NodeId> NotReachedBy(const Census& census, const Heard& heard) const;

  const Self self_;
  const Parts parts_;
  transport::MarginPoll poll_;
  MonoTime asked_at_ = MonoTime::min();
  // The drained nodes that have stopped answering. They are asked again after their next start.
  std::set<std::pair<ReplicaKey, Incarnation>> departed_;
  // A call that has begun after this time cannot have reached an earlier process of this node.
  const MonoTime started_at_;
  HealthPace pace_{started_at_};
  // When the catalog had registered this process. Older counts may speak of an earlier process, or
  // of the disk that this one replaces.
  std::optional<MonoTime> registered_at_;
  // The refills that have begun, and when the last one was noticed. An older census misses it.
  uint64_t refills_ = 0;
  std::optional<MonoTime> refilled_at_;
  // Since then some voter of this node has been weak.
  std::optional<MonoTime> weak_since_;
  // The cuts that all shards know; absent if the shards differ.
  std::optional<shard::Cuts> told_cuts_ = shard::Cuts();
  Board<transport::VoterMargin> cluster_margin_;
  Board<std::map<NodeId, transport::PeerReach>> reachable_;
  // When each replica was first seen quarantined; kNever once it is logged. Bounded by the replicas
  // of this node.
  std::map<PartitionId, MonoTime> quarantined_;
  size_t told_lost_files_ = 0;
  // A usual start needs less time, and gets no line.
  WaitNotice not_ready_notice_{std::chrono::seconds(5)};
};

// The HTTP pages for the same health names, with the reasons, and those that set the stop notice.
// `health` outlives them. On a `secured` node, their callers are not authorized.
HttpPages::Pages HealthPages(NodeHealth& health, bool secured);

}  // namespace quorum::server
