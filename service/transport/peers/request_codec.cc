#include "service/transport/peers/request_codec.h"

#include <chrono>
#include <limits>
#include <optional>
#include <utility>
#include <variant>

#include "absl/status/status_macros.h"
#include "absl/strings/str_cat.h"
#include "service/rpc/enum_table.h"
#include "service/rpc/image_id_codec.h"
#include "service/shard/api/shard_api.h"
#include "service/transport/peers/point_codec.h"

namespace quorum::transport {
namespace {

using raft::KnownHighWatermark;

// Limits a value to the range of int32. The receiver limits these values further anyway.
int32_t ToInt32(int64_t value) {
  return static_cast<int32_t>(std::clamp<int64_t>(value, 0, std::numeric_limits<int32_t>::max()));
}

absl::StatusOr<ReplicaKey> DecodeKey(const v1::ReplicaKey& message) {
  if (const auto key = CheckedKey(message.node_id(), message.directory_id())) return *key;
  return absl::InvalidArgumentError("a replica key needs a node id and 16 bytes of directory id");
}

using WireEntry = v1::FetchRequest::Partition;
static_assert(static_cast<int>(raft::Refill::kNone) == WireEntry::REFILL_UNSPECIFIED);
static_assert(static_cast<int>(raft::Refill::kAsking) == WireEntry::REFILL_ASKING);
static_assert(static_cast<int>(raft::Refill::kDemanding) == WireEntry::REFILL_DEMANDING);
static_assert(static_cast<int>(raft::Refill::kRefilling) == WireEntry::REFILL_REFILLING);

// The fields that concern the start of the log.
void EncodeStartFields(const shard::FetchEntry& entry, WireEntry* partition) {
  if (entry.loading.has_value()) EncodePlace(*entry.loading, partition->mutable_loading_snapshot());
  partition->set_refill(static_cast<WireEntry::Refill>(entry.refill));
  const raft::ReplicaReport& report = entry.report;
  if (report.log.has_value()) EncodeDigest(*report.log, partition->mutable_log_digest());
  if (report.image.has_value()) EncodeImage(*report.image, partition->mutable_held_image());
}

absl::Status Malformed(const char* field) {
  return absl::InvalidArgumentError(absl::StrCat(field, " is incomplete or out of range"));
}

absl::Status DecodeRequestedStart(const WireEntry& partition, shard::FetchEntry* entry) {
  // An unknown step must not count as "none", because the entry would then acknowledge records.
  if (!WireEntry::Refill_IsValid(partition.refill())) {
    return absl::InvalidArgumentError("refill has a value that this node does not know");
  }
  entry->refill = static_cast<raft::Refill>(partition.refill());
  if (partition.has_loading_snapshot()) {
    entry->loading = DecodePlace(partition.loading_snapshot());
    if (!entry->loading.has_value()) return Malformed("loading_snapshot");
  }
  if (partition.has_log_digest()) {
    entry->report.log = DecodeDigest(partition.log_digest());
    if (!entry->report.log.has_value()) return Malformed("log_digest");
  }
  if (partition.has_held_image()) {
    entry->report.image = DecodeStoredImage(partition.held_image());
    if (!entry->report.image.has_value()) return Malformed("held_image");
  }
  return absl::OkStatus();
}

// The fields that concern a change of the voters.
void EncodeVoterFields(const raft::ReplicaReport& report, WireEntry* partition) {
  for (const NodeId node : report.reached_by) partition->add_reached_by(node.value());
  partition->set_holds_restored_image(report.restored);
}

absl::Status DecodeVoterFields(const WireEntry& partition, raft::ReplicaReport* report) {
  constexpr int kReachedByMax = 1'000;
  if (partition.reached_by_size() > kReachedByMax) return Malformed("reached_by");
  int32_t before = 0;
  for (const int32_t node : partition.reached_by()) {
    if (node <= std::exchange(before, node)) return Malformed("reached_by");
    report->reached_by.push_back(NodeId(node));
  }
  report->restored = partition.holds_restored_image();
  return absl::OkStatus();
}

void EncodeSnapshotEntry(const shard::SnapshotEntry& entry,
                         v1::FetchSnapshotRequest::Partition* partition) {
  if (const auto* image = std::get_if<ImageId>(&entry.wanted)) {
    EncodeImage(*image, partition->mutable_image());
  } else {
    EncodePlace(std::get<OffsetAndEpoch>(entry.wanted), partition->mutable_snapshot_id());
  }
  partition->set_position(static_cast<int64_t>(entry.position));
}

absl::Status AddSnapshotEntry(PartitionId id, const v1::FetchSnapshotRequest::Partition& partition,
                              shard::SnapshotBatch* batch) {
  if (batch->entries.size() == kSnapshotEntriesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("a request has at most ", kSnapshotEntriesMax, " entries"));
  }
  if (partition.position() < 0) return absl::InvalidArgumentError("position is negative");
  if (partition.has_image() == partition.has_snapshot_id()) {
    return absl::InvalidArgumentError("an entry needs either snapshot_id or image");
  }
  const auto position = static_cast<uint64_t>(partition.position());
  if (partition.has_image()) {
    const std::optional<ImageId> image = DecodeStoredImage(partition.image());
    if (!image.has_value()) return Malformed("image");
    batch->entries.push_back({id, *image, position});
  } else {
    const std::optional<OffsetAndEpoch> start = DecodePlace(partition.snapshot_id());
    if (!start.has_value()) return Malformed("snapshot_id");
    batch->entries.push_back({id, *start, position});
  }
  return absl::OkStatus();
}

void EncodeFetchEntry(const shard::FetchEntry& entry, v1::FetchRequest::Partition* partition) {
  if (entry.withdraw) return partition->set_withdraw(true);
  partition->set_current_leader_epoch(entry.current_leader_epoch.value());
  partition->set_fetch_offset(entry.fetch_offset.value());
  partition->set_last_fetched_epoch(entry.last_fetched_epoch.value());
  EncodeStartFields(entry, partition);
  EncodeVoterFields(entry.report, partition);
  partition->set_continues(entry.continues);
  switch (entry.known_high_watermark) {
    case KnownHighWatermark::kNotAsked:
      return;
    case KnownHighWatermark::kUnknown:
      partition->set_high_watermark_unknown(true);
      return;
    case KnownHighWatermark::kKnown:
      partition->set_high_watermark(entry.high_watermark.value());
      partition->set_high_watermark_may_wait(entry.watermark_may_wait);
      return;
  }
}

absl::StatusOr<shard::FetchEntry> DecodeFetchEntry(PartitionId id,
                                                   const v1::FetchRequest::Partition& partition) {
  shard::FetchEntry entry;
  entry.partition = id;
  entry.withdraw = partition.withdraw();
  if (entry.withdraw) return entry;
  entry.current_leader_epoch = Epoch(partition.current_leader_epoch());
  entry.fetch_offset = Offset(partition.fetch_offset());
  entry.last_fetched_epoch = Epoch(partition.last_fetched_epoch());
  ABSL_RETURN_IF_ERROR(DecodeRequestedStart(partition, &entry));
  ABSL_RETURN_IF_ERROR(DecodeVoterFields(partition, &entry.report));
  entry.continues = partition.continues();
  if (partition.has_high_watermark()) {
    entry.known_high_watermark = KnownHighWatermark::kKnown;
    entry.high_watermark = Offset(partition.high_watermark());
    entry.watermark_may_wait = partition.high_watermark_may_wait();
  } else if (partition.has_high_watermark_unknown()) {
    if (!partition.high_watermark_unknown()) {
      return absl::InvalidArgumentError("high_watermark_unknown must be true when it is present");
    }
    entry.known_high_watermark = KnownHighWatermark::kUnknown;
  }
  return entry;
}

constexpr std::pair<shard::DiskRoom, v1::FetchRequest::Session::DiskRoom> kDiskRooms[] = {
    {shard::DiskRoom::kPlenty, v1::FetchRequest::Session::DISK_ROOM_UNSPECIFIED},
    {shard::DiskRoom::kLow, v1::FetchRequest::Session::DISK_ROOM_LOW},
    {shard::DiskRoom::kNone, v1::FetchRequest::Session::DISK_ROOM_NONE},
    {shard::DiskRoom::kFilesLost, v1::FetchRequest::Session::DISK_ROOM_FILES_LOST},
};

std::optional<shard::SessionRequestPlace> DecodeSession(const v1::FetchRequest& message) {
  if (!message.has_session()) return std::nullopt;
  const v1::FetchRequest::Session& session = message.session();
  // A later version may add values. They will lie between plenty and none, so they count as low.
  const auto room = FromWire(kDiskRooms, session.disk_room()).value_or(shard::DiskRoom::kLow);
  shard::SessionRequestPlace place{session.session_id(), session.request_number(),
                                   session.newest_answer_seen(), session.lane_count(), room};
  place.piece_bytes = session.piece_bytes();
  place.lane_stride = session.lane_stride();
  place.standing = session.standing();
  // A wrong clock must not stop replication, so a time out of range is only left out.
  const int64_t time_ms = session.wall_time_ms();
  if (session.has_wall_time_ms() && time_ms >= 0 && time_ms < int64_t{1} << 62) {
    place.wall_time_ms = time_ms;
  }
  return place;
}

template <typename Message>
void EncodeFetcher(const shard::Fetcher& fetcher, Message* message) {
  if (!shard::IsReplica(fetcher)) message->mutable_envelope()->clear_from();
  if (const auto* node = std::get_if<shard::AsNode>(&fetcher)) {
    EncodeKey(node->key, message->mutable_reading_node());
  }
}

template <typename Message>
absl::StatusOr<shard::Fetcher> DecodeFetcher(const Message& message) {
  if (message.envelope().has_from()) {
    if (!message.has_reading_node()) return shard::Fetcher(shard::AsReplica{});
    return absl::InvalidArgumentError("a request names envelope.from or reading_node, not both");
  }
  if (!message.has_reading_node()) return shard::Fetcher(shard::AsAnybody{});
  ABSL_ASSIGN_OR_RETURN(const ReplicaKey key, DecodeKey(message.reading_node()));
  return shard::Fetcher(shard::AsNode{key});
}

// Also makes an envelope for a reader that is no replica.
absl::StatusOr<shard::Envelope> ReaderEnvelope(const v1::Envelope& message,
                                               const Receiver& receiver) {
  if (message.has_from()) return DecodeEnvelope(message, receiver);
  const std::string& cluster_id = message.cluster_id();
  if (!cluster_id.empty() && cluster_id != receiver.cluster_id) {
    return absl::FailedPreconditionError("this node belongs to another cluster");
  }
  ABSL_RETURN_IF_ERROR(CheckFounding(message, receiver));
  shard::Envelope envelope;
  envelope.cluster_id = cluster_id;
  envelope.to.key = receiver.self;
  envelope.lane = Lane(message.lane());
  if (envelope.lane.value() >= receiver.lane_count) {
    return absl::InvalidArgumentError("envelope.lane is out of range");
  }
  return envelope;
}

}  // namespace

v1::VoteRequest EncodeVote(const shard::Envelope& envelope, const shard::VoteBatch& batch) {
  v1::VoteRequest message;
  EncodeEnvelope(envelope, message.mutable_envelope());
  EncodeEntries(batch.entries, &message,
                [](const shard::VoteEntry& entry, v1::VoteRequest::Partition* partition) {
                  partition->set_replica_epoch(entry.epoch.value());
                  partition->set_last_offset_epoch(entry.log_end.epoch.value());
                  partition->set_last_offset(entry.log_end.offset.value());
                  partition->set_pre_vote(entry.pre_vote);
                });
  return message;
}

v1::VoteRequest EncodeStartQuestion(const shard::Envelope& envelope) {
  v1::VoteRequest message;
  EncodeEnvelope(envelope, message.mutable_envelope());
  message.mutable_start_question();
  return message;
}

v1::BeginQuorumEpochRequest EncodeBegin(const shard::Envelope& envelope,
                                        const shard::BeginBatch& batch,
                                        const std::string& address) {
  v1::BeginQuorumEpochRequest message;
  EncodeEnvelope(envelope, message.mutable_envelope());
  if (!address.empty()) message.add_leader_endpoints()->set_address(address);
  EncodeEntries(
      batch.entries, &message,
      [](const shard::BeginEntry& entry, v1::BeginQuorumEpochRequest::Partition* partition) {
        partition->set_leader_epoch(entry.epoch.value());
      });
  return message;
}

v1::EndQuorumEpochRequest EncodeEnd(const shard::Envelope& envelope, const shard::EndBatch& batch,
                                    const std::string& address) {
  v1::EndQuorumEpochRequest message;
  EncodeEnvelope(envelope, message.mutable_envelope());
  if (!address.empty()) message.add_leader_endpoints()->set_address(address);
  EncodeEntries(batch.entries, &message,
                [](const shard::EndEntry& entry, v1::EndQuorumEpochRequest::Partition* partition) {
                  partition->set_leader_epoch(entry.epoch.value());
                  for (const ReplicaKey& key : entry.preferred_successors) {
                    EncodeKey(key, partition->add_preferred_candidates());
                  }
                });
  return message;
}

v1::FetchRequest EncodeFetch(const shard::Envelope& envelope, const shard::FetchBatch& batch) {
  v1::FetchRequest message;
  EncodeEnvelope(envelope, message.mutable_envelope());
  EncodeFetcher(batch.fetcher, &message);
  message.set_max_wait_ms(
      ToInt32(std::chrono::duration_cast<std::chrono::milliseconds>(batch.max_wait).count()));
  message.set_max_bytes(
      static_cast<int32_t>(std::min<size_t>(batch.max_bytes, std::numeric_limits<int32_t>::max())));
  message.set_accepts_compressed(batch.accepts_compressed);
  if (batch.session.has_value()) {
    v1::FetchRequest::Session* session = message.mutable_session();
    session->set_session_id(batch.session->session_id);
    session->set_request_number(batch.session->request_number);
    session->set_newest_answer_seen(batch.session->newest_answer_seen);
    session->set_piece_bytes(batch.session->piece_bytes);
    session->set_lane_stride(batch.session->lane_stride);
    session->set_standing(batch.session->standing);
    session->set_lane_count(batch.session->lane_count);
    session->set_disk_room(ToWire(kDiskRooms, batch.session->disk_room).value());
    if (batch.session->wall_time_ms.has_value()) {
      session->set_wall_time_ms(*batch.session->wall_time_ms);
    }
  }
  EncodeEntries(batch.entries, &message, EncodeFetchEntry);
  return message;
}

v1::FetchSnapshotRequest EncodeFetchSnapshot(const shard::Envelope& envelope,
                                             const shard::SnapshotBatch& batch) {
  v1::FetchSnapshotRequest message;
  EncodeEnvelope(envelope, message.mutable_envelope());
  EncodeFetcher(batch.fetcher, &message);
  message.set_max_bytes(static_cast<int32_t>(
      std::clamp<size_t>(batch.max_bytes, 1, std::numeric_limits<int32_t>::max())));
  EncodeEntries(batch.entries, &message, EncodeSnapshotEntry);
  return message;
}

absl::StatusOr<shard::LaneRequest> Decode(const v1::VoteRequest& message,
                                          const Receiver& receiver) {
  ABSL_ASSIGN_OR_RETURN(shard::Envelope envelope, DecodeEnvelope(message.envelope(), receiver));
  shard::VoteBatch batch;
  absl::Status status =
      DecodeEntries(message, [&batch](PartitionId id, const v1::VoteRequest::Partition& partition) {
        batch.entries.push_back(
            {id,
             Epoch(partition.replica_epoch()),
             {Offset(partition.last_offset()), Epoch(partition.last_offset_epoch())},
             partition.pre_vote()});
        return absl::OkStatus();
      });
  if (!status.ok()) return status;
  if (message.has_start_question()) {
    if (!batch.entries.empty())
      return absl::InvalidArgumentError("start_question takes no entries");
    return shard::LaneRequest{std::move(envelope), shard::StartQuestion{}};
  }
  return shard::LaneRequest{std::move(envelope), std::move(batch)};
}

absl::StatusOr<shard::LaneRequest> Decode(const v1::BeginQuorumEpochRequest& message,
                                          const Receiver& receiver) {
  absl::StatusOr<shard::Envelope> envelope = DecodeEnvelope(message.envelope(), receiver);
  if (absl::IsAborted(envelope.status())) {
    NoteAddressee(message.envelope(), receiver, /*by_leader=*/true);
  }
  if (!envelope.ok()) return envelope.status();
  shard::BeginBatch batch;
  absl::Status status = DecodeEntries(
      message, [&batch](PartitionId id, const v1::BeginQuorumEpochRequest::Partition& partition) {
        batch.entries.push_back({id, Epoch(partition.leader_epoch())});
        return absl::OkStatus();
      });
  if (!status.ok()) return status;
  return shard::LaneRequest{*std::move(envelope), std::move(batch),
                            PeerAddressOf(message.leader_endpoints())};
}

absl::StatusOr<shard::LaneRequest> Decode(const v1::EndQuorumEpochRequest& message,
                                          const Receiver& receiver) {
  ABSL_ASSIGN_OR_RETURN(shard::Envelope envelope, DecodeEnvelope(message.envelope(), receiver));
  shard::EndBatch batch;
  absl::Status status = DecodeEntries(
      message, [&batch](PartitionId id, const v1::EndQuorumEpochRequest::Partition& partition) {
        shard::EndEntry entry{id, Epoch(partition.leader_epoch()), {}};
        for (const v1::ReplicaKey& candidate : partition.preferred_candidates()) {
          ABSL_ASSIGN_OR_RETURN(ReplicaKey key, DecodeKey(candidate));
          entry.preferred_successors.push_back(key);
        }
        batch.entries.push_back(std::move(entry));
        return absl::OkStatus();
      });
  if (!status.ok()) return status;
  return shard::LaneRequest{std::move(envelope), std::move(batch),
                            PeerAddressOf(message.leader_endpoints())};
}

absl::StatusOr<shard::LaneRequest> Decode(const v1::FetchRequest& message,
                                          const Receiver& receiver) {
  if (message.max_wait_ms() < 0) return absl::InvalidArgumentError("max_wait_ms is negative");
  if (message.max_bytes() < 0) return absl::InvalidArgumentError("max_bytes is negative");
  shard::FetchBatch batch;
  batch.session = DecodeSession(message);
  ABSL_ASSIGN_OR_RETURN(batch.fetcher, DecodeFetcher(message));
  batch.max_wait = std::chrono::milliseconds(message.max_wait_ms());
  batch.max_bytes = static_cast<size_t>(message.max_bytes());
  batch.accepts_compressed = message.accepts_compressed();
  absl::Status status = DecodeEntries(
      message, [&batch](PartitionId id, const v1::FetchRequest::Partition& partition) {
        ABSL_ASSIGN_OR_RETURN(shard::FetchEntry entry, DecodeFetchEntry(id, partition));
        batch.entries.push_back(entry);
        return absl::OkStatus();
      });
  if (!status.ok()) return status;
  // A replica without a session may leave out the lane, like an anonymous reader.
  v1::Envelope head = message.envelope();
  if (!batch.session.has_value() && !head.has_lane() && !batch.entries.empty()) {
    head.set_lane(shard::LaneOf(batch.entries.front().partition, receiver.lane_count).value());
  }
  ABSL_ASSIGN_OR_RETURN(shard::Envelope envelope, ReaderEnvelope(head, receiver));
  if (!head.has_from() && batch.session.has_value()) {
    return absl::InvalidArgumentError("a fetch session needs an envelope with its sender");
  }
  return shard::LaneRequest{std::move(envelope), std::move(batch)};
}

absl::StatusOr<shard::LaneRequest> Decode(const v1::FetchSnapshotRequest& message,
                                          const Receiver& receiver) {
  if (message.max_bytes() < 1) return absl::InvalidArgumentError("max_bytes must be at least 1");
  shard::SnapshotBatch batch;
  ABSL_ASSIGN_OR_RETURN(batch.fetcher, DecodeFetcher(message));
  batch.max_bytes = static_cast<size_t>(message.max_bytes());
  const absl::Status status =
      DecodeEntries(message, [&batch](PartitionId id, const auto& partition) {
        return AddSnapshotEntry(id, partition, &batch);
      });
  if (!status.ok()) return status;

  v1::Envelope head = message.envelope();
  if (!head.has_lane() && !batch.entries.empty()) {
    head.set_lane(shard::LaneOf(batch.entries.front().partition, receiver.lane_count).value());
  }
  ABSL_ASSIGN_OR_RETURN(shard::Envelope envelope, ReaderEnvelope(head, receiver));
  for (const shard::SnapshotEntry& entry : batch.entries) {
    if (shard::LaneOf(entry.partition, receiver.lane_count) == envelope.lane) continue;
    return absl::InvalidArgumentError(
        "a partition belongs to another lane: ask for it in a request of its own");
  }
  return shard::LaneRequest{std::move(envelope), std::move(batch)};
}

}  // namespace quorum::transport
