// Follows the catalog through another node, while this node's own replica of `__metadata` cannot be
// read because it is quarantined or far behind, or its disk fails. Otherwise this node would never
// learn that a partition was deleted. It would keep the data, and campaign for partitions that no
// other node has.
//
// This node sends an anonymous Fetch, as any reader does, to the voters of `__metadata` and the
// other known nodes in turn, until one of them names the leader. An anonymous Fetch acknowledges
// nothing, so the quarantined replica does not count in the quorum. Only records below the high
// watermark of the answer are applied. The leader cannot tell who sends such a Fetch, so this node
// also sends it empty reports. Otherwise the node would count as dead, and could be replaced.
//
// If the leader's log begins too late, this node fetches the head of its snapshot. The head says
// whether any record of the catalog was missed, and which image stands for it (loading.cc).

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "service/base/little_endian.h"
#include "service/base/snapshot_codec.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

constexpr size_t kAskedBytesMin = 64;
constexpr size_t kAskedBytesMax = 1 << 20;

// An answer that misses its deadline is thrown away, so on a thin line a fixed size would never
// arrive. The size doubles only after a full answer that took less than half of its time.
void FitAnswerBytes(ControllerState& state, MonoTime asked_at,
                    const std::optional<shard::LaneResponse>& response) {
  size_t& bytes = state.source.answer_bytes;
  const bool late = state.now - asked_at >= state.config.request_timeout / 2;
  if (!response.has_value()) {
    if (late) bytes = std::max(bytes / 4, kAskedBytesMin);
  } else if (!late && 2 * shard::CarriedBytes(*response) >= bytes) {
    bytes = std::min(2 * bytes, kAskedBytesMax);
  }
}

// The next node to ask. If an answer has named a leader, only every second question goes to it,
// because it may be outdated.
std::optional<ReplicaKey> NextRespondent(ControllerState& state) {
  CatalogSource& source = state.source;
  const size_t turn = source.next++;
  if (source.leader.has_value() && turn % 2 == 0) return source.leader;
  std::vector<ReplicaKey> others = source.peers;
  others.insert(others.end(), source.introduced.begin(), source.introduced.end());
  for (const auto& [id, broker] : state.catalog.brokers()) others.push_back(broker.key);
  const auto is_self = [&state](const ReplicaKey& key) { return key == state.config.self; };
  others.erase(std::remove_if(others.begin(), others.end(), is_self), others.end());
  if (others.empty()) return std::nullopt;
  return others[turn / 2 % others.size()];
}

// The committed batches that follow the last one that was read.
std::vector<RecordBatch> Committed(const ControllerState& state,
                                   const shard::FetchAnswerEntry& entry) {
  std::vector<RecordBatch> committed;
  Offset next = state.source.cursor.offset;
  for (const RecordBatch& batch : entry.batches) {
    if (batch.base_offset() != next || batch.next_offset() > *entry.high_watermark) break;
    next = batch.next_offset();
    committed.push_back(batch);
  }
  return committed;
}

// The records in the answer. Absent if it only helps to find the leader.
std::optional<shard::ReadResult> TakeFetched(ControllerState& state,
                                             const shard::FetchAnswerEntry& entry) {
  if (!entry.has_epoch) return std::nullopt;
  state.source.epoch = entry.header.epoch;
  state.source.leader = entry.header.leader;
  if (state.source.leader == state.config.self) state.source.leader.reset();
  if (entry.header.error != raft::RaftError::kNone || entry.diverging.has_value() ||
      entry.snapshot.has_value() || !entry.high_watermark.has_value()) {
    return std::nullopt;
  }
  shard::ReadResult read;
  read.batches = Committed(state, entry);
  read.exposed = *entry.high_watermark;
  read.high_watermark = entry.high_watermark;
  read.watermark_named = true;
  read.hint = shard::LeaderHint{entry.header.leader, entry.header.epoch};
  return read;
}

void TakeStart(ControllerState& state, const ReplicaKey& from, const LogStart& start) {
  state.read_at = state.now;
  if (state.catalog.position() < start.data_end()) {
    // The cursor stays, because the load may fail. The head is fetched again afterwards.
    BeginLoad(state, start.image, from);
    return;
  }
  state.source.cursor = start.point();
}

// Fetches the head of the snapshot of `start`, whose first bytes are `head`. Any failure leads back
// to an ordinary Fetch.
void FetchHead(ControllerState& state, const ReplicaKey& from, OffsetAndEpoch start,
               std::string head) {
  const shard::SnapshotEntry entry{kMetadataPartition, start, head.size()};
  auto done = [from, start, head = std::move(head)](ControllerState& owner,
                                                    const shard::SnapshotPiece& piece) mutable {
    if (piece.error != shard::SnapshotError::kNone || piece.bytes.empty()) return;
    head += piece.bytes;
    const absl::string_view bytes = head;
    const uint64_t size = bytes.size() < kSnapshotSizeBytes
                              ? kSnapshotSizeBytes
                              : ReadLittleEndian(bytes.substr(0, kSnapshotSizeBytes));
    if (size > kSnapshotHeadMax) return;
    if (bytes.size() < size) {
      FetchHead(owner, from, start, std::move(head));
      return;
    }
    if (DigestOf(bytes) != piece.digest) return;
    const absl::StatusOr<LogStart> decoded = DecodeLogStart(bytes.substr(kSnapshotSizeBytes));
    if (decoded.ok() && decoded->point() == start) TakeStart(owner, from, *decoded);
  };
  FetchPiece(state, from, entry, std::move(done));
}

shard::SnapshotPiece PieceOf(const shard::PeerResult& result, uint64_t position) {
  const auto* answer = result.response.has_value()
                           ? std::get_if<shard::SnapshotAnswer>(&result.response->body)
                           : nullptr;
  if (answer != nullptr && answer->entries.size() == 1) {
    const shard::SnapshotPiece& piece = answer->entries.front();
    if (piece.error != shard::SnapshotError::kNone || piece.position == position) return piece;
  }
  return shard::SnapshotPiece{kMetadataPartition, shard::SnapshotError::kThrottled};
}

void OnAnswer(ControllerState& state, const ReplicaKey& asked,
              const std::optional<shard::LaneResponse>& response) {
  state.reading = false;
  state.read_at = state.now + state.config.retry;
  if (!response.has_value() || response->responder.key != asked) return;
  const auto* answer = std::get_if<shard::FetchAnswer>(&response->body);
  if (answer == nullptr || answer->entries.size() != 1 ||
      answer->entries.front().partition != kMetadataPartition) {
    return;
  }
  const shard::FetchAnswerEntry& entry = answer->entries.front();
  if (entry.has_epoch && !FitsGeneration(state, entry.header.epoch)) return;
  const std::optional<shard::ReadResult> read = TakeFetched(state, entry);
  if (entry.snapshot.has_value()) FetchHead(state, asked, *entry.snapshot, "");
  if (!read.has_value()) return;
  TakeRead(state, *read);
  // After an answer with records there may be more, so the next question follows at once. After one
  // without records it would get the same answer.
  if (read->batches.empty()) state.read_at = state.now + state.config.retry;
}

shard::Envelope EnvelopeTo(const ControllerState& state, const ReplicaKey& respondent) {
  shard::Envelope envelope;
  envelope.cluster_id = state.config.cluster_id;
  envelope.to.key = respondent;
  envelope.lane = shard::LaneOf(kMetadataPartition, state.config.lane_count);
  return envelope;
}

shard::LaneRequest MakeQuestion(const ControllerState& state, const ReplicaKey& respondent) {
  shard::FetchEntry entry;
  entry.partition = kMetadataPartition;
  entry.fetch_offset = state.source.cursor.offset;
  entry.last_fetched_epoch = state.source.cursor.epoch;
  entry.current_leader_epoch = std::max(state.source.epoch, state.source.cursor.epoch);
  shard::FetchBatch batch;
  batch.anonymous = true;
  batch.max_bytes = state.source.answer_bytes;
  batch.entries.push_back(entry);
  return shard::LaneRequest{EnvelopeTo(state, respondent), std::move(batch)};
}

}  // namespace

void FollowElsewhere(ControllerState& state) {
  if (!state.source.report_at.has_value()) state.source.report_at = state.now;
  if (state.source.peers.empty()) ShowMetadataReplicas(state);
  const std::optional<ReplicaKey> respondent = NextRespondent(state);
  if (!respondent.has_value()) return;
  state.reading = true;
  Mailbox<Task>* mailbox = &state.mailbox;
  state.seams.transport.Send(
      MakeQuestion(state, *respondent), state.config.request_timeout,
      [mailbox, asked = *respondent, asked_at = state.now](shard::PeerResult result) {
        PostOwn(mailbox,
                [asked, asked_at, response = std::move(result.response)](ControllerState& owner) {
                  FitAnswerBytes(owner, asked_at, response);
                  OnAnswer(owner, asked, response);
                });
      });
}

// The reports have their own timer, because a question to a dead node takes a whole timeout. A
// report does not name its start, so only the registered process sends one.
MonoTime ReportAlive(ControllerState& state) {
  std::optional<MonoTime>& report_at = state.source.report_at;
  if (!report_at.has_value() || state.failed) return kNever;
  if (state.now < *report_at) return *report_at;
  report_at = state.now + state.config.fetch_timeout / 2;
  const std::optional<ReplicaKey>& leader = state.hint.leader;
  if (leader.has_value() && *leader != state.config.self && IsRegistered(state)) {
    state.seams.link.Report(*leader, PlanReport{state.config.self}, state.config.request_timeout);
  }
  return *report_at;
}

void FetchPiece(ControllerState& state, const ReplicaKey& from, const shard::SnapshotEntry& entry,
                PieceDone done) {
  shard::SnapshotBatch batch;
  batch.anonymous = true;
  batch.max_bytes = std::min(state.config.image_piece_bytes, state.source.answer_bytes);
  batch.entries.push_back(entry);
  state.reading = true;
  Mailbox<Task>* mailbox = &state.mailbox;
  state.seams.transport.Send(
      shard::LaneRequest{EnvelopeTo(state, from), std::move(batch)}, state.config.request_timeout,
      [mailbox, position = entry.position, asked_at = state.now,
       done = std::move(done)](shard::PeerResult result) {
        PostOwn(mailbox,
                [done, position, asked_at, answer = std::move(result)](ControllerState& owner) {
                  FitAnswerBytes(owner, asked_at, answer.response);
                  owner.reading = false;
                  owner.read_at = owner.now + owner.config.retry;
                  done(owner, PieceOf(answer, position));
                });
      });
}

}  // namespace quorum::controller
