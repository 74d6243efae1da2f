// The peer RPCs as the shard knows them. Each request is a batch with one entry per partition. All
// its partitions are of one shard, and the fields that are the same for all of them are in one
// envelope (docs/internals/protocol.md, "Batches and fetch sessions"). The gRPC transport converts
// these structs to quorum.v1 messages and back. The simulator passes them on as they are.
//
// Thread: plain values, moved between threads.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/cluster/known_address.h"
#include "base/cluster/process_start.h"
#include "base/digest.h"
#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/log_point.h"
#include "base/time.h"
#include "service/raft/messages.h"
#include "service/shard/api/disk_room.h"
#include "service/shard/shared/peer_windows.h"

namespace quorum::shard {

// Incarnations at or above this limit are refused, because no data directory has so many starts. If
// a peer believed such a number, it would take all real starts of that node for old ones, and
// refuse them permanently.
inline constexpr Incarnation kIncarnationLimit{uint64_t{1} << 62};

struct PeerIdentity {
  ReplicaKey key;
  // The number of the process's start. Absent if the sender does not know the start of the receiver
  // yet.
  std::optional<Incarnation> incarnation;
  // Set only for the sender or the responder: the nonce of its start, the number of its newest
  // synced write, and its earlier starts. The earlier starts are left out within a fetch session,
  // because both ends have exchanged them when it was opened
  // (base/cluster/process_start.h).
  uint64_t nonce = 0;
  uint64_t write = 0;
  std::vector<PastStart> past = {};
};

struct Envelope {
  std::string cluster_id;
  PeerIdentity from;
  PeerIdentity to;
  Lane lane;
};

struct VoteEntry {
  PartitionId partition;
  Epoch epoch;
  OffsetAndEpoch log_end;
  bool pre_vote = false;
};
struct VoteBatch {
  std::vector<VoteEntry> entries;
};

// A new process asks whether its start counts at the receiver (witnesses.h). The answer is an empty
// HeaderAnswer, or a refusal.
struct StartQuestion {};

struct BeginEntry {
  PartitionId partition;
  Epoch epoch;
};
struct BeginBatch {
  std::vector<BeginEntry> entries;
};

struct EndEntry {
  PartitionId partition;
  Epoch epoch;
  std::vector<ReplicaKey> preferred_successors;
};
struct EndBatch {
  std::vector<EndEntry> entries;
};

struct FetchEntry {
  PartitionId partition;
  // Withdraws the partition from the session: the sender no longer claims to follow it. The other
  // fields are ignored.
  bool withdraw = false;
  Epoch current_leader_epoch;
  Offset fetch_offset;
  Epoch last_fetched_epoch;
  raft::KnownHighWatermark known_high_watermark = raft::KnownHighWatermark::kNotAsked;
  Offset high_watermark;
  // See raft::FetchRequest.
  bool watermark_may_wait = false;
  std::optional<OffsetAndEpoch> loading = std::nullopt;
  raft::Refill refill = raft::Refill::kNone;
  raft::ReplicaReport report = {};
  bool continues = false;
};

// The most requests of a fetch session in flight, before and after its first response with `more`.
constexpr uint32_t RequestsOutMax(bool has_stood) { return has_stood ? 64 : 2; }
// The least credit that a response with `more` costs, or envelopes could fill a slow link.
inline constexpr size_t kResponseCostMin = 256;

// The place of a request in its fetch session (follower_session.h).
struct SessionRequestPlace {
  // Chosen by the follower. It is higher than the ids of all earlier sessions that the same start
  // of the follower has opened with this node.
  uint64_t session_id = 0;
  // The request that opens the session has number 1, and each later one has the next number.
  uint64_t request_number = 0;
  // The number of the newest answer that the follower had received when it sent this request; 0 if
  // there was none. It proves that this request was sent after that answer (read_rounds.h).
  uint64_t newest_answer_seen = 0;
  uint32_t lane_count = 0;
  // The room on the follower's disk. If there is none, the leader sends hardly any records except
  // those of the catalog (leader_session.h).
  DiskRoom disk_room = DiskRoom::kPlenty;
  // The follower's clock, in milliseconds since the Unix epoch. Retention by time needs a majority
  // of clocks that agree.
  std::optional<int64_t> wall_time_ms = std::nullopt;
  // The most bytes of records that the line carries in time. A larger batch comes in pieces of this
  // size. Zero asks for whole batches.
  size_t piece_bytes = 0;
  // The session also carries every lane_stride-th lane above that of the envelope. 0: no others.
  uint32_t lane_stride = 0;
  // FetchBatch::max_bytes is also a credit for sending ahead (send_credit.h).
  bool standing = false;
};

// The replica that the envelope names. Its Fetch acknowledges records.
struct AsReplica {};
// A node that reads for its controller. The envelope names no sender, and the start of the node is
// not judged, because such a read acknowledges nothing.
struct AsNode {
  ReplicaKey key;
};
// An anonymous reader. The envelope names no sender.
struct AsAnybody {};
using Fetcher = std::variant<AsReplica, AsNode, AsAnybody>;

inline bool IsReplica(const Fetcher& fetcher) { return std::holds_alternative<AsReplica>(fetcher); }

struct FetchBatch {
  // Absent for a single Fetch as in KIP-595. Such a Fetch says nothing about the partitions that it
  // leaves out.
  std::optional<SessionRequestPlace> session;
  Fetcher fetcher = AsReplica{};
  Duration max_wait = Duration::zero();
  size_t max_bytes = 0;
  std::vector<FetchEntry> entries;
  // Otherwise the answers have only plain batches.
  bool accepts_compressed = false;
};

// Asks for a piece of a snapshot (base/log/snapshot_codec.h), or of an image alone. Any
// replica that holds the bytes answers, because they are equal everywhere.
struct SnapshotEntry {
  PartitionId partition;
  // The start whose snapshot is wanted, or the image.
  std::variant<OffsetAndEpoch, ImageId> wanted;
  uint64_t position = 0;
};

// FetchSnapshot (KIP-630).
struct SnapshotBatch {
  Fetcher fetcher = AsReplica{};
  // For all entries together. The first entries get their bytes first, and later ones may get none.
  size_t max_bytes = 0;
  std::vector<SnapshotEntry> entries;
};

using LaneRequestBody =
    std::variant<VoteBatch, BeginBatch, EndBatch, FetchBatch, SnapshotBatch, StartQuestion>;

struct LaneRequest {
  Envelope envelope;
  LaneRequestBody body;
  // The address of the sender, only in BeginQuorumEpoch and EndQuorumEpoch. The transport writes
  // and reads it, and the shard does not use it.
  std::string sender_address{};
};

// An answer of Vote, BeginQuorumEpoch or EndQuorumEpoch for one partition.
struct HeaderEntry {
  PartitionId partition;
  raft::ResponseHeader header;
  // False if the epoch in the header has no meaning, because the answer does not come from a
  // replica. For example, the partition is not open there.
  bool has_epoch = true;
  // Vote only.
  bool granted = false;
};
struct HeaderAnswer {
  std::vector<HeaderEntry> entries;
};

struct FetchAnswerEntry {
  PartitionId partition;
  raft::ResponseHeader header;
  // If false, the answer does not tell the epoch of the replica. NOT_LEADER_OR_FOLLOWER then only
  // withdraws the partition from the session, and the real answer follows. Any other error is the
  // final answer (ADR 0006).
  bool has_epoch = true;
  std::optional<Offset> high_watermark;
  // See raft::FetchResponse.
  std::optional<Offset> committed;
  Offset log_start;
  std::vector<RecordBatch> batches;
  // Set by the receiver if more batches have come, and the first of these is damaged.
  bool damaged = false;
  std::optional<OffsetAndEpoch> diverging;
  // See raft::FetchedSnapshot and raft::FetchResponse.
  std::optional<OffsetAndEpoch> snapshot = std::nullopt;
  std::optional<OffsetAndEpoch> leader_end = std::nullopt;
  // Set if the follower has reported another digest than the leader and a majority: their digest.
  std::optional<raft::PointDigest> majority_digest = std::nullopt;
  // See raft::FetchResponse.
  std::optional<raft::FetchSpan> span = std::nullopt;
};

enum class SessionError {
  kNone,
  kSessionIdNotFound,
  kInvalidSessionEpoch,
  kInconsistentLaneCount,
  kInvalidRequest,
};

struct SessionAnswerPlace {
  uint64_t session_id = 0;
  // The answers of a session are numbered from 1, in the order in which they are sent.
  uint64_t answer_number = 0;
  uint64_t request_number = 0;
  SessionError error = SessionError::kNone;
  // The leader has news that this answer does not carry, so the answer confirms no watermark.
  bool incomplete = false;
  // The leader's ShardConfig::shard_count.
  uint32_t shard_count = 0;
  // The standing request stays open, and gets another response.
  bool more = false;
};

// No node accepts a batch of this size, so no piece may announce one.
inline constexpr uint64_t kPiecedBatchBytesMax = 32 << 20;

// A part of a batch that is too large for one answer. The pieces come in order. The answer with the
// last one also has the entry of the partition, without records.
struct BatchPiece {
  PartitionId partition;
  uint64_t position = 0;
  // Of the whole batch.
  uint64_t size = 0;
  std::string bytes;
};

struct FetchAnswer {
  std::optional<SessionAnswerPlace> session;
  std::vector<FetchAnswerEntry> entries;
  std::optional<BatchPiece> piece = std::nullopt;
};

enum class SnapshotError {
  kNone,
  kUnknownTopicOrPartition,
  // This replica has another start, or does not hold the image.
  kSnapshotNotFound,
  kPositionOutOfRange,
  // The budget for snapshots is used up, or the disk is busy. Ask again later.
  kThrottled,
};

struct SnapshotPiece {
  PartitionId partition;
  SnapshotError error = SnapshotError::kNone;
  // Of the whole snapshot or image. A reader must begin again if the digest changes.
  Digest digest = {};
  uint64_t size = 0;
  uint64_t position = 0;
  // A piece of a snapshot never reaches from the head into the image.
  std::string bytes = {};
};

// One piece for each entry, in the order of the request.
struct SnapshotAnswer {
  std::vector<SnapshotPiece> entries;
};

// Why a request was refused as a whole. No replica has seen any part of it.
enum class EnvelopeError {
  kInconsistentClusterId,
  kInvalidRequest,
  kThrottled,
  // The data directory of the sender has forgotten writes that the receiver knows of, for example
  // because it is an old copy (known_starts.h).
  kFencedStart,
  // The receiver has just started, and does not vote yet (witnesses.h).
  kAwaitsVoters,
  // The receiver was away for too many starts of the sender to tell whether the present one counts.
  kCannotJudgeStart,
};
struct RefusedRequest {
  EnvelopeError error = EnvelopeError::kInvalidRequest;
};

using LaneResponseBody = std::variant<HeaderAnswer, FetchAnswer, RefusedRequest, SnapshotAnswer>;

struct LaneResponse {
  PeerIdentity responder;
  LaneResponseBody body;
  // The addresses of the leaders that the entries name. The transport writes and reads them, and
  // the shard does not use them.
  std::vector<KnownAddress> addresses{};
  // The responder's clock. Only answers to Vote carry it.
  std::optional<int64_t> wall_time_ms = std::nullopt;
};

// The bytes of records and snapshots in an answer; with `only`, those of that partition. Whole
// batches count with their plain size, as in all budgets.
size_t CarriedBytes(const FetchAnswer& answer, std::optional<PartitionId> only = std::nullopt);
size_t CarriedBytes(const LaneResponse& response, std::optional<PartitionId> only = std::nullopt);
// CarriedBytes in the form that travels.
size_t BytesOnLink(const LaneResponse& response);
// Drops the compressed forms, for a fetcher that has not asked for them.
void KeepPlain(std::vector<RecordBatch>* batches);
// Whether another response to the same request follows.
bool HasMore(const LaneResponse& response);
// The outcome of a request, for PeerWindows::End.
std::optional<PeerWindows::Arrival> ArrivalOf(const std::optional<LaneResponse>& response,
                                              bool may_have_waited);

}  // namespace quorum::shard
