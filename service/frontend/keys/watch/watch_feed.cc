#include "service/frontend/keys/watch/watch_feed.h"

#include <algorithm>
#include <chrono>

#include "base/generation.h"
#include "base/plant.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/keys/table/table_refresh.h"
#include "service/frontend/read/tail_codec.h"

namespace quorum::frontend {
namespace {

// After so many watchers, other topics get their turn.
constexpr size_t kWakesInOneGo = 64;
constexpr Duration kLocalRetryPause = std::chrono::seconds(10);
// A relay that has ended sooner is not begun again.
constexpr Duration kRelayLifeMin = std::chrono::seconds(1);
constexpr Duration kRecentMessageAge = std::chrono::seconds(5);
constexpr size_t kRecentBacklogs = 4;

}  // namespace

WatchFeed::WatchFeed(ReadParts& readers, const controller::TopicView& topic, uint32_t index,
                     std::shared_ptr<WatchMemory> memory)
    : readers_(readers),
      parts_(readers.parts),
      topic_(topic.name),
      partition_count_(topic.partitions.size()),
      maker_{{topic.id, index}, topic.policy.leases_keys},
      memory_(std::move(memory)) {}

// A watcher's tail and the feed's take turns at the workers. Under steady writes they are rarely at
// the same position, but the one that has read last is ahead. Relays take no turns, so a watcher's
// could stay just behind forever.
std::optional<uint64_t> WatchFeed::Join(Watcher watcher) {
  MutexLock lock(&mutex_);
  if (ended_) return std::nullopt;
  if (tail_ == nullptr) {
    position_ = watcher.position;
    Start();
  }
  const Offset oldest =
      recent_.empty() || !memory_->HasRoom() ? position_.offset : recent_.front().begin;
  const bool lags = watcher.position.offset < oldest && !Planted(Plant::kFeedAdmitsLaggingWatcher);
  if (lags || GenerationOf(watcher.position.epoch) != GenerationOf(position_.epoch)) {
    return std::nullopt;
  }
  Member& member = members_.emplace(++last_number_, Member{std::move(watcher)}).first->second;
  const KeyFilter& filter = member.filter;
  (filter.exact ? keys_ : prefixes_[filter.text.size()])[filter.text].members[last_number_] =
      &member;
  if (member.position.offset < position_.offset) ReplayRecent(&member);
  return last_number_;
}

void WatchFeed::ReplayRecent(Member* member) {
  EntryMaker maker = maker_;
  maker.binary = member->binary;
  for (const Recent& message : recent_) {
    std::vector<WatchedRecord> records;
    for (const WatchedRecord& record : message.records) {
      if (record.view.offset < member->position.offset) continue;
      if (member->filter.Matches(*record.view.key)) records.push_back(record);
    }
    for (WatchPiece& piece :
         MakePieces(records, maker, parts_.limits.key_page_entries_max, memory_.get())) {
      member->inbox_bytes += piece.entries->charge.bytes();
      member->inbox.push_back(std::move(piece));
    }
  }
}

void WatchFeed::KeepRecent(Recent message) {
  const MonoTime oldest = message.came_at - kRecentMessageAge;
  const bool keeps = message.bytes != nullptr;
  if (keeps) {
    recent_bytes_ += message.bytes->bytes.size();
    recent_.push_back(std::move(message));
  }
  const size_t bytes_max = kRecentBacklogs * parts_.limits.watch_backlog_bytes_max;
  while (!recent_.empty() && (!keeps || recent_bytes_ > bytes_max ||
                              recent_.front().came_at < oldest || !memory_->HasAmpleRoom())) {
    recent_bytes_ -= recent_.front().bytes->bytes.size();
    recent_.pop_front();
  }
}

// If the other node has failed, one new relay is cheaper than one for each member.
void WatchFeed::End(const grpc::Status& /*status*/) {
  {
    MutexLock lock(&mutex_);
    if (!ended_ && tail_has_worked_ && tail_->IsRelayed() &&
        parts_.clock.Now() >= tail_began_ + kRelayLifeMin) {
      tail_->Close();
      return Start();
    }
  }
  DropAll();
}

void WatchFeed::Start() {
  v1::TailRequest request;
  request.set_topic(topic_);
  request.set_partition(maker_.partition.index);
  request.set_offset(position_.offset.value());
  request.set_last_epoch(position_.epoch.value());
  tail_began_ = parts_.clock.Now();
  tail_has_worked_ = false;
  tail_ = std::make_shared<PartitionTail>(readers_, request, CallOptions(), shared_from_this());
  TailStart start;
  start.partition = maker_.partition;
  start.from = TailStart::From::kOffset;
  start.offset = position_.offset;
  start.last_epoch = position_.epoch;
  parts_.workers.Post([tail = tail_, start] { tail->Begin(start); });
}

OffsetAndEpoch WatchFeed::PositionOf(const Member& member) const {
  const bool has_stopped = member.dropped && !Planted(Plant::kLeaverResumesAtFeed);
  return has_stopped || member.position.offset > position_.offset ? member.position : position_;
}

WatchFeed::News WatchFeed::Take(uint64_t number) {
  MutexLock lock(&mutex_);
  Member& member = members_.at(number);
  News news{std::exchange(member.inbox, {}), member.dropped || ended_};
  member.inbox_bytes = 0;
  news.pieces.push_back({nullptr, PositionOf(member)});
  return news;
}

void WatchFeed::Leave(uint64_t number) {
  std::shared_ptr<PartitionTail> tail;
  {
    MutexLock lock(&mutex_);
    const KeyFilter& filter = members_.at(number).filter;
    Groups& groups = filter.exact ? keys_ : prefixes_.at(filter.text.size());
    Group& group = groups.at(filter.text);
    group.members.erase(number);
    if (group.members.empty()) groups.erase(filter.text);
    if (!filter.exact && groups.empty()) prefixes_.erase(filter.text.size());
    members_.erase(number);
    if (!members_.empty() || ended_.exchange(true)) return;
    tail.swap(tail_);
    recent_.clear();
  }
  tail->Close();
}

// A relay never returns to this node's replica by itself.
bool WatchFeed::ShouldRetryLocally() const {
  if (parts_.clock.Now() < tail_began_ + kLocalRetryPause || !tail_->IsRelayed()) return false;
  const auto topic = parts_.catalog.FindTopic(maker_.partition.topic);
  return topic != nullptr && HasReplicaHere(parts_, *topic, maker_.partition.index) &&
         !parts_.liveness.IsDiskStalled();
}

// The tail leaves a stalled replica by itself, but would wait for a replica that loads a snapshot.
bool WatchFeed::CanFollow(const v1::TailResponse& outline) const {
  const v1::TailResponse::Progress& progress = outline.progress();
  if (progress.has_stalled() && !progress.stalled().metadata().contains("stalled") &&
      progress.stalled().reason() != ReasonName(v1::ERROR_REASON_LEADER_NOT_AVAILABLE)) {
    return false;
  }
  const auto topic = parts_.catalog.FindTopic(maker_.partition.topic);
  return !outline.has_reset() && topic != nullptr && topic->partitions.size() == partition_count_;
}

void WatchFeed::Send(std::shared_ptr<const TailMessage> message) {
  if (ended_) return;
  const std::string flat = FlatBytes(std::exchange(message, nullptr)->bytes);
  absl::string_view bytes = flat;
  std::shared_ptr<const WatchEntries> kept;
  if (MutexLock lock(&mutex_); !ended_ && tail_->IsRelayed()) {
    kept = memory_->Keep(flat, 0);
    bytes = {reinterpret_cast<const char*>(kept->bytes.begin()), kept->bytes.size()};
  }
  const v1::TailResponse outline = OutlineOf(bytes);
  const std::optional<OffsetAndEpoch> end = PositionAfter(outline);
  std::vector<WatchedRecord> records;
  size_t batch = 0;
  const auto keep = [&](const RecordView& record, bool begins_batch) {
    batch += begins_batch ? 1 : 0;
    if (!maker_.leases_keys || !MarksOf(record.bytes).renewal) records.push_back({record, batch});
  };
  bool follows = CanFollow(outline) && !VisitKeys(bytes, keep).has_value();
  Wakes wakes;
  if (follows && end.has_value()) {
    MutexLock lock(&mutex_);
    // After a recovery, a member that is ahead may have records that are lost.
    follows = !ended_ && GenerationOf(end->epoch) == GenerationOf(position_.epoch);
    if (follows) {
      for (Group* group : Match(records)) Deliver(group, &wakes);
      KeepRecent({position_.offset, parts_.clock.Now(), std::move(kept), std::move(records)});
      tail_has_worked_ |= !outline.progress().has_stalled();
      position_ = *end;
    }
  }
  if (!follows) return DropAll();
  // A pause helps only if it lets writes share a message, and several batches show that they would.
  if (batch > 1) readers_.feeds->NoteMessages(maker_.partition, wakes.size());
  Wake(std::move(wakes));
}

std::vector<WatchFeed::Group*> WatchFeed::Match(const std::vector<WatchedRecord>& records) {
  std::vector<Group*> matched;
  for (const WatchedRecord& record : records) {
    const auto look = [&](Groups& groups, absl::string_view text) {
      const auto found = groups.find(text);
      if (found == groups.end()) return;
      if (found->second.records.empty()) matched.push_back(&found->second);
      found->second.records.push_back(record);
    };
    const absl::string_view key = *record.view.key;
    look(keys_, key);
    for (auto& [length, groups] : prefixes_) {
      if (length > key.size()) break;
      look(groups, key.substr(0, length));
    }
  }
  return matched;
}

void WatchFeed::Deliver(Group* group, Wakes* wakes) {
  const std::vector<WatchedRecord> records = std::exchange(group->records, {});
  size_t bytes = 0;
  for (const WatchedRecord& record : records) bytes += record.view.bytes.size();
  // Without room, only the small changes of clients that keep up pass.
  const size_t backlog_max = memory_->HasRoom() ? parts_.limits.watch_backlog_bytes_max
                                                : kLightBytesMax - std::min(bytes, kLightBytesMax);
  // By the first record, and by `binary`.
  std::map<std::pair<Offset, bool>, std::vector<WatchPiece>> encoded;
  for (const auto& [number, member] : group->members) {
    const auto is_old = [from = member->position.offset](const WatchedRecord& record) {
      return record.view.offset < from;
    };
    const auto first = std::partition_point(records.begin(), records.end(), is_old);
    if (member->dropped || first == records.end()) continue;
    if (member->inbox.empty()) wakes->push_back(member->wake);
    if (member->inbox_bytes >= backlog_max) {
      member->position = PositionOf(*member);
      member->dropped = true;
      continue;
    }
    std::vector<WatchPiece>& pieces = encoded[{first->view.offset, member->binary}];
    if (pieces.empty()) {
      EntryMaker maker = maker_;
      maker.binary = member->binary;
      pieces = MakePieces({first, records.end()}, maker, parts_.limits.key_page_entries_max,
                          memory_.get());
    }
    for (const WatchPiece& piece : pieces) {
      member->inbox.push_back(piece);
      member->inbox_bytes += piece.entries->charge.bytes();
    }
  }
}

void WatchFeed::Wake(Wakes wakes) {
  for (size_t i = 0; i < kWakesInOneGo && !wakes.empty(); ++i, wakes.pop_back()) wakes.back()();
  if (!wakes.empty()) return WakeLater(std::move(wakes));
  std::shared_ptr<PartitionTail> tail;
  {
    MutexLock lock(&mutex_);
    tail = tail_;
    if (tail != nullptr && ShouldRetryLocally()) {
      tail->Close();
      return Start();
    }
  }
  if (tail != nullptr) tail->OnSent();
}

void WatchFeed::WakeLater(Wakes wakes) {
  parts_.fair_workers.Post(maker_.partition.topic, FairWorkers::Load::kStreams,
                           [self = shared_from_this(), rest = std::move(wakes)]() mutable {
                             self->Wake(std::move(rest));
                           });
}

void WatchFeed::DropAll() {
  std::shared_ptr<PartitionTail> tail;
  // The lock keeps the members, and so the parts.
  MutexLock lock(&mutex_);
  if (ended_.exchange(true)) return;
  Wakes wakes;
  for (const auto& [number, member] : members_) wakes.push_back(member.wake);
  WakeLater(std::move(wakes));
  recent_.clear();
  tail.swap(tail_);
  tail->Close();
}

}  // namespace quorum::frontend
