#include "tests/service/transport/common/random_messages.h"

#include <chrono>
#include <optional>
#include <sstream>
#include <variant>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/log/record_codec.h"
#include "base/overloaded.h"
#include "base/wire.h"

namespace quorum::transport {
namespace {

using raft::KnownHighWatermark;
using raft::RaftError;

PartitionId RandomPartition(Prng* prng) {
  return PartitionId{TopicId(1 + prng->Below(3)), static_cast<uint32_t>(prng->Below(4))};
}

// Returns 0, a small number, or any number below the limit.
int64_t RandomPosition(Prng* prng) {
  if (prng->Chance(300'000)) return 0;
  return static_cast<int64_t>(prng->Below(prng->Chance(500'000) ? 1000 : uint64_t{1} << 62));
}

OffsetAndEpoch RandomPlace(Prng* prng) {
  return {Offset(RandomPosition(prng)), Epoch(RandomPosition(prng))};
}

raft::PointDigest RandomDigest(Prng* prng) {
  return {Offset(RandomPosition(prng) | 1), prng->Next()};
}

ImageId RandomImage(Prng* prng) {
  return {static_cast<ImageKind>(1 + prng->Below(3)), Offset(RandomPosition(prng)),
          static_cast<uint64_t>(RandomPosition(prng)), DigestOf(std::to_string(prng->Next()))};
}

std::ostream& operator<<(std::ostream& out, const raft::PointDigest& digest) {
  return out << digest.point << "/" << digest.digest;
}

std::string PrintImage(const ImageId& image) {
  return absl::StrCat(" image ", static_cast<int>(image.kind), " ", image.end.value(), " ",
                      image.size, " ", image.digest.ToHex());
}

void PrintSnapshots(const shard::SnapshotBatch& batch, std::ostream& out) {
  out << "snapshots " << batch.fetcher.index() << " " << batch.max_bytes;
  for (const shard::SnapshotEntry& entry : batch.entries) {
    out << "\n" << entry.partition << " " << entry.position;
    if (const auto* image = std::get_if<ImageId>(&entry.wanted)) out << PrintImage(*image);
    if (const auto* start = std::get_if<OffsetAndEpoch>(&entry.wanted)) out << " start " << *start;
  }
}

void PrintPieces(const shard::SnapshotAnswer& answer, std::ostream& out) {
  for (const shard::SnapshotPiece& piece : answer.entries) {
    out << piece.partition << " " << static_cast<int>(piece.error) << " " << piece.digest.ToHex()
        << " " << piece.size << " " << piece.position << " " << piece.bytes << "\n";
  }
}

shard::FetchEntry RandomFetchEntry(Prng* prng, PartitionId partition) {
  shard::FetchEntry entry;
  entry.partition = partition;
  entry.withdraw = prng->Chance(200'000);
  if (entry.withdraw) return entry;
  entry.current_leader_epoch = Epoch(RandomPosition(prng));
  entry.fetch_offset = Offset(RandomPosition(prng));
  entry.last_fetched_epoch = Epoch(RandomPosition(prng));
  if (prng->Chance(300'000)) entry.loading = RandomPlace(prng);
  entry.refill = static_cast<raft::Refill>(prng->Below(4));
  if (prng->Chance(300'000)) entry.report.log = RandomDigest(prng);
  if (prng->Chance(300'000)) entry.report.image = RandomImage(prng);
  for (int32_t node = 1; node <= 3; ++node) {
    if (prng->Chance(200'000)) entry.report.reached_by.push_back(NodeId(node));
  }
  entry.continues = prng->Chance(300'000);
  entry.report.restored = prng->Chance(300'000);
  entry.known_high_watermark = static_cast<KnownHighWatermark>(prng->Below(3));
  if (entry.known_high_watermark == KnownHighWatermark::kKnown) {
    entry.high_watermark = Offset(RandomPosition(prng));
    entry.watermark_may_wait = prng->Chance(500'000);
  }
  return entry;
}

shard::FetchBatch RandomFetch(Prng* prng) {
  shard::FetchBatch batch;
  if (prng->Chance(700'000)) {
    batch.session = shard::SessionRequestPlace{prng->Next(), prng->Next(), prng->Next(),
                                               static_cast<uint32_t>(prng->Next()),
                                               static_cast<shard::DiskRoom>(prng->Below(3))};
    if (prng->Chance(500'000)) batch.session->wall_time_ms = RandomPosition(prng);
    batch.session->piece_bytes = prng->Below(10'000'000);
    batch.session->lane_stride = static_cast<uint32_t>(prng->Next());
    batch.session->standing = prng->Chance(500'000);
  }
  batch.max_wait = std::chrono::milliseconds(prng->Below(10'000));
  batch.max_bytes = prng->Below(10'000'000);
  batch.accepts_compressed = prng->Chance(500'000);
  for (uint64_t i = prng->Below(6); i > 0; --i) {
    batch.entries.push_back(RandomFetchEntry(prng, RandomPartition(prng)));
  }
  return batch;
}

shard::LaneRequestBody RandomBody(Prng* prng) {
  const uint64_t kind = prng->Below(4);
  if (kind == 3) return RandomFetch(prng);
  shard::VoteBatch votes;
  shard::BeginBatch begins;
  shard::EndBatch ends;
  for (uint64_t i = prng->Below(6); i > 0; --i) {
    const PartitionId id = RandomPartition(prng);
    const Epoch epoch(RandomPosition(prng));
    votes.entries.push_back({id,
                             epoch,
                             {Offset(RandomPosition(prng)), Epoch(RandomPosition(prng))},
                             prng->Chance(500'000)});
    begins.entries.push_back({id, epoch});
    ends.entries.push_back({id, epoch, {}});
    for (uint64_t j = prng->Below(3); j > 0; --j) {
      ends.entries.back().preferred_successors.push_back(RandomKey(prng));
    }
  }
  if (kind == 0 && votes.entries.empty()) return shard::StartQuestion{};
  if (kind == 0) return votes;
  if (kind == 1) return begins;
  return ends;
}

raft::ResponseHeader RandomHeader(Prng* prng) {
  raft::ResponseHeader header;
  header.error = static_cast<RaftError>(prng->Below(10));
  header.epoch = Epoch(RandomPosition(prng));
  if (prng->Chance(500'000)) header.leader = RandomKey(prng);
  return header;
}

std::ostream& operator<<(std::ostream& out, const shard::PeerIdentity& identity) {
  out << identity.key;
  if (identity.incarnation.has_value()) out << "#" << *identity.incarnation;
  out << " " << identity.nonce << " " << identity.write;
  for (const PastStart& start : identity.past) {
    out << " " << start.id.number << "/" << start.id.nonce << "/" << start.last_write;
  }
  return out;
}

std::ostream& operator<<(std::ostream& out, const raft::ResponseHeader& header) {
  out << header.error << " epoch " << header.epoch;
  if (header.leader.has_value()) out << " leader " << *header.leader;
  return out;
}

void PrintFetch(const shard::FetchBatch& batch, std::ostream& out) {
  out << "fetch " << batch.fetcher.index() << " " << batch.max_wait.count() << " "
      << batch.max_bytes << " " << batch.accepts_compressed;
  if (batch.session.has_value()) {
    out << " session " << batch.session->session_id << " " << batch.session->request_number << " "
        << batch.session->newest_answer_seen << " " << batch.session->lane_count << " "
        << static_cast<int>(batch.session->disk_room) << " "
        << batch.session->wall_time_ms.value_or(-1) << " " << batch.session->piece_bytes << " "
        << batch.session->lane_stride << " " << batch.session->standing;
  }
  for (const shard::FetchEntry& entry : batch.entries) {
    out << "\n"
        << entry.partition << " " << entry.withdraw << " " << entry.current_leader_epoch << " "
        << entry.fetch_offset << " " << entry.last_fetched_epoch << " "
        << static_cast<int>(entry.known_high_watermark) << " " << entry.high_watermark << " "
        << entry.watermark_may_wait << " " << static_cast<int>(entry.refill);
    if (entry.loading.has_value()) out << " loading " << *entry.loading;
    if (entry.report.log.has_value()) out << " digest " << *entry.report.log;
    if (entry.report.image.has_value()) out << PrintImage(*entry.report.image);
    for (const NodeId node : entry.report.reached_by) out << " reached by " << node;
    if (entry.continues) out << " continues";
    if (entry.report.restored) out << " restored";
  }
}

void PrintFetchAnswer(const shard::FetchAnswer& answer, std::ostream& out) {
  if (answer.session.has_value()) {
    out << "session " << answer.session->session_id << " " << answer.session->answer_number << " "
        << answer.session->request_number << " " << static_cast<int>(answer.session->error) << " "
        << answer.session->incomplete << " " << answer.session->shard_count << " "
        << answer.session->more;
  }
  if (answer.piece.has_value()) {
    out << " piece " << answer.piece->partition << " " << answer.piece->position << " "
        << answer.piece->size << " " << answer.piece->bytes;
  }
  for (const shard::FetchAnswerEntry& entry : answer.entries) {
    out << "\n"
        << entry.partition << " " << entry.has_epoch << " " << entry.header << " start "
        << entry.log_start;
    if (entry.high_watermark.has_value()) out << " watermark " << *entry.high_watermark;
    if (entry.committed.has_value()) out << " committed " << *entry.committed;
    if (entry.diverging.has_value()) out << " diverging " << *entry.diverging;
    if (entry.snapshot.has_value()) out << " snapshot " << *entry.snapshot;
    if (entry.span.has_value()) out << " span " << entry.span->from << " " << entry.span->to;
    if (entry.leader_end.has_value()) out << " leader_end " << *entry.leader_end;
    if (entry.majority_digest.has_value()) out << " majority_digest " << *entry.majority_digest;
    for (const RecordBatch& batch : entry.batches) {
      out << "\n  " << absl::BytesToHexString(batch.bytes());
    }
  }
}

}  // namespace

Receiver TestReceiver() {
  return Receiver{"c-1", ReplicaKey{NodeId(2), DirectoryId{2, 2}}, kLaneCount};
}

ReplicaKey RandomKey(Prng* prng) {
  return ReplicaKey{NodeId(static_cast<int32_t>(1 + prng->Below(INT32_MAX))),
                    DirectoryId{prng->Next() | 1, prng->Next()}};
}

shard::Envelope RandomEnvelope(Prng* prng) {
  shard::Envelope envelope;
  envelope.cluster_id = TestReceiver().cluster_id;
  envelope.from = {RandomKey(prng), Incarnation(prng->Next() >> 2 | 1)};
  envelope.from.nonce = prng->Next();
  envelope.from.write = prng->Next();
  for (uint64_t i = prng->Below(3); i > 0; --i) {
    envelope.from.past.push_back(PastStart{{Incarnation(prng->Next()), prng->Next()}, i});
  }
  envelope.to = {RandomKey(prng), std::nullopt};
  if (prng->Chance(500'000)) envelope.to.incarnation = Incarnation(prng->Next());
  envelope.lane = Lane(static_cast<uint32_t>(prng->Below(kLaneCount)));
  return envelope;
}

shard::LaneRequest RandomRequest(Prng* prng) {
  return shard::LaneRequest{RandomEnvelope(prng), RandomBody(prng)};
}

shard::HeaderAnswer RandomHeaderAnswer(Prng* prng, bool vote) {
  shard::HeaderAnswer answer;
  for (uint64_t i = prng->Below(6); i > 0; --i) {
    shard::HeaderEntry entry;
    entry.partition = RandomPartition(prng);
    entry.header = RandomHeader(prng);
    entry.has_epoch = prng->Chance(800'000);
    if (!entry.has_epoch) entry.header.epoch = Epoch(0);
    entry.granted = vote && prng->Chance(500'000);
    answer.entries.push_back(entry);
  }
  return answer;
}

RecordBatch MakeBatch(PartitionId partition, Offset offset, size_t value_size) {
  RecordsBuilder builder;
  RecordFields record;
  record.key = "key";
  record.value = std::string(value_size, 'v');
  builder.Add(record);
  builder.Add(record);
  return RecordBatch::Seal(partition, offset, Epoch(3), builder.Finish(1'000));
}

RecordBatch MakeUnreadableBatch(PartitionId partition, Offset offset) {
  BatchDraft draft;
  draft.record_count = 2;
  // The length of the key is 127 bytes, but no bytes follow.
  for (int i = 0; i < 2; ++i) {
    wire::AddBytes(kRecordsField, std::string("\x0a\x7f", 2), &draft.records);
  }
  const RecordBatch sealed = RecordBatch::Seal(partition, offset, Epoch(3), draft);
  return RecordBatch::Parse(partition, sealed.bytes()).value();
}

shard::FetchAnswer RandomFetchAnswer(Prng* prng) {
  shard::FetchAnswer answer;
  if (prng->Chance(700'000)) {
    answer.session = shard::SessionAnswerPlace{
        prng->Next(),          prng->Next(),
        prng->Next(),          static_cast<shard::SessionError>(prng->Below(5)),
        prng->Chance(500'000), static_cast<uint32_t>(prng->Next()),
        prng->Chance(500'000)};
  }
  if (prng->Chance(200'000)) {
    answer.piece = shard::BatchPiece{RandomPartition(prng), prng->Next(), prng->Next(),
                                     std::string(prng->Below(300), '\xff')};
  }
  for (uint64_t i = prng->Below(6); i > 0; --i) {
    shard::FetchAnswerEntry entry;
    entry.partition = RandomPartition(prng);
    entry.header = RandomHeader(prng);
    if (prng->Chance(700'000)) entry.header.error = RaftError::kNone;
    entry.has_epoch = prng->Chance(800'000);
    if (!entry.has_epoch) entry.header.epoch = Epoch(0);
    if (prng->Chance(500'000)) entry.high_watermark = Offset(RandomPosition(prng));
    if (prng->Chance(200'000)) entry.committed = Offset(RandomPosition(prng));
    if (entry.header.error == RaftError::kNone) entry.log_start = Offset(RandomPosition(prng));
    if (prng->Chance(300'000)) {
      entry.diverging = OffsetAndEpoch{Offset(RandomPosition(prng)), Epoch(RandomPosition(prng))};
    }
    for (uint64_t j = prng->Below(4); j > 0; --j) {
      // Small batches are copied into the message, and large ones are referenced.
      entry.batches.push_back(MakeBatch(entry.partition, Offset(static_cast<int64_t>(10 * j)),
                                        prng->Below(prng->Chance(500'000) ? 100 : 10'000)));
    }
    if (entry.batches.empty() && !entry.diverging.has_value() && prng->Chance(500'000)) {
      entry.snapshot = RandomPlace(prng);
    }
    if (prng->Chance(200'000)) entry.leader_end = RandomPlace(prng);
    if (prng->Chance(200'000)) entry.majority_digest = RandomDigest(prng);
    if (prng->Chance(300'000)) {
      const OffsetAndEpoch from = RandomPlace(prng);
      entry.span = raft::FetchSpan{from, from.offset + static_cast<int64_t>(prng->Below(2))};
    }
    answer.entries.push_back(entry);
  }
  return answer;
}

std::string Print(const shard::LaneRequest& request) {
  std::ostringstream out;
  out << request.envelope.cluster_id << " " << request.envelope.from << " to "
      << request.envelope.to << " lane " << request.envelope.lane << "\n";
  std::visit(Overloaded{
                 [&out](const shard::VoteBatch& batch) {
                   for (const shard::VoteEntry& entry : batch.entries) {
                     out << "vote " << entry.partition << " " << entry.epoch << " " << entry.log_end
                         << " " << entry.pre_vote << "\n";
                   }
                 },
                 [&out](const shard::StartQuestion&) { out << "start question\n"; },
                 [&out](const shard::BeginBatch& batch) {
                   for (const shard::BeginEntry& entry : batch.entries) {
                     out << "begin " << entry.partition << " " << entry.epoch << "\n";
                   }
                 },
                 [&out](const shard::EndBatch& batch) {
                   for (const shard::EndEntry& entry : batch.entries) {
                     out << "end " << entry.partition << " " << entry.epoch;
                     for (const ReplicaKey& key : entry.preferred_successors) out << " " << key;
                     out << "\n";
                   }
                 },
                 [&out](const shard::FetchBatch& batch) { PrintFetch(batch, out); },
                 [&out](const shard::SnapshotBatch& batch) { PrintSnapshots(batch, out); },
             },
             request.body);
  return out.str();
}

std::string Print(const shard::LaneResponse& response) {
  std::ostringstream out;
  out << response.responder << "\n";
  std::visit(Overloaded{
                 [&out](const shard::HeaderAnswer& answer) {
                   for (const shard::HeaderEntry& entry : answer.entries) {
                     out << entry.partition << " " << entry.has_epoch << " " << entry.header << " "
                         << entry.granted << "\n";
                   }
                 },
                 [&out](const shard::FetchAnswer& answer) { PrintFetchAnswer(answer, out); },
                 [&out](const shard::SnapshotAnswer& answer) { PrintPieces(answer, out); },
                 [&out](const shard::RefusedRequest& refused) {
                   out << "refused " << static_cast<int>(refused.error);
                 },
             },
             response.body);
  return out.str();
}

}  // namespace quorum::transport
