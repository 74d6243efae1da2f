// NodeController: the part of a node that works with the catalog. On every node it reads
// `__metadata`, creates and deletes this node's replicas as the catalog demands, and registers the
// process. On the node that leads `__metadata` it is also the controller of the cluster. The same
// code runs on a thread of its own in production, and step by step in the simulator.
//
//   NodeController controller(config, seams, wake);
//   controller.Open(local_replicas);
//   for (;;) {
//     const MonoTime next = controller.RunOnce();
//     // Sleep until `next`, or until `wake` was called.
//   }
//
// Its parts lie in folders, and each folder uses only those before it:
//
//   catalog/   the catalog as a value, and the rules for its changes
//   follower/  reads the committed catalog, and tells a listener what has changed
//   local/     brings this node in line with the catalog
//   leader/    changes the catalog while this node leads `__metadata`
//
// Thread: the interfaces from any thread; Open and RunOnce from the controller's thread only. It
// must outlive every completion of the calls that it made.

#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/generation.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/controller/api/controller_config.h"
#include "service/controller/api/controller_link.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/api/shard_api.h"

namespace quorum::controller {

class Catalog;

// The replicas on the disk when the process starts.
struct LocalReplicas {
  // Replicas that the shards have opened.
  std::vector<PartitionId> open;
  // The quorum states of replicas that were deleted.
  std::map<PartitionId, ElectionState> tombstones;
  // An earlier process has acted on the catalog below this offset.
  Offset catalog_position;
  // The recoveries from a lost majority that were applied to the directory.
  RecoveryReport recoveries = {};
  // The format level of the directory.
  uint32_t format_level = 0;
  // The level at which this founder begins a new catalog; 0 on every other directory.
  uint32_t founding_level = 0;
};

class NodeController : public ControllerApi {
 public:
  // `wake` is called, from any thread, when there is work for a controller that sleeps.
  NodeController(const ControllerConfig& config, const ControllerSeams& seams,
                 std::function<void()> wake);
  ~NodeController() override;
  NodeController(const NodeController&) = delete;
  NodeController& operator=(const NodeController&) = delete;

  // Once, before the first round.
  void Open(const LocalReplicas& replicas);

  // Runs one round. Returns the time at which the next one is due at the latest.
  MonoTime RunOnce();

  void ServeClient(ClientRequest request, ControllerDone done) override;
  void ServeNode(NodeRequest request, ControllerDone done) override;
  void TakeReport(NodeReport report) override;

  // This node's replica has lost its leadership (raft::TraceEvent::deposed). Any thread.
  void NoteDeposed(PartitionId partition);

  // Names nodes that may know the leader of `__metadata`. They are asked for the catalog while this
  // node's own replica cannot be read. Any thread.
  void Introduce(std::vector<ReplicaKey> peers);

  // The catalog as far as this node has read it; lives as long as the controller.
  const CatalogView& view() const;

  // For the simulator's checks, on the controller's thread.
  const Catalog& catalog() const;
  bool leads() const;
  bool caught_up() const;
  // The catalog contains this process, so new replicas may be placed on this node.
  bool registered() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace quorum::controller
