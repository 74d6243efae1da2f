#include "service/frontend/consume/consumer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/frontend/consume/consume_errors.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

using Origin = PartitionConsumer::Origin;

// Feeds read ahead below the first size. Above the second, they keep nothing that must wait.
constexpr size_t kReadAheadBytesMax = size_t{8} << 20;
constexpr size_t kBufferedBytesMax = 2 * kReadAheadBytesMax;
// The large messages that are read at a time.
constexpr size_t kBacklogFetchesMax = 8;
constexpr size_t kAdoptedBatchesMax = 64;
// An election takes less, and deserves no warning.
constexpr Duration kObstacleAgeMin = std::chrono::seconds(5);
constexpr Duration kWarningInterval = std::chrono::seconds(10);

// Visits the entries from `first` on, and then those before it.
template <typename Map, typename Visit>
void VisitInTurn(Map& map, uint32_t first, Visit visit) {
  const auto middle = map.lower_bound(first);
  for (auto entry = middle; entry != map.end(); ++entry) visit(entry->second);
  for (auto entry = map.begin(); entry != middle; ++entry) visit(entry->second);
}

}  // namespace

Consumer::Consumer(ConsumeContext& context, const std::vector<Resume::Claim>& claims)
    : context_(context) {
  const v1::ConsumeRequest& first = context_.first;
  if (!Planted(Plant::kResumeForgetsClaims)) {
    for (const Resume::Claim& claim : claims) {
      if (!CheckPartition(claim.grant)) break;
      Add(claim, Origin::kClaimed);
    }
  }
  if (!Planted(Plant::kRepeatedAckIsDropped)) {
    for (const std::string& ack : first.acks()) Adopt(ack);
  }
  for (const std::string& ack : first.running()) Adopt(ack);
  for (const std::string& ack : first.returned()) Adopt(ack);
  for (const auto& failure : first.failed()) Adopt(failure.ack());
  TakeAnswers(first);
  if (!first.until_end()) return;
  until_end_.emplace(context_, [this](uint32_t partition, int64_t token) {
    const PartitionConsumer* consumer = Find(partition, token);
    return consumer != nullptr && consumer->is_finished();
  });
}

void Consumer::OnRequest(const v1::ConsumeRequest& request) {
  may_release_claims_ = may_release_claims_ || request.leased();
  TakeAnswers(request);
}

// A failure comes first, so that no ack of a later batch passes it.
void Consumer::TakeAnswers(const v1::ConsumeRequest& request) {
  context_.is_leaving = context_.is_leaving || request.leave();
  member_.Hear(request.number());
  for (const auto& failure : request.failed()) {
    Answer(failure.ack(),
           [&](auto& consumer, const Ack& batch) { consumer.OnFailed(batch, failure); });
  }
  for (const std::string& ack : request.returned()) {
    Answer(ack, [](auto& consumer, const Ack& batch) { consumer.OnReturned(batch); });
  }
  for (int i = 0; i < request.acks_size(); ++i) {
    const auto time =
        request.handler_times().empty() ? std::nullopt : DecodeDuration(request.handler_times(i));
    Answer(request.acks(i),
           [time](auto& consumer, const Ack& batch) { consumer.OnAck(batch, time); });
  }
}

std::optional<Ack> Consumer::Parse(const std::string& text) {
  const std::optional<Ack> batch = context_.tokens.ParseAck(text);
  if (batch.has_value()) return batch->group_id == context_.resume.group_id ? batch : std::nullopt;
  context_.End(InvalidField("acks",
                            "each entry, also of running, failed and returned, must be the ack of "
                            "a batch of this topic and group")
                   .ToGrpc());
  return std::nullopt;
}

template <typename Take>
void Consumer::Answer(const std::string& text, Take take) {
  const std::optional<Ack> batch = Parse(text);
  if (!batch.has_value()) return;
  if (auto* consumer = Find(batch->grant.partition, batch->grant.token)) take(*consumer, *batch);
}

void Consumer::Adopt(const std::string& text) {
  const std::optional<Ack> batch = Parse(text);
  if (!batch.has_value() || context_.end.has_value() || !CheckPartition(batch->grant)) return;
  if (!partitions_.contains(batch->grant.partition)) Add({batch->grant}, Origin::kAcked);
  if (auto* consumer = Find(batch->grant.partition, batch->grant.token)) consumer->Adopt(*batch);
  if (partitions_.at(batch->grant.partition).unanswered() > kAdoptedBatchesMax) {
    context_.End(
        InvalidField(
            "acks",
            "a first request may name at most 64 batches of a partition: repeat only the last ack")
            .ToGrpc());
  }
}

bool Consumer::CheckPartition(const ConsumerGrant& grant) {
  const auto group = context_.parts.catalog.FindTopic(context_.first.group());
  if (group != nullptr && grant.partition < group->partitions.size()) return true;
  // This node may lag behind a growth.
  context_.End(
      UnknownPartition(context_.first.group(), grant.partition, /*certain=*/false).ToGrpc());
  return false;
}

void Consumer::Add(const Resume::Claim& claim, Origin origin) {
  const uint32_t partition = claim.grant.partition;
  Remove(partition);
  partitions_.try_emplace(partition, context_, claim, origin, backoffs_[partition]);
  context_.is_token_due = true;
}

PartitionConsumer* Consumer::Find(uint32_t partition, int64_t token) {
  const auto found = partitions_.find(partition);
  const bool matches = found != partitions_.end() && found->second.grant().token == token;
  return matches ? &found->second : nullptr;
}

void Consumer::Remove(uint32_t partition) {
  const auto removed = partitions_.extract(partition);
  if (removed.empty()) return;
  v1::ConsumeResponse::Grant& lost = *context_.response.add_lost();
  lost.set_partition(partition);
  lost.set_token(removed.mapped().grant().token);
  context_.is_token_due = true;
}

void Consumer::OnChange(const v1::LeadResponse& message) {
  if (message.has_joined()) {
    std::map<uint32_t, PartitionConsumer> confirmed;
    for (const v1::Holding& claim : message.joined().claims()) {
      if (Find(claim.partition(), claim.token()))
        confirmed.insert(partitions_.extract(claim.partition()));
    }
    while (!partitions_.empty()) Remove(partitions_.begin()->first);
    partitions_.swap(confirmed);
  }
  for (const auto& granted : message.grant().partitions()) {
    if (Find(granted.partition(), granted.token()) != nullptr) continue;
    Add({{granted.partition(), granted.token(), granted.leader_epoch(), granted.producer_id(),
          granted.producer_epoch()}},
        Origin::kGranted);
  }
  for (const v1::Holding& held : message.revoke().partitions()) {
    if (PartitionConsumer* consumer = Find(held.partition(), held.token())) consumer->OnRevoked();
  }
  for (const v1::Holding& held : message.lost().partitions()) {
    if (Find(held.partition(), held.token()) != nullptr) Remove(held.partition());
  }
}

bool Consumer::Flush() {
  bool is_stored = true;
  for (auto& [index, consumer] : partitions_) {
    consumer.Store();
    is_stored = is_stored && consumer.is_stored();
  }
  return is_stored;
}

void Consumer::Advance(bool has_unread_message) {
  AdvancePartitions();
  if (!member_.has_asked()) JoinIfDue();
  const auto owes = [](const auto& entry) { return entry.second.unanswered() > 0; };
  // A client that does not read gets no batch, so it would never owe an answer to one.
  member_.Advance(has_unread_message || std::any_of(partitions_.begin(), partitions_.end(), owes));
  WarnIfBlocked();
  if (!until_end_.has_value()) return;
  const auto is_finished = [](const auto& entry) { return entry.second.is_finished(); };
  if (!std::all_of(partitions_.begin(), partitions_.end(), is_finished)) return;
  if (member_.has_joined()) return until_end_->OnIdle();
  if (!until_end_->failure().has_value()) return;
  until_end_->GiveUp();
  context_.End(grpc::Status::OK);
}

void Consumer::AdvancePartitions() {
  const auto input = context_.parts.catalog.FindTopic(context_.first.topic());
  const std::vector<int64_t>& ends = context_.resume.ends;
  std::vector<uint32_t> over;
  for (auto& [index, consumer] : partitions_) {
    // The group may have more partitions than its input.
    std::optional<int64_t> end;
    if (!until_end_.has_value()) {
      if (input != nullptr && index < input->partitions.size()) end = Resume::kUnknownEnd;
    } else if (index >= ends.size()) {
      consumer.Finish(grpc::Status::OK);
    } else if (ends[index] != Resume::kUnknownEnd) {
      end = ends[index];
    } else if (until_end_->failure().has_value()) {
      consumer.Finish(*until_end_->failure());
    }
    consumer.Advance(end);
    const bool may_release = consumer.origin() == Origin::kGranted || may_release_claims_;
    if (consumer.is_over() && member_.has_joined() && may_release) over.push_back(index);
  }
  for (const uint32_t index : over) {
    member_.Release(partitions_.at(index).grant());
    Remove(index);
  }
}

void Consumer::JoinIfDue() {
  if (!may_join_ && context_.Now() >= began_ + context_.timeout) context_.End(ConsumerNotReading());
  if (!may_join_) return;
  const MonoTime due = began_ + context_.timeout / 10;
  std::vector<ConsumerGrant> claims;
  for (const auto& [index, consumer] : partitions_) {
    if (!consumer.is_stored() && context_.Now() < due) return context_.WakeAt(due);
    if (consumer.origin() == Origin::kClaimed) claims.push_back(consumer.grant());
  }
  member_.Join(claims);
}

void Consumer::WarnIfBlocked() {
  const MonoTime now = context_.Now();
  if (now < warned_at_ + kWarningInterval) return;
  const PartitionConsumer* oldest = nullptr;
  int blocked = 0;
  for (const auto& [index, consumer] : partitions_) {
    if (consumer.obstacle().since > now - kObstacleAgeMin) continue;
    if (blocked++ == 0 || consumer.obstacle().since < oldest->obstacle().since) oldest = &consumer;
  }
  if (oldest == nullptr && member_.unowned().empty()) return;
  warned_at_ = now;
  if (!member_.unowned().empty()) context_.response.add_warnings(member_.unowned());
  if (oldest == nullptr) return;
  const Obstacle& obstacle = oldest->obstacle();
  context_.response.add_warnings(
      absl::StrCat(context_.first.topic(), ":", oldest->grant().partition, " has been blocked for ",
                   std::chrono::duration_cast<std::chrono::seconds>(now - obstacle.since).count(),
                   " s", blocked > 1 ? absl::StrCat(", and ", blocked - 1, " more") : "", ": ",
                   obstacle.status.error_message()));
  // Another node may reach the partition.
  const grpc::StatusCode code = obstacle.status.error_code();
  if (code == grpc::StatusCode::UNAVAILABLE || code == grpc::StatusCode::DEADLINE_EXCEEDED) {
    context_.End(obstacle.status);
  }
}

size_t Consumer::Room() const {
  size_t room = std::max<size_t>(context_.first.window(), 1);
  size_t bytes = 0;
  for (const auto& [index, consumer] : partitions_) {
    room -= std::min(room, consumer.unanswered());
    bytes += consumer.UnansweredBytes();
  }
  const bool is_full = context_.first.window_bytes() > 0 && bytes >= context_.first.window_bytes();
  return member_.HasLease() && !is_full ? room : 0;
}

bool Consumer::MayKeep() const {
  const MemoryBudget& memory = context_.parts.memory;
  return context_.buffered_bytes <= kBufferedBytesMax &&
         memory.Held(MemoryUse::kRecords) <= memory.ShareOf(MemoryUse::kRecords) / 2;
}

EncodedFields Consumer::TakeBatches() {
  EncodedFields wire;
  size_t room = Room();
  for (size_t before = SIZE_MAX; std::exchange(before, wire.bytes) != wire.bytes;) {
    VisitInTurn(partitions_, next_turn_, [&](PartitionConsumer& consumer) {
      if (room == 0 || !consumer.WantsBatch() || consumer.feed()->records() == 0) return;
      if (wire.bytes > 0 && wire.bytes + consumer.NextBytes() > kConsumeBatchBytes) return;
      consumer.AddBatch(&wire);
      if (!MayKeep()) consumer.feed()->Drop();
      next_turn_ = consumer.grant().partition + 1;
      --room;
    });
  }
  return wire;
}

void Consumer::Fetch() {
  size_t room = Room();
  size_t fetches = 0;
  // The Tails would renew the debt of a read quota, so that no position could be loaded.
  bool yields = false;
  for (auto& [index, consumer] : partitions_) {
    const RecordFeed* feed = consumer.feed();
    if (feed != nullptr && feed->is_fetching() && feed->has_backlog()) ++fetches;
    yields = yields || consumer.IsThrottled();
  }
  const MemoryBudget& memory = context_.parts.memory;
  const bool has_memory =
      memory.Held(MemoryUse::kRecords) < memory.ShareOf(MemoryUse::kRecords) / 4;
  size_t next_in_line = 0;
  VisitInTurn(partitions_, next_turn_, [&](PartitionConsumer& consumer) {
    RecordFeed* feed = consumer.feed();
    if (feed == nullptr) return;
    // The next batches are read, and kept, whatever the others hold.
    const bool is_due = consumer.WantsBatch() && (feed->records() > 0 || feed->has_backlog()) &&
                        next_in_line++ < std::min(room, kBacklogFetchesMax);
    if (!is_due && feed->records() > 0 && !MayKeep()) feed->Drop();
    if (feed->held_bytes() >= kConsumeBatchBytes) return;
    if (!feed->MayFetch()) return;
    if (!feed->has_backlog()) return feed->Fetch();
    const bool fits =
        has_memory && context_.buffered_bytes + fetches * kConsumeBatchBytes < kReadAheadBytesMax;
    if (yields || (!fits && !(is_due && feed->records() == 0))) return;
    ++fetches;
    feed->Fetch();
  });
}

std::string Consumer::Token() const {
  Resume resume = context_.resume;
  for (const auto& [index, consumer] : partitions_) {
    if (consumer.origin() == Origin::kAcked) continue;
    resume.claims.push_back({consumer.grant(), consumer.is_set_aside()});
  }
  return context_.tokens.Format(resume);
}

}  // namespace quorum::frontend
