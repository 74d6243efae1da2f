// ControllerState: the whole state of one node's controller. Free functions work on it, one file
// for each task; NodeController (node_controller.h) is only the loop.
//
//   following.cc            reads the committed catalog, record by record
//   following_elsewhere.cc  reads it from another node while this node's replica cannot be read
//   loading.cc              builds a new catalog from an image, if the next records are gone
//   settings.cc             tells the shards the format level and the settings of topics
//   replicas.cc             creates and deletes this node's replicas
//   local_plans.cc          tells this node's replicas their plans, and finds moves that have ended
//   leader_return.cc        asks for the leaderships that this node should have
//   registration.cc         registers this process in the catalog
//   starts.cc               decides which starts of data directories count
//   recoveries.cc           reports recoveries from a lost majority, and tells replicas of them
//   handing_over.cc         gives up the leadership while this node cannot act on the catalog
//
// On the leader of `__metadata` only:
//
//   changes.cc              commits the changes that judgement.h allows, one at a time
//   creations.cc            marks partitions as created once their first voters are committed
//   planning.cc             changes assignments to replace, drain and balance replicas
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

#include "absl/status/status.h"
#include "service/base/digest.h"
#include "service/base/election_state.h"
#include "service/base/generation.h"
#include "service/base/ids.h"
#include "service/base/known_starts.h"
#include "service/base/log_point.h"
#include "service/base/mailbox.h"
#include "service/base/record_codec.h"
#include "service/base/record_image.h"
#include "service/base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/controller/api/controller_config.h"
#include "service/controller/api/controller_link.h"
#include "service/controller/catalog/catalog.h"
#include "service/controller/catalog/catalog_views.h"
#include "service/controller/plan_state.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/api/shard_api.h"

namespace quorum::controller {

struct ControllerState;
using Task = std::function<void(ControllerState&)>;

// Replaces deletion records of level 0 by tombstones, so that a fold can remove them.
struct DeletionSweep {};

// The first change of a new catalog (birth.cc).
struct ClusterBirth {};

// The next step that a recovered catalog needs (recovery_changes.cc).
struct CatalogRepair {};

using ChangeRequest =
    std::variant<TopicCreation, TopicRemoval, BrokerRegistration, ProducerIdAllocation,
                 TopicAlteration, ClusterUpgrade, DeletionSweep, CatalogRepair, QuorumAlteration,
                 DrainRequest, RemovalRequest, Rearrangement, Settlement, ClusterBirth>;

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
  // Where the log began.
  OffsetAndEpoch origin;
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
  // The end of the last batch that was read from any replica, or the start of another node's log.
  // The next Fetch begins there. The catalog may be further, because an image names no epoch.
  OffsetAndEpoch cursor;
  // How many bytes the next question asks for. It follows what the line carries in time.
  size_t answer_bytes = 4 << 10;
  // When to tell the controller next that this node is alive. Absent while the node reads its own
  // replica.
  std::optional<MonoTime> report_at;
};

// A catalog that is built from an image. Nobody sees it before it is complete.
struct CatalogLoad {
  CatalogLoad(const ImageId& id, const std::optional<ReplicaKey>& holder)
      : image(id), from(holder), parser(id.end) {}

  const ImageId image;
  // Absent for this node's own replica.
  const std::optional<ReplicaKey> from;
  // The bytes below it were read.
  uint64_t position = 0;
  // The reads in a row that have brought no bytes.
  int failures = 0;
  RecordImageParser parser;
  Sha256 hash;
  Catalog catalog;
  // The first record that could not be used.
  absl::Status fault;
};

// Counts the dead records of the log above the last loaded image: tombstones, and records whose key
// has a newer one. A start of the process replays them for nothing.
struct DeadRecords {
  uint64_t total = 0;
  // The values of `total` at the newest offer of a fold, and at the end of the adopted image.
  uint64_t offered = 0;
  uint64_t folded = 0;
  // The offset after the newest record, and when it was read.
  Offset data_end;
  MonoTime changed_at;
};

// A catalog that reaches `position` may decide about retention until `until`.
struct Confirmation {
  Offset position;
  MonoTime until = MonoTime::min();
};

struct RecoveryState {
  // The recoveries that were applied to this directory.
  RecoveryReport applied;
  // An epoch of `__metadata` of the generation from which the catalog was read.
  Epoch read_in;
  // The voters of this node's replicas that the catalog has forgotten.
  std::map<PartitionId, std::vector<ReplicaKey>> voters;
  // The last RecoveryCall of each open replica.
  std::map<PartitionId, Epoch> told;
  // The catalog position at which nothing was left to report or to tell.
  std::optional<Offset> settled_at;
  bool reporting = false;
  MonoTime look_at;
  // On the controller: when to look for a CatalogRepair, and the position that needs none.
  MonoTime repair_at;
  std::optional<Offset> repaired_at;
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
  // False again from the beginning of a load.
  bool caught_up = false;
  DeadRecords dead;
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

  // --- loading.cc ---
  std::optional<CatalogLoad> load;

  // --- settings.cc ---
  // Replicas that do not know the present settings of their topic.
  std::set<PartitionId> untold;
  // The last PolicyCall::fold_below for `__metadata`; absent before its first PolicyCall.
  std::optional<Offset> fold_below;
  // The view that every shard has got, and that of each. The map is never iterated.
  shard::CatalogViewCall told;
  std::map<const shard::ShardApi*, shard::CatalogViewCall> told_by_shard;
  Confirmation confirmed;
  bool renewing = false;
  MonoTime renew_at;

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
  // New replicas that still count as electing, each until its time, and the replicas that wait for
  // them. The waiting ones are checked again at `release_at`.
  std::map<PartitionId, MonoTime> electing;
  std::set<PartitionId> held_back;
  MonoTime release_at;
  // Replicas from the disk that have not been told yet which nodes they may ask for their leader.
  std::set<PartitionId> to_introduce;

  // --- local_plans.cc, leader_return.cc, planning.cc ---
  LocalPlans plans;
  LeaderReturn leader_return;
  Planning planning;

  // --- registration.cc ---
  bool registering = false;
  // From this time on, the node registers even if it has not caught up with the catalog.
  std::optional<MonoTime> register_unread_at;
  MonoTime register_at;
  // The last refusal that was reported.
  std::string registration_refusal;
  // The catalog has contained this process, so it holds everything from before this start.
  bool was_registered = false;
  // The epoch of the controller that has accepted the registration last.
  std::optional<Epoch> accepted_in;

  // --- recoveries.cc ---
  RecoveryState recovery;

  // --- changes.cc ---
  std::deque<Change> changes;
  std::optional<ChangeUnderWay> under_way;
  MonoTime sweep_at;
  MonoTime birth_at;
  // See LocalReplicas.
  uint32_t founding_level = 0;
  uint32_t stored_level = 0;

  // --- liveness.cc ---
  std::set<NodeId> live;
  // The nodes whose replica of the catalog is weak (soundness.h). New replicas avoid them.
  std::set<NodeId> weak;
  // The voters of `__metadata` when `live` was made.
  VoterSet metadata_voters;
  // When `live` was made, and when each registered directory had been heard last by then. A
  // directory counts as heard when this leadership first finds it in the catalog.
  MonoTime live_at;
  std::map<ReplicaKey, MonoTime> heard_at;
  // When the last PlanReport of each registered directory has arrived in this leadership.
  std::map<ReplicaKey, MonoTime> reported_at;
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
// Decodes a record of the log or of an image. FAILED_PRECONDITION: it raises the format level above
// that of this node. Other errors: see DecodeCatalogRecord.
absl::StatusOr<std::optional<CatalogRecord>> ReadRecord(const ControllerConfig& config,
                                                        const DecodedRecord& record);
// This node no longer acts on the catalog, because of such an error.
void StopFollowing(ControllerState& state, const absl::Status& why);
// Puts a complete and newer catalog in the place of the present one.
void ReplaceCatalog(ControllerState& state, Catalog catalog);

// --- following_elsewhere.cc ---
// Asks another node for the next records of the catalog. Sets `reading` until the answer arrives.
void FollowElsewhere(ControllerState& state);
// Tells the controller that this node is alive, if that is due. Returns the time of the next
// report, or kNever.
MonoTime ReportAlive(ControllerState& state);
// Asks `from` for a piece of a snapshot or image of `__metadata`. Sets `reading` until `done` runs.
// A missing or malformed answer arrives as kThrottled.
using PieceDone = std::function<void(ControllerState&, const shard::SnapshotPiece&)>;
void FetchPiece(ControllerState& state, const ReplicaKey& from, const shard::SnapshotEntry& entry,
                PieceDone done);

// --- loading.cc ---
// Begins to load `image` from another node, or without `from` from this node's replica.
void BeginLoad(ControllerState& state, const ImageId& image, const std::optional<ReplicaKey>& from);
// Reads the next piece. Sets `reading` until it arrives.
void ContinueLoad(ControllerState& state);

// --- settings.cc ---
// The settings of the topic may have changed.
void NoteSettings(ControllerState& state, TopicId topic);
void TellShards(ControllerState& state);
// Proves from time to time that the catalog is current.
void RenewView(ControllerState& state);

// --- handing_over.cc ---
// If this node has failed and leads `__metadata`, hands over to another voter.
void HandOver(ControllerState& state);

// --- replicas.cc ---
// Creates this node's replica of `__metadata` if it is missing.
void OpenMetadataReplica(ControllerState& state);
void ActOnCatalog(ControllerState& state);
// Deletes an open replica, and keeps its tombstone.
void Bury(ControllerState& state, PartitionId id);

// --- local_plans.cc ---
bool IsOpen(const ControllerState& state, PartitionId id);
// The record was applied, and may have changed the plans of local replicas.
void NotePlans(ControllerState& state, const CatalogRecord& record);
// `from` has reported a plan as finished. If that plan has removed it, the local replica listens to
// it again.
void Readmit(ControllerState& state, const ReplicaKey& from, const FinishedPlan& finished);
// The replica was created or deleted, so it knows no plan.
void ResetPlan(ControllerState& state, PartitionId id);
void FollowPlans(ControllerState& state);
// Describes the next `count` replicas of a poll if that is due. `take` gets each answer in a later
// round.
void PollReplicas(ControllerState& state, size_t count, ReplicaPoll& (*poll_of)(ControllerState&),
                  void (*take)(ControllerState&, const shard::PartitionDescription&));

// --- leader_return.cc ---
// This node will ask for the leadership if it is the preferred leader of the partition.
void WishToLead(ControllerState& state, PartitionId id);
// A move has given this node a new replica. No leadership returns before that one has caught up.
void AwaitCopy(ControllerState& state, PartitionId id);
// Returns the time of the next request, or kNever.
MonoTime ReturnLeaders(ControllerState& state);
// Hands over to `asker` if this node leads the partition and `asker` is its preferred leader.
void GrantLead(ControllerState& state, PartitionId id, const ReplicaKey& asker);

// --- planning.cc ---
// Notes since when each node is alive or silent. Call it after each change of `live`.
void NotePresence(ControllerState& state);
// False while this leadership is so young that a live node may not have been heard yet.
bool KnowsWhoIsAlive(const ControllerState& state);
void NoteFinished(ControllerState& state, const std::vector<FinishedPlan>& finished);
void RunPlanning(ControllerState& state);

// --- registration.cc ---
void RegisterSelf(ControllerState& state);
BrokerRegistration OwnRegistration(const ControllerState& state);
// Sends it to the leader in `state.hint`. `done` runs on any thread, without a result if none came.
void SendRegistration(ControllerState& state, BrokerRegistration registration,
                      std::function<void(std::optional<ControllerResult>)> done);
// Whether the catalog, as far as it was read, contains exactly this process.
bool IsRegistered(const ControllerState& state);

// --- recoveries.cc ---
void ReportRecoveries(ControllerState& state);
// Call this with the epoch of each answer about `__metadata`. If it returns false, the records of
// the answer must not be applied: they are of an earlier generation than the catalog, or of a later
// one, for which the catalog was emptied.
bool FitsGeneration(ControllerState& state, Epoch epoch);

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
// Passes the directory records that were read on to `seams.starts` and `seams.link`.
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
// A report of `from` has arrived, so that node is alive.
void NoteAlive(ControllerState& state, const ReplicaKey& from);
// How long a registered directory had been silent when `live` was made. The silence counts from the
// start of this leadership at the earliest, because a new controller has heard nobody yet.
Duration SilenceOf(const ControllerState& state, const ReplicaKey& key);
void WatchLive(ControllerState& state);

// --- creations.cc ---
void WatchCreations(ControllerState& state);

// Posts `call` to the shard of `partition`. False when its mailbox is full.
bool PostTo(ControllerState& state, PartitionId partition, shard::ShardCall call);
// Runs `task` in the controller's next round; from any thread.
void PostOwn(Mailbox<Task>* mailbox, Task task);

}  // namespace quorum::controller
