// The calls that clients, the controller and the server make to a shard. Each call carries a
// completion, which passes the result to the caller. It runs on the shard thread, so it must return
// at once.
//
// Thread: any thread may make a call and post it to the shard of the partition (shard_api.h).

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/cleanup_policy.h"
#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/grant.h"
#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/log_point.h"
#include "base/throttle_cause.h"
#include "base/time.h"
#include "service/raft/errors.h"
#include "service/raft/replica.h"
#include "service/raft/voter_plan.h"
#include "service/shard/api/disk_room.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/replica_status.h"

namespace quorum::shard {

// --- Append

// Why a batch must not be appended to the log (producer_states.h). The caller learns the reason
// only when two things are certain: the records that the reason rests on are committed, and this
// replica still led when the call came in (read_rounds.h).
enum class AppendRefusal {
  kNone,
  // The producer has a newer epoch: `producer_epoch`.
  kProducerFenced,
  // The batch does not continue the producer's last one: the next sequence number is
  // `expected_sequence`.
  kOutOfOrderSequence,
  kUnknownProducer,
  // The condition of the call does not hold. The committed log ends at `committed_end`.
  kOffsetMismatch,
  // The call's `owner` is not the present binding of its name. `committed_end` is set too.
  kNotOwner,
  // The leader's disk is full, or a majority of the voters lacks room. This reason does not rest on
  // any record, so the caller learns it at once.
  kStorageFull,
  // The same if a voter has lost files of its data directory (DiskRoom::kFilesLost).
  kFilesLost,
  // The partition was created by a restore, and its records have not arrived yet. The caller learns
  // this at once.
  kRestoring,
};

// The name of the reason in the ErrorInfo that clients get.
const char* Name(AppendRefusal refusal);

struct AppendResult {
  enum class Outcome {
    // The batch is in the log permanently, at `base_offset`.
    kCommitted,
    // The call has appended nothing and never will. The reason is in `error` or, if that is kNone,
    // in `refusal`.
    kRefused,
    // The batch is in the log, but the leader has lost its epoch, or the deadline has passed before
    // the commit. The batch may still be committed or truncated.
    kUnknown,
  };
  Outcome outcome = Outcome::kRefused;
  raft::RaftError error = raft::RaftError::kNone;
  // Set if `error` is kNone.
  AppendRefusal refusal = AppendRefusal::kNone;
  // With kThrottled. The default is the only limit of the core.
  ThrottleCause cause = ThrottleCause::kAppendsInFlight;
  int32_t producer_epoch = 0;
  int64_t expected_sequence = 0;
  Offset committed_end;
  // With kCommitted: the offset of the batch, and the leader epoch in which it was appended.
  Offset base_offset;
  Epoch epoch;
  // The batch was in the log already, from an earlier attempt.
  bool duplicate = false;
  LeaderHint hint;
  // With kFencedLeaderEpoch: no attempt of this producer's batch is in the log, or ever will be.
  bool refuses_all_attempts = false;
};

// Appends the draft as one batch, after these checks:
//   1. this replica leads;
//   2. the producer's batch is not in the log yet. Otherwise the call gets the outcome of that
//      batch;
//   3. the leader epoch is `leader_epoch`;
//   4. the epoch and the sequence number of the producer are the expected ones;
//   5. `owner` is still bound;
//   6. `expected_offset` holds.
//
// The call is answered when the batch is committed. If `deadline` passes first, the outcome is
// kUnknown. If the deadline has passed before the shard takes up the call, the call is refused with
// kRequestTimedOut.
//
// The reason of a refusal may rest on records that are not committed yet. If the deadline passes or
// the leadership is lost in the meantime, the call is refused with kNotLeaderOrFollower.
struct AppendCall {
  PartitionId partition;
  // If the draft has a producer stamp, its values must be in range (record_batch.h).
  BatchDraft draft;
  // If present, the batch is appended only in this epoch.
  std::optional<Epoch> leader_epoch;
  MonoTime deadline = kNever;
  std::function<void(AppendResult)> done;
  // If present, the batch is appended only if the log reaches this offset and no record of a client
  // lies at or above it.
  std::optional<Offset> expected_offset;
  // Records whose keys are not in the draft need not break `expected_offset` (key_windows.h).
  bool same_keys = false;
  // With `same_keys`: if there are any, these keys count instead of those of the draft.
  std::vector<std::string> checked_keys = {};
  // An earlier attempt with the draft's stamp may be in the log. If a full table may have forgotten
  // the producer, the call is refused with kUnknownProducer.
  bool retry = false;
  // With `retry`: the log was committed up to here before the first attempt.
  OffsetAndEpoch committed_before = {};
  // The call appends nothing, so the draft needs only its stamp and its count. If all checks pass,
  // the leader refuses at once, with neither `error` nor `refusal`.
  bool only_looks_up = false;
  // The batch renews or expires leases, which it also does if it commits after the deadline.
  bool useful_if_late = false;
  // If present, the batch is appended only while a name is bound to this producer and epoch. Unlike
  // a stamp, it takes no sequence number.
  std::optional<BoundProducer> owner = std::nullopt;
};

// --- InitProducer

// The outcome of appending the binding. Its `refusal` is kStorageFull or kFilesLost.
struct BindProducerResult : AppendResult {
  // With kCommitted, this and `producer_epoch` are those of the binding.
  int64_t producer_id = 0;
};

// Gives the producer of this name its next epoch, by a control record in the partition's log. A new
// name also gets an id. The call is answered when the record is committed. From then on, batches of
// all lower epochs are refused.
struct BindProducerCall {
  PartitionId partition;
  // 1 to kProducerNameMax bytes.
  std::string name;
  MonoTime deadline = kNever;
  std::function<void(BindProducerResult)> done;
};

// --- Lead

struct BindingResult {
  BindingReport report;
  // With kRefused, one of these says why.
  raft::RaftError error = raft::RaftError::kNone;
  // kStorageFull, kFilesLost or kRestoring.
  AppendRefusal refusal = AppendRefusal::kNone;
  LeaderHint hint;
  // As in AppendResult.
  ThrottleCause cause = ThrottleCause::kAppendsInFlight;
};

// Writes a grant, if the name is bound as the call expects. Otherwise the call is answered like a
// WhoIsBoundCall. Only the leader takes it.
struct BindIfCall {
  PartitionId partition;
  // 1 to kProducerNameMax bytes.
  std::string name;
  ConditionalBind conditional_bind;
  MonoTime deadline = kNever;
  std::function<void(BindingResult)> done;
};

// Asks who has the name. The leader answers when that binding is committed, and when it has proved
// that it led when the call came (read_rounds.h). The call writes nothing and steps no replica.
struct WhoIsBoundCall {
  PartitionId partition;
  std::string name;
  MonoTime deadline = kNever;
  std::function<void(BindingResult)> done;
};

// --- Read

// The fate of the records that a reader has seen (reader_positions.h).
enum class PositionFate {
  // No recovery from a lost majority has taken any of them, as far as this replica knows.
  kKept,
  // A recovery has given up some of them.
  kLost,
  // The replica cannot tell yet, because it is behind the reader or behind the recovery.
  kUndecided,
  // No replica can tell any more, because the log now begins behind the recovery.
  kTrimmed,
};

struct ReadResult : ReplicaStatus {
  // Whole batches in order, all below `exposed`. The first one contains the offset that was asked
  // for.
  std::vector<RecordBatch> batches;
  // The offset to ask for next.
  Offset next;
  // True if a leader has named the watermark since this process opened the replica. False if the
  // watermark comes from the disk.
  bool watermark_named = false;
  // The reader has missed records that are gone. It must forget its state, read all of `image`, and
  // go on at `next`, which is the end of the image. A reader that has missed only control records
  // is not told this: its batches begin at log_start.
  bool below_log_start = false;
  // Of ReadCall::position. With kLost and kUndecided the error is kBrokerNotAvailable. A reader
  // with kTrimmed gets `below_log_start`.
  PositionFate fate = PositionFate::kKept;
  // The epoch for the position of a reader that has not taken `batches` yet; 0 if it is not known.
  Epoch last_epoch = {};
};

// Reads committed records from this replica, which need not be the leader. The call is answered
// when there is a record at `from`, when the epoch or the high watermark is no longer the one that
// the caller has seen, or without records at the deadline.
struct ReadCall {
  PartitionId partition;
  Offset from;
  size_t max_bytes = 0;
  MonoTime deadline;
  // The values that the caller was told last. If one of them is absent, the call is answered at
  // once.
  std::optional<Offset> seen_high_watermark;
  std::optional<Epoch> seen_epoch;
  std::function<void(ReadResult)> done;
  // The reader is in the middle of a stream, or has just read an image. It gets records while the
  // log holds them, even if a newer image stands for them.
  bool continues = false;
  // The end of the records that the reader has seen, and the epoch of the last one. With epoch 0
  // nothing is checked.
  OffsetAndEpoch position = {};
  // Replaces the two `seen_` fields; the deadline may be kNever. A call that finds no records waits
  // until ReplicaStatus::Version differs from this one, even on a loading replica. It fails with
  // kRequestTimedOut if the replica's role stays unsynced for seconds.
  std::optional<ReplicaStatus> seen = std::nullopt;
  // With `seen`: once this object is destroyed, the shard drops the call without an answer.
  std::weak_ptr<const void> owner = {};
  // See storage::ReadTurn. It runs only if the records are not cached.
  std::function<bool()> renew = nullptr;
};

struct ReadImageResult {
  // Never kPositionOutOfRange for a position up to the size. After kSnapshotNotFound the reader
  // must begin again, here or at another replica.
  SnapshotError error = SnapshotError::kNone;
  std::string bytes = {};
};

// Reads up to `max_bytes` of an image that this replica holds. The image, and within limits the log
// above it, stay while somebody reads it.
struct ReadImageCall {
  PartitionId partition;
  ImageId image;
  uint64_t position = 0;
  size_t max_bytes = 0;
  std::function<void(ReadImageResult)> done;
  // See storage::ReadTurn.
  std::function<bool()> renew = nullptr;
};

// --- Moving the start of a log

enum class StartRefusal {
  kNone,
  // The policy of the topic does not allow the call, or the partition awaits no restored image.
  kWrongPolicy,
  // The offset lies above `high_watermark`.
  kAboveWatermark,
  // The upload does not end above the adopted image.
  kNotNewer,
  kInsideBatch,
  kProducerFenced,
  kUnknownProducer,
  // The bytes do not have the size or the digest that was announced.
  kWrongDigest,
  // Another upload to the partition is in progress.
  kSuperseded,
  kStorageFull,
  kRestoring,
  // The image includes records that a recovery from a lost majority has discarded.
  kRecordsLost,
};

struct StartResult {
  // After any of these errors the start may move or not, and the call may be repeated:
  // kNotLeaderOrFollower, kRequestTimedOut, kThrottled, kUnknownTopicOrPartition.
  raft::RaftError error = raft::RaftError::kNone;
  StartRefusal refusal = StartRefusal::kNone;
  LeaderHint hint = {};
  // The adoption is committed, and in force for the readers of this replica.
  bool adopted = false;
  // For an upload that is not adopted yet: the position that the next call must have.
  uint64_t position = 0;
  // The adopted image, and the watermark.
  ImageId image = {};
  Offset high_watermark = {};
};

// Deletes the records below `before` from a partition with the policy `delete`. Only the leader
// takes the call. It succeeds if they are gone already. Restored records go only all together, so
// `image.kind` stays kRestored if `before` lies among them.
struct TrimCall {
  PartitionId partition;
  Offset before;
  MonoTime deadline = kNever;
  std::function<void(StartResult)> done;
};

// One piece of an upload to the leader. An upload begins with a call at position 0, and has one
// call out at a time. Bytes at an unexpected position are ignored. The call that completes the
// image is answered when the image is adopted. If it is adopted already, any call says so.
struct UploadCall {
  PartitionId partition;
  // kUpload or kRestored, with size and digest.
  ImageId image;
  // Required for kUpload. The sequence number is ignored.
  std::optional<ProducerStamp> producer;
  uint64_t position = 0;
  std::string bytes;
  MonoTime deadline = kNever;
  std::function<void(StartResult)> done;
  // The epoch of the uploader's position at the end of the image. With 0 nothing is checked.
  Epoch last_epoch = {};
};

// --- Describe

// A change of the voters that is in the log and not known to be committed.
struct PendingVoterChange {
  ReplicaKey replica;
  // False if the replica is removed.
  bool added = false;
  Offset offset;
};

struct PartitionDescription : ReplicaStatus {
  PartitionId partition;
  // True if this replica leads, or if its leader answers it.
  bool hears_leader = false;
  VoterSet voters;
  // The oldest voter set that this replica knows.
  VoterSet first_voters;
  std::optional<std::string> quarantine;
  // Only from the leader: all voters and observers. Their times must be compared with `now`.
  std::vector<raft::ReplicaDescription> replicas;
  MonoTime now;
  // The bytes of the log above the start.
  std::optional<uint64_t> log_bytes = std::nullopt;
  bool log_bytes_estimated = false;
  std::optional<OffsetAndEpoch> promised_end = std::nullopt;
  // Why the start cannot move, for people. Empty if nothing is wrong.
  std::string alarm = {};

  // The latest voter set below the watermark; absent if this replica knows none.
  std::optional<VoterSet> committed_voters = std::nullopt;
  std::optional<PendingVoterChange> pending_change = std::nullopt;
  // The version in the last PlanCall; absent before the first one. The fields below speak of that
  // plan.
  std::optional<Offset> plan_version = std::nullopt;
  // Only from the leader: the committed voters are those of the plan, with its version.
  bool plan_done = false;
  // Only from the leader: why it changes no voter now, and the same for people.
  std::optional<raft::PlanWait> plan_wait = std::nullopt;
  std::string plan_wait_text = {};
  // The plan does not assign this replica, and a committed set of at least that version lacks it.
  // So only a newer plan can make it a voter, and it may be deleted.
  bool released = false;
  // The epoch for the position of a reader that has read `image`.
  Epoch image_epoch = {};
  // The latest time that a leader has given a batch of this log; 0 if there is none.
  int64_t log_time_ms = 0;
  bool compacted = false;
  // The bytes from the adopted start to the next point, or to the log's end if there is none.
  uint64_t oldest_segment_bytes = 0;
};

// Describes the replica of this node.
struct DescribeCall {
  PartitionId partition;
  std::function<void(PartitionDescription)> done;
  // True: only the leader answers, and only after it has proved that it led when the call came.
  // Then `high_watermark` covers every record that was acknowledged before the call. Otherwise the
  // error is kNotLeaderOrFollower, or kRequestTimedOut at the deadline.
  bool linearizable = false;
  // Only for linearizable calls; others are answered at once.
  MonoTime deadline = kNever;
};

// --- Leadership

using Subscriber = std::function<void(const ReplicaStatus&)>;

// Reports the status of a replica at once, and again whenever ReplicaStatus::Leadership changes. A
// new watermark is no such change. A role is reported only after it is synced. The error of a
// quarantined replica is kBrokerNotAvailable.
//
// The last report has the error kUnknownTopicOrPartition: the replica is not open, or no longer.
// The caller ends the subscription earlier by destroying the function, but a report may be running
// then.
struct SubscribeCall {
  PartitionId partition;
  std::weak_ptr<const Subscriber> subscriber;
};

// If the replica leads, it begins to hand over to `preferred`, or to the best successor if none is
// given (raft::HandOverRequested). The attempt may fail, so the caller must look for its outcome.
// `done` gets kBrokerNotAvailable if `preferred` does not follow this leader.
struct ResignCall {
  PartitionId partition;
  std::optional<ReplicaKey> preferred;
  std::function<void(raft::RaftError, LeaderHint)> done;
};

// --- Replicas of this node

// Creates a replica in this node's data directory, and opens it. `done` runs when this is synced.
struct BirthCall {
  PartitionId partition;
  // Present only if the catalog's creation record names exactly this replica key.
  std::optional<VoterSet> initial_voters;
  // The election state that the tombstone of an earlier replica has kept; epoch 0 if there is none.
  ElectionState election;
  std::vector<ReplicaKey> discovery_peers;
  // The place of this replica among the initial voters, in the order of the assignment. The first
  // one campaigns at once, the others after different delays. Absent if this replica is not an
  // initial voter.
  std::optional<size_t> position;
  std::function<void()> done;
  CleanupPolicy policy = {};
  // Only for a restored partition: the start that it is born with. Offset and epoch are at least 1.
  std::optional<OffsetAndEpoch> origin = std::nullopt;
};

// Deletes a replica from this node's data directory, except its election state: the node must
// remember its votes. `done` runs when this is synced.
struct BuryCall {
  PartitionId partition;
  // Gets the election state that stays on the disk. Absent if no such replica is open. The shard
  // then knows nothing of its votes, and the caller must keep what it knows.
  std::function<void(std::optional<ElectionState>)> done;
};

// Stores that this node has created and deleted all replicas as the catalog demands below
// `position`. These changes must be synced already.
struct CatalogPositionCall {
  Offset position;
};

// Deletes the tombstone of a replica whose topic was deleted. Ignored if the replica is open.
struct ForgetCall {
  PartitionId partition;
};

// Tells a replica the settings of its topic. They are not stored, so each start of the process must
// tell them again.
struct PolicyCall {
  PartitionId partition;
  CleanupPolicy policy;
  // For `compact`: the leader folds even a short log if its image ends below this offset. The
  // catalog asks for that when most of its records are dead.
  Offset fold_below = {};
  // False while the catalog lacks the topic, as during its rebuild. `policy` then only keeps all
  // records, and the topic may be a compacted one.
  bool is_known = true;
};

// Asks the leader of a compacted partition to compact the records below an offset, even if the log
// is short. Ignored by other replicas.
struct CompactCall {
  PartitionId partition;
  Offset below;
};

// Tells a replica which voters its partition should have. A leader follows the plan. The call must
// come only after the partition was created.
// The plan is not stored, so each start of the process must tell it again. A plan of a lower
// version than the last one is ignored.
//
// The replicas of the plan replace those of the last DiscoveryCall. For `__metadata` both count.
struct PlanCall {
  PartitionId partition;
  raft::VoterPlan plan;
};

// Tells a shard how new this node's catalog is. Each shard needs the call, after the PolicyCalls of
// that catalog. Lower values than earlier ones are ignored.
struct CatalogViewCall {
  // The committed format level. The shard stores it before it acts by it.
  uint32_t format_level = 0;
  // Retention deletes records only before this time, because the settings may be out of date
  // afterwards.
  MonoTime fresh_until = MonoTime::min();
};

enum class RefillVerdict {
  // The replica has given up its log.
  kBegun,
  kUnknownPartition,
  kNotQuarantined,
  // The replica may have forgotten a vote. Its directory must be replaced.
  kElectionDamaged,
  // The partition has no other replica.
  kNoPeer,
  // No leader has answered in time, and no voter has shown a log that reaches the end of this one.
  kNoSource,
  // No leader has answered in time, and the damage hides where the log ended.
  kEndUnknown,
};

// An operator demands that a quarantined replica gives up its log and loads that of its leader.
// Damage on the disk needs no such call while a majority holds the log. `done` runs when the
// refill begins, or when the replica has asked in vain for three fetch timeouts.
struct RefillCall {
  PartitionId partition;
  std::function<void(RefillVerdict)> done;
};

// Tells a replica that its partition was recovered from a lost majority, beginning with `epoch`. A
// replica of an earlier generation is superseded. Ignored if the replica is not open.
struct RecoveryCall {
  PartitionId partition;
  Epoch epoch;
};

// Tells a replica which other replicas may know its leader.
struct DiscoveryCall {
  PartitionId partition;
  std::vector<ReplicaKey> peers;
};

// Prepares for the end of the process: all leaders resign, and all replicas refuse requests that
// only a leader can serve. They go on voting. `done` runs when each of them has a successor or
// needs none.
struct ShutdownCall {
  std::function<void()> done;
};

// Hands over all partitions that are led here, because the disk does not answer.
struct ResignAllCall {};

// Reports the room on the disk. While there is less than plenty, the call is repeated every second:
// a leadership can be handed over only to a node that has room and all committed records, and there
// may be none yet.
struct DiskRoomCall {
  DiskRoom room = DiskRoom::kPlenty;
  // The bytes that await compaction fill the space that is left for them. This repeats the call
  // too.
  bool compact_early = false;
};

// Pairs of nodes of which the first cannot connect to the second.
using Cuts = std::set<std::pair<NodeId, NodeId>>;

// Reports all cuts that are known now, whenever they change. They decide only which voters are
// described as sound.
struct CutsCall {
  Cuts cuts;
};

using ShardCall =
    std::variant<AppendCall, BindProducerCall, ReadCall, DescribeCall, ResignCall, BirthCall,
                 BuryCall, CatalogPositionCall, DiscoveryCall, ShutdownCall, ResignAllCall,
                 DiskRoomCall, ReadImageCall, TrimCall, UploadCall, ForgetCall, PolicyCall,
                 CatalogViewCall, RefillCall, RecoveryCall, PlanCall, CutsCall, BindIfCall,
                 WhoIsBoundCall, SubscribeCall, CompactCall>;

}  // namespace quorum::shard
