#include "tests/service/shard/liars.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/log/control_record.h"
#include "base/log/producer.h"

namespace quorum::shard {
namespace {

constexpr int64_t kLimit = int64_t{1} << 62;

}  // namespace

Liars::Liars(ShardHarness* shard, uint64_t seed, uint64_t wrong_ppm)
    : shard_(*shard), prng_(seed), wrong_ppm_(wrong_ppm) {
  (void)shard_.Birth(Id(10), VotersOf(3), 0);
  (void)shard_.Birth(Id(11), VotersOf(3));
  (void)shard_.Birth(Id(12), VotersOf(1));
}

int64_t Liars::Near(int64_t value) {
  if (!Wrong()) return value;
  const int64_t odd[] = {value + 1, value - 1, 0, -1, INT64_MIN, INT64_MAX, kLimit, kLimit - 1};
  return odd[prng_.Below(std::size(odd))];
}

// The codecs refuse answers with an offset that is out of range.
Offset Liars::OffsetNear(int64_t value) {
  return Offset(std::clamp<int64_t>(Near(value), 0, kLimit - 100));
}

int64_t Liars::EpochOf(PartitionId id) const {
  const raft::Replica* replica = Find(id);
  return replica == nullptr ? 1 : replica->election().epoch.value();
}

int64_t Liars::EndOf(PartitionId id) const {
  const raft::Replica* replica = Find(id);
  return replica == nullptr ? 0 : replica->log().end().value();
}

int64_t Liars::LastEpochOf(PartitionId id) const {
  const raft::Replica* replica = Find(id);
  return replica == nullptr ? 0 : replica->log().epochs().LastEpoch().value();
}

PartitionId Liars::AnyPartition() { return Id(10 + prng_.Below(kPartitions)); }

// Node 4 is not a voter. Sometimes the key names a wrong directory.
ReplicaKey Liars::AnyKey() {
  ReplicaKey key = Key(static_cast<int32_t>(prng_.Between(1, 4)));
  if (Odds(5)) key.directory.low ^= 1;
  return key;
}

raft::ResponseHeader Liars::AnyHeader(PartitionId id) {
  raft::ResponseHeader header;
  if (Wrong()) {
    header.error = static_cast<raft::RaftError>(
        prng_.Below(static_cast<uint64_t>(raft::RaftError::kRequestTimedOut) + 1));
  }
  header.epoch = Epoch(Near(EpochOf(id)));
  answered_.emplace(id, header.epoch);
  const raft::Replica* replica = Find(id);
  if (replica != nullptr && Odds(70)) header.leader = replica->election().leader;
  if (Wrong()) header.leader = AnyKey();
  return header;
}

BatchDraft Liars::AnyControlBatch() {
  std::vector<ControlRecord> records;
  if (Odds(30)) records.push_back(LeaderChange{Key(2), {Key(1), Key(2)}, {}});
  if (Odds(30))
    records.push_back(VotersRecord{VotersOf(static_cast<int32_t>(prng_.Between(1, 4)))});
  records.push_back(ProducerBinding{std::string(1, Odds(50) ? 'a' : 'b'),
                                    kNamedProducerIds + prng_.Between(0, 4),
                                    static_cast<int32_t>(prng_.Between(0, 3))});
  return EncodeControlBatch(records, 1'700'000'000'000);
}

BatchDraft Liars::AnyDraft() {
  BatchDraft draft = DraftOf(static_cast<uint32_t>(prng_.Between(1, 3)), prng_.Below(20));
  if (Odds(50)) {
    const int64_t id = Odds(70) ? prng_.Between(0, 3) : kNamedProducerIds + prng_.Between(0, 4);
    draft.producer =
        ProducerStamp{id, static_cast<int32_t>(prng_.Between(0, 3)), prng_.Between(0, 8)};
  }
  return draft;
}

std::vector<RecordBatch> Liars::AnyBatches(PartitionId id, int64_t from) {
  std::vector<RecordBatch> batches;
  int64_t epoch = std::max<int64_t>(LastEpochOf(id), 1);
  for (uint64_t left = prng_.Below(5); left > 0; --left) {
    if (Odds(15)) epoch = std::max(epoch, std::min(EpochOf(id), epoch + 1));
    if (Wrong()) epoch = prng_.Between(1, 5);
    BatchDraft draft = Odds(30) ? AnyControlBatch() : AnyDraft();
    if (moves_starts_ && Odds(40)) draft = AnyLogPoint(id, from);
    batches.push_back(RecordBatch::Seal(id, OffsetNear(from), Epoch(epoch), draft));
    from = batches.back().next_offset().value();
  }
  return batches;
}

LaneRequestBody Liars::AnyElection() {
  const PartitionId id = AnyPartition();
  const Epoch epoch(Near(EpochOf(id) + (Odds(30) ? 1 : 0)));
  switch (prng_.Below(3)) {
    case 0:
      return BeginBatch{{BeginEntry{id, epoch}}};
    case 1:
      return EndBatch{{EndEntry{id, epoch, {AnyKey(), AnyKey()}}}};
    default:
      return VoteBatch{{VoteEntry{
          id, epoch, {Offset(Near(EndOf(id))), Epoch(Near(LastEpochOf(id)))}, Odds(50)}}};
  }
}

FetchEntry Liars::AnyFetchEntry(PartitionId id) {
  FetchEntry entry = FetchAt(id, Near(EpochOf(id)), Near(EndOf(id)), Near(LastEpochOf(id)));
  if (Odds(30)) entry.fetch_offset = Offset(prng_.Between(0, std::max<int64_t>(EndOf(id), 0)));
  entry.withdraw = Odds(10);
  entry.known_high_watermark = static_cast<raft::KnownHighWatermark>(prng_.Below(3));
  entry.high_watermark = Offset(Near(EndOf(id)));
  if (moves_starts_) AddReport(&entry);
  return entry;
}

FetchBatch Liars::AnyFetch(size_t from) {
  FetchBatch batch;
  if (Odds(80)) {
    if (sessions_[from] == 0 || Odds(5)) {
      sessions_[from] += Odds(90) ? 1 : 0;
      requests_[from] = 0;
    }
    const uint64_t number = Odds(97) ? ++requests_[from] : requests_[from] + prng_.Below(4);
    const uint64_t seen = Odds(50) ? 0 : prng_.Below(number + 2);
    batch.session = SessionRequestPlace{sessions_[from], number, seen, Odds(98) ? 1u : 2u};
    if (moves_starts_) batch.session->wall_time_ms = Near(shard_.clock().WallTimeMs());
  } else {
    if (Odds(50)) batch.fetcher = AsAnybody{};
  }
  batch.max_wait = Ms(prng_.Between(0, 600));
  batch.max_bytes = Odds(50) ? prng_.Below(200) : 1 << 20;
  for (size_t i = 0; i < kPartitions; ++i) {
    if (Odds(50)) batch.entries.push_back(AnyFetchEntry(Id(10 + i)));
  }
  if (Odds(3)) batch.entries.push_back(AnyFetchEntry(AnyPartition()));
  return batch;
}

void Liars::Request() {
  const int32_t from = static_cast<int32_t>(prng_.Between(2, 4));
  Envelope envelope = shard_.From(from);
  if (Wrong()) envelope.to.key = AnyKey();
  if (Wrong()) envelope.from.key = AnyKey();
  LaneRequestBody body = AnyElection();
  if (Odds(60)) body = AnyFetch(static_cast<size_t>(from));
  if (moves_starts_ && Odds(10)) body = AnySnapshotRequest();
  (void)shard_.Request(LaneRequest{envelope, std::move(body)});
}

FetchAnswerEntry Liars::AnyAnswer(const FetchEntry& asked, const ReplicaKey& peer) {
  const PartitionId id = asked.partition;
  const raft::Replica* replica = Find(id);
  const bool follows = replica != nullptr && replica->election().leader == peer;
  const bool open = replica != nullptr && !replica->election().leader.has_value();
  FetchAnswerEntry entry;
  entry.partition = id;
  entry.header = AnyHeader(id);
  entry.has_epoch = !Wrong();
  if ((follows || (open && Odds(50))) && !Wrong()) {
    entry.header = {raft::RaftError::kNone, Epoch(EpochOf(id)), peer};
  }
  if (Odds(60)) {
    const int64_t known = replica == nullptr ? 0 : replica->committed().value();
    entry.high_watermark = OffsetNear(std::max(known, EndOf(id) - prng_.Between(0, 3)));
  }
  if (Wrong()) {
    entry.diverging = OffsetAndEpoch{OffsetNear(prng_.Between(0, std::max<int64_t>(EndOf(id), 0))),
                                     Epoch(prng_.Between(0, LastEpochOf(id) + 1))};
  } else {
    entry.batches = AnyBatches(id, asked.fetch_offset.value());
  }
  entry.damaged = Wrong();
  if (moves_starts_) AddOffers(asked, &entry);
  return entry;
}

void Liars::AnswerFetch(SentRequest* request, const FetchBatch& fetch) {
  const SessionRequestPlace& place = *fetch.session;
  FetchAnswer answer;
  answer.session =
      SessionAnswerPlace{place.session_id, ++answers_[place.session_id], place.request_number,
                         Odds(98) ? SessionError::kNone : SessionError::kInvalidSessionEpoch};
  for (const FetchEntry& entry : fetch.entries) {
    if (!entry.withdraw && Odds(85)) answer.entries.push_back(AnyAnswer(entry, request->to()));
  }
  shard_.Answer(request, std::move(answer));
}

HeaderAnswer Liars::AnyHeaders(const SentRequest& request) {
  std::vector<PartitionId> asked;
  const auto add = [&asked](const auto* batch) {
    if (batch == nullptr) return;
    for (const auto& entry : batch->entries) asked.push_back(entry.partition);
  };
  add(request.As<VoteBatch>());
  add(request.As<BeginBatch>());
  add(request.As<EndBatch>());
  HeaderAnswer answer;
  for (const PartitionId& id : asked) {
    HeaderEntry entry;
    entry.partition = id;
    entry.header = AnyHeader(id);
    if (Odds(70)) entry.header = {raft::RaftError::kNone, Epoch(EpochOf(id)), std::nullopt};
    entry.granted = Odds(70);
    entry.has_epoch = !Wrong();
    answer.entries.push_back(std::move(entry));
  }
  return answer;
}

void Liars::Answer() {
  std::vector<SentRequest>& sent = shard_.sent();
  if (sent.empty()) return;
  const auto chosen = sent.begin() + static_cast<int64_t>(prng_.Below(sent.size()));
  SentRequest request = std::move(*chosen);
  sent.erase(chosen);
  if (request.done == nullptr) return;
  if (Odds(8)) return shard_.Fail(&request);
  if (const FetchBatch* fetch = request.As<FetchBatch>()) return AnswerFetch(&request, *fetch);
  if (const SnapshotBatch* pieces = request.As<SnapshotBatch>()) {
    return shard_.Answer(&request, AnyPiece(pieces->entries.at(0)));
  }
  shard_.Answer(&request, AnyHeaders(request));
}

void Liars::Append(PartitionId id) {
  AppendCall call;
  call.partition = id;
  call.draft = AnyDraft();
  if (Odds(30)) call.expected_offset = OffsetNear(EndOf(id));
  if (Odds(20)) call.leader_epoch = Epoch(std::max<int64_t>(EpochOf(id), 1));
  if (Odds(50)) call.deadline = shard_.now() + Ms(prng_.Between(0, 1'000));
  call.done = [](const AppendResult&) {};
  shard_.Call(std::move(call));
}

// Replaces a missing or quarantined replica by a new one.
void Liars::Replace(PartitionId id) {
  const raft::Replica* replica = Find(id);
  if (replica != nullptr && !replica->quarantine().has_value()) return;
  if (replica != nullptr) (void)shard_.Bury(id);
  shard_.Sync();
  if (Odds(80)) {
    (void)shard_.Birth(id, VotersOf(3), 0);
  } else {
    (void)shard_.Birth(id, VoterSet());
  }
}

void Liars::Call() {
  const PartitionId id = AnyPartition();
  switch (prng_.Below(6)) {
    case 0:
      return Replace(id);
    case 1: {
      BindProducerCall call;
      call.partition = id;
      call.name = "a";
      call.done = [](const BindProducerResult&) {};
      return shard_.Call(std::move(call));
    }
    case 2:
      (void)shard_.ReadFrom(id, OffsetNear(EndOf(id)).value(), shard_.now() + Ms(300));
      return;
    default:
      return Append(id);
  }
}

void Liars::Step() {
  if (moves_starts_ && Odds(15)) CallAboutStart(AnyPartition());
  if (moves_starts_ && Odds(30)) {
    shard_.Read();
    shard_.Sync();
  }
  const uint64_t what = prng_.Below(100);
  if (what < 25) return Request();
  if (what < 60) return Answer();
  if (what < 75) return Call();
  if (what < 85) return shard_.Advance(Ms(prng_.Between(1, 400)), Ms(50));
  if (what < 96) return shard_.Sync();
  if (what < 99) return shard_.Read();
  if (!Odds(15)) return;
  shard_.Restart(storage::CrashOutcome{prng_.Below(4), prng_.Below(6)});
  sessions_.fill(0);
  answers_.clear();
}

}  // namespace quorum::shard
