// ControllerState: the whole state of one node's controller. Free functions work on it, one file
// for each task; NodeController (node_controller.h) is only the loop.
//
//   following.cc            reads the committed catalog, record by record
//   following_elsewhere.cc  reads it from another node while this node's replica cannot be read
//   replicas.cc             creates and deletes this node's replicas
//   registration.cc         registers this process in the catalog
//   starts.cc               decides which starts of data directories count
//   handing_over.cc         gives up the leadership while this node cannot act on the catalog
//
// On the leader of `__metadata` only:
//
//   changes.cc              creates and deletes topics, registers nodes, gives out producer ids
//   creations.cc            marks partitions as created once their first voters are committed
//   liveness.cc             finds the nodes that are alive
//
// Thread: the controller's thread.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "service/base/election_state.h"
#include "service/base/ids.h"
#include "service/base/known_starts.h"
#include "service/base/mailbox.h"
#include "service/base/time.h"
#include "service/controller/catalog.h"
#include "service/controller/catalog_api.h"
#include "service/controller/catalog_views.h"
#include "service/controller/controller_config.h"
#include "service/controller/controller_link.h"
#include "service/shard/client_calls.h"
#include "service/shard/peer_transport.h"
#include "service/shard/shard_api.h"

namespace quorum::controller {

struct ControllerState;
using Task = std::function<void(ControllerState&)>;

using ChangeRequest =
    std::variant<TopicCreation, TopicRemoval, BrokerRegistration, ProducerIdAllocation>;

// A change of the catalog that a caller waits for.
struct Change {
  ChangeRequest request;
  MonoTime deadline = kNever;
  ControllerDone done;
};

// The change that is being made now. Its records are being appended, or are committed and not yet
// read back.
struct ChangeUnderWay {
  Change change;
  // The offset of its first record; absent until that is committed.
  std::optional<Offset> offset;
  // The answer for the caller after the change was read back. It is a refusal if the catalog
  // records a refused start.
  ControllerResult result;
  TopicId topic;
  int64_t first_producer_id = 0;
};

enum class LocalLife { kOpening, kOpen, kBurying };

// The state of a partition that is "creating".
struct CreationWatch {
  Epoch epoch;
  std::optional<ReplicaKey> leader;
  // Counts the questions, so that the replicas are asked in turn.
  size_t next = 0;
  // This node's own replica was asked last, so another one is asked next.
  bool asked_here = false;
  bool asking = false;
  bool committed = false;
};

// The nodes to ask for the catalog while this node's own replica of it cannot be read.
struct CatalogSource {
  // Voters of `__metadata`, as this node's replica knows them.
  std::vector<ReplicaKey> peers;
  // Nodes that the search for the cluster has found last.
  std::vector<ReplicaKey> introduced;
  // The leader and the epoch in the newest answer.
  std::optional<ReplicaKey> leader;
  Epoch epoch;
  // Counts the questions, so that the nodes are asked in turn.
  size_t next = 0;
  // The epoch of the last batch that was read, from this node's own replica or from another one.
  Epoch last_epoch;
};

struct ControllerState {
  ControllerState(const ControllerConfig& controller_config, const ControllerSeams& own_seams,
                  Mailbox<Task>* own_mailbox, CatalogViews* own_views)
      : config(controller_config), seams(own_seams), mailbox(*own_mailbox), views(*own_views) {}

  const ControllerConfig config;
  const ControllerSeams seams;
  Mailbox<Task>& mailbox;
  CatalogViews& views;
  MonoTime now;

  // --- following.cc ---
  Catalog catalog;
  bool reading = false;
  MonoTime read_at;
  shard::LeaderHint hint;
  std::optional<Offset> seen_high_watermark;
  std::optional<Epoch> seen_epoch;
  // The catalog was read up to a high watermark that a leader has named since this process started.
  bool caught_up = false;
  // Directories whose records were read and not yet passed on to `seams.starts`.
  std::set<DirectoryId> unlearned;
  // A record could not be decoded, so this node no longer acts on the catalog.
  bool failed = false;
  // This node leads `__metadata` in `lead_epoch`, and has read everything that was committed
  // before.
  bool leads = false;
  Epoch lead_epoch;

  // --- following_elsewhere.cc ---
  CatalogSource source;

  // --- handing_over.cc ---
  // An answer of this node's replica of `__metadata` is awaited.
  bool handing_over = false;
  // How often this node has handed over, and when it may do so again.
  size_t hand_overs = 0;
  MonoTime hand_over_at;

  // --- replicas.cc ---
  std::map<PartitionId, LocalLife> local;
  std::map<PartitionId, ElectionState> tombstones;
  // The catalog position that was stored when this process started. Only partitions that were
  // created at or above it can be new to this directory.
  Offset stored_position;
  // The catalog position up to which replicas were created and deleted, and the last such position
  // that was stored.
  Offset acted_position;
  Offset noted_position;
  size_t acts_in_flight = 0;
  bool act_again = true;
  // Replicas from the disk that have not been told yet which nodes they may ask for their leader.
  std::set<PartitionId> to_introduce;

  // --- registration.cc ---
  bool registering = false;
  // From this time on, the node registers even if it has not caught up with the catalog.
  std::optional<MonoTime> register_unread_at;
  MonoTime register_at;
  // The last refusal that was reported.
  std::string registration_refusal;

  // --- changes.cc ---
  std::deque<Change> changes;
  std::optional<ChangeUnderWay> under_way;

  // --- liveness.cc ---
  std::set<NodeId> live;
  bool looking = false;
  MonoTime look_at;

  // --- creations.cc ---
  std::map<PartitionId, CreationWatch> creations;
  // The catalog position for which `creations` was updated last.
  std::optional<Offset> creations_listed_at;
  // The partition that was checked last.
  PartitionId creation_asked;
  MonoTime check_creations_at;
  bool marking = false;
};

// --- following.cc ---
void Follow(ControllerState& state);
// Applies the result of a read from this node's own replica or from another node.
void TakeRead(ControllerState& state, const shard::ReadResult& result);
// Asks this node's replica of `__metadata` for its voters. They appear in the view, and may be
// asked for the catalog.
void ShowMetadataReplicas(ControllerState& state);

// Asks another node for the next records of the catalog. Sets `reading` until the answer arrives.
void FollowElsewhere(ControllerState& state);

// --- handing_over.cc ---
// If this node has failed and leads `__metadata`, hands over to another voter.
void HandOver(ControllerState& state);

// --- replicas.cc ---
// Creates this node's replica of `__metadata` if it is missing.
void OpenMetadataReplica(ControllerState& state);
void ActOnCatalog(ControllerState& state);

// --- registration.cc ---
void RegisterSelf(ControllerState& state);
// Whether the catalog, as far as it was read, contains exactly this process.
bool IsRegistered(const ControllerState& state);

// --- starts.cc ---
enum class StartVerdict {
  kAccepted,
  // A later start of the same directory has registered.
  kSuperseded,
  // The directory has forgotten something.
  kRefused,
  // It is not known whether the directory has forgotten something.
  kUncertain,
};
StartVerdict JudgeStart(const ControllerState& state, const BrokerRegistration& registration);
// The new record of the directory. Absent if the catalog holds that verdict already.
std::optional<Directory> RecordVerdict(const ControllerState& state,
                                       const BrokerRegistration& registration, bool accepted);
// Passes the directory records that were read on to `seams.starts`.
void LearnStarts(ControllerState& state);

// --- changes.cc ---
void AddChange(ControllerState& state, Change change);
void RunChanges(ControllerState& state);
// Ends the work of the leader, because this node no longer leads `__metadata`.
void StopLeading(ControllerState& state);
MonoTime NextChangeDeadline(const ControllerState& state);

// Finds the live nodes in a description of `__metadata`. False if the description is not from the
// current leadership of this node.
bool CountLive(ControllerState& state, const shard::PartitionDescription& metadata);
void WatchLive(ControllerState& state);

// --- creations.cc ---
void WatchCreations(ControllerState& state);

// Posts `call` to the shard of `partition`. False when its mailbox is full.
bool PostTo(ControllerState& state, PartitionId partition, shard::ShardCall call);
// Runs `task` in the controller's next round; from any thread.
void PostOwn(Mailbox<Task>* mailbox, Task task);

}  // namespace quorum::controller
