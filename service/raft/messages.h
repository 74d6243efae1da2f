// The peer RPCs of one partition as plain structs (docs/internals/protocol.md, "Calls between
// nodes"). On the wire one request carries many partitions, and the fields that are the same for
// all of them are in its envelope. The shard copies those fields into each struct.
//
// A peer may send any value. Each handler checks the ranges of a request before it changes any
// state.
//
// Thread: plain values.

#pragma once

#include <optional>
#include <variant>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/log_point.h"
#include "service/raft/errors.h"

namespace quorum::raft {

// The part that all answers have in common (docs/internals/protocol.md, "Checks of a request"): the
// result of the request, the epoch of the replica that answers, and the leader of that epoch, if
// the replica knows it.
struct ResponseHeader {
  RaftError error = RaftError::kNone;
  Epoch epoch;
  std::optional<ReplicaKey> leader;
};

// Vote (KIP-595), and the pre-vote of KIP-996.
struct VoteRequest {
  ReplicaKey candidate;
  // The replica that should receive the request.
  ReplicaKey voter;
  // In a vote the new epoch of the candidate. In a pre-vote the present epoch of the sender.
  Epoch epoch;
  // The end of the candidate's log and the epoch of its last record.
  OffsetAndEpoch log_end;
  bool pre_vote = false;
};

struct VoteResponse {
  ResponseHeader header;
  bool granted = false;
};

// BeginQuorumEpoch (KIP-595): a leader announces itself.
struct BeginQuorumEpochRequest {
  ReplicaKey leader;
  ReplicaKey voter;
  Epoch epoch;
};

struct BeginQuorumEpochResponse {
  ResponseHeader header;
};

// EndQuorumEpoch (KIP-595): a leader resigns and names its successors, the best one first.
struct EndQuorumEpochRequest {
  ReplicaKey leader;
  ReplicaKey voter;
  Epoch epoch;
  std::vector<ReplicaKey> preferred_successors;
};

struct EndQuorumEpochResponse {
  ResponseHeader header;
};

// Whether a fetcher knows the high watermark, and wants to learn of a new one (KIP-1166).
enum class KnownHighWatermark {
  // The fetcher does not want an answer only because the watermark has risen.
  kNotAsked,
  // The fetcher knows no watermark yet.
  kUnknown,
  // The fetcher knows the watermark in FetchRequest::high_watermark.
  kKnown,
};

// The running digest of a log at one of its points.
struct PointDigest {
  Offset point;
  uint64_t digest = 0;

  bool operator==(const PointDigest&) const = default;
};

// The facts of a follower that its leader needs to move the start of the log, or to change the
// voters.
struct ReplicaReport {
  // At the newest committed point; absent if there is none.
  std::optional<PointDigest> log;
  // The image that the follower holds for the open offer.
  std::optional<ImageId> image;
  // Only while the follower waits to become a voter: the voters that have lately connected to its
  // address, rising.
  std::vector<NodeId> reached_by = {};
  // The log of the follower rests on a restored image, which it holds.
  bool restored = false;

  bool operator==(const ReplicaReport&) const = default;
};

// How far a replica has come with replacing a log that it cannot use.
enum class Refill {
  kNone,
  // The replica is quarantined, and asks whether it may give up its log. The position in its Fetch
  // has no meaning. The answer always has an error, and `leader_end` if the leader allows it.
  kAsking,
  // The same on the command of an operator, who accepts that no majority may hold the log.
  kDemanding,
  // The replica is below its promised end. Its earlier acknowledgements no longer count.
  kRefilling,
};

// Fetch (KIP-595). A follower uses it to get records, to acknowledge them, to find the point where
// its log differs from the leader's, to learn the watermark, and to find the leader.
struct FetchRequest {
  // Absent for an anonymous reader. The leader serves it and keeps no progress for it.
  std::optional<ReplicaKey> replica;
  // The start of the fetcher's process. After a restart the fetcher may have lost the end of its
  // log. A lower offset of the same start is an old request that arrives late.
  Incarnation replica_incarnation;
  Epoch current_leader_epoch;
  // The end of the fetcher's log. The fetcher has synced everything below it, so it also
  // acknowledges these records.
  Offset fetch_offset;
  // The epoch of the record before fetch_offset; 0 if there is none.
  Epoch last_fetched_epoch;
  KnownHighWatermark known_high_watermark = KnownHighWatermark::kNotAsked;
  Offset high_watermark;
  // Nobody reads at the fetcher's node, so the leader may tell a new watermark
  // Config::watermark_delay later.
  bool watermark_may_wait = false;
  // If false, the leader answers at once, even without new records.
  bool may_wait = true;
  // The start whose snapshot the fetcher is loading. Such a Fetch is a sign of life and
  // acknowledges nothing.
  std::optional<OffsetAndEpoch> loading = std::nullopt;
  Refill refill = Refill::kNone;
  ReplicaReport report = {};
  // The fetcher has taken the last response whole, so the leader may go on after what it has sent.
  bool continues = false;
  // No request has arrived: the leader repeats a standing Fetch at the position that it has sent.
  // That is neither an acknowledgement nor a sign of life.
  bool parked_again = false;
};

// The header of a batch, which is all that the protocol needs of it.
struct BatchSummary {
  Offset base_offset;
  Offset last_offset;
  Epoch epoch;
  // The voter set, if the batch holds a voters record.
  std::optional<VoterSet> voters;

  Offset next_offset() const { return last_offset + 1; }
};

// The result of a Fetch: nothing new, whole batches in order, or the point at which the fetcher
// must cut its log.
struct FetchedNothing {};
struct FetchedBatches {
  std::vector<BatchSummary> batches;
};
struct FetchedDivergence {
  OffsetAndEpoch point;
};

// The leader's log begins at `start`, and the fetcher's log does not reach it. The fetcher must
// load the snapshot.
struct FetchedSnapshot {
  OffsetAndEpoch start;
};

// The part of the leader's log that a response to a standing Fetch covers. It may be empty.
struct FetchSpan {
  OffsetAndEpoch from;
  Offset to;
};

struct FetchResponse {
  ResponseHeader header;
  // Absent until the leader has committed a record of its epoch.
  std::optional<Offset> high_watermark;
  std::variant<FetchedNothing, FetchedBatches, FetchedDivergence, FetchedSnapshot> payload;
  // While the leader has no watermark yet: the offset up to which it knows that earlier leaders
  // have committed.
  std::optional<Offset> committed = std::nullopt;
  // Only for a fetcher that refills or asks to: the leader's log end. Everything that the fetcher
  // has ever acknowledged lies below it.
  std::optional<OffsetAndEpoch> leader_end = std::nullopt;
  // Absent if the response begins at the offset of its Fetch.
  std::optional<FetchSpan> span = std::nullopt;
};

using PeerMessage =
    std::variant<VoteRequest, BeginQuorumEpochRequest, EndQuorumEpochRequest, FetchRequest>;

}  // namespace quorum::raft
