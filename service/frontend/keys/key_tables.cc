#include "service/frontend/keys/key_tables.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/base/generation.h"
#include "service/base/plant.h"
#include "service/frontend/read/tail_codec.h"
#include "service/frontend/routing/routed_call.h"

namespace quorum::transport {
namespace {

constexpr size_t kSlotsMax = 2;
constexpr size_t kLightBytesMax = 16 << 10;
constexpr uint64_t kBytesWithoutSlot = uint64_t{1} << 20;
// A table that is idle for so long gives way to another one, and goes anyway after the second time.
constexpr Duration kEvictableAfter = std::chrono::minutes(1);
constexpr Duration kTableIdleMax = std::chrono::hours(1);
constexpr Duration kReloadPause = std::chrono::minutes(1);
constexpr Duration kTableSweepPause = std::chrono::seconds(10);

// Moves the requests for which `leaves` is true.
template <typename Leaves>
void MoveRequests(std::vector<TableRequest>* from, std::vector<TableRequest>* to, Leaves leaves) {
  const auto first = std::stable_partition(from->begin(), from->end(),
                                           [&](const auto& request) { return !leaves(request); });
  std::move(first, from->end(), std::back_inserter(*to));
  from->erase(first, from->end());
}

// Whether the responses take too long to make for the thread of a shard.
bool IsHeavy(const std::vector<TableRequest>& requests, const Refreshed& result) {
  size_t bytes = 0;
  for (const TableRequest& request : requests) {
    if (request.heavy || result.scan != nullptr) return true;
    if (!result.status.ok() || !request.scan_key.has_value()) continue;
    if (const auto row = result.table->Find(*request.scan_key)) bytes += row->bytes.size();
  }
  return bytes > kLightBytesMax;
}

CallError TableTimedOut() {
  return CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                   "the partition's keys were not read in time: retry, or allow more time");
}

CallError TableTooLarge(size_t limit) {
  return CallError(v1::ERROR_REASON_QUOTA_EXCEEDED,
                   absl::StrCat("the partition's keys do not fit into the ", limit,
                                " bytes of --table-memory beside the others on this node: raise "
                                "it, or delete keys"))
      .With("limit", absl::StrCat(limit));
}

// Dropping a table after these would turn overload into larger reads.
bool IsTransient(const google::rpc::Status& error) {
  return HasReason(error, v1::ERROR_REASON_THROTTLED) ||
         HasReason(error, v1::ERROR_REASON_REPLICA_BEHIND) ||
         HasReason(error, v1::ERROR_REASON_LEADER_NOT_AVAILABLE) ||
         HasReason(error, v1::ERROR_REASON_REQUEST_TIMED_OUT);
}

}  // namespace

bool HasReplicaHere(const ClientParts& parts, const controller::TopicView& topic, uint32_t index) {
  if (index >= topic.partitions.size()) return false;
  const auto has = [&parts](const std::vector<ReplicaKey>& keys) {
    return std::find(keys.begin(), keys.end(), parts.self.self) != keys.end();
  };
  return has(topic.partitions[index].assignment) || has(topic.partitions[index].leaving);
}

// The sink of one PartitionTail, which owns it. That tail never waits for records, so each of its
// steps soon sends a message or ends.
class KeyTables::Refresh final : public TailSink, public std::enable_shared_from_this<Refresh> {
 public:
  // Scans for the keys of the requests if `table` is null.
  Refresh(KeyTables& tables, PartitionId partition, std::shared_ptr<KeyTable> table,
          const Requests& requests, std::shared_ptr<void> hold)
      : hold_(std::move(hold)),
        tables_(tables.shared_from_this()),
        parts_(tables.parts_),
        partition_(partition),
        table_(std::move(table)),
        sent_at_(parts_.clock.Now()) {
    if (table_ == nullptr) scan_.emplace(parts_.memory, parts_.limits.scan_bytes_max);
    for (const TableRequest& request : requests) {
      if (scan_.has_value()) scan_->AddKey(*request.scan_key);
      deadline_ = std::max(deadline_, request.deadline);
    }
  }

  void Start(const std::string& topic) {
    v1::TailRequest request;
    request.set_topic(topic);
    request.set_no_forward(true);
    const auto tail = std::make_shared<PartitionTail>(tables_->readers_, request, CallOptions(),
                                                      shared_from_this());
    tail_ = tail;
    TailStart start;
    start.partition = partition_;
    start.page.emplace().whole_log = true;
    if (table_ != nullptr && table_->position.has_value()) {
      start.from = TailStart::From::kOffset;
      start.offset = table_->position->offset;
      start.last_epoch = table_->position->epoch;
    }
    tail->Begin(start);
    has_begun_ = true;
  }

  void Send(std::shared_ptr<const TailMessage> message) override {
    const std::shared_ptr<PartitionTail> tail = tail_.lock();
    if (IsOutdated(*tail)) return Finish(grpc::Status::CANCELLED, Fate::kOutdated);
    const std::string bytes = FlatBytes(message->bytes);
    message.reset();
    scanned_bytes_ += bytes.size();
    sent_at_ = parts_.clock.Now();
    const auto error = scan_.has_value() ? scan_->Take(bytes) : table_->Apply(bytes, parts_.clock);
    if (error.has_value()) return Finish(error->ToGrpc(), Fate::kDropped);
    if (table_ != nullptr && !tables_->Resize(partition_, table_->bytes())) {
      return Finish(grpc::Status::CANCELLED, Fate::kTooLarge);
    }
    const bool wanted = tables_->EndAbandoned(partition_, scanned_bytes_);
    if (scan_.has_value() && !wanted) return Finish(grpc::Status::CANCELLED, Fate::kStays);
    const bool needs_slot = scanned_bytes_ >= kBytesWithoutSlot && !tail->reader().plan().ended() &&
                            (table_ == nullptr || !table_->leases_keys());
    if (!needs_slot || std::exchange(has_asked_for_slot_, true)) return tail->OnSent();
    tables_->AwaitSlot(partition_, [this, tail] {
      sent_at_ = parts_.clock.Now();
      tail->OnSent();
    });
  }

  void End(const grpc::Status& status) override {
    if (ended_) return;
    if (status.ok())
      return Finish(status, IsOutdated(*tail_.lock()) ? Fate::kOutdated : Fate::kStays);
    const google::rpc::Status error = RpcStatusOf(status);
    if (HasReason(error, v1::ERROR_REASON_RECORDS_LOST)) return Finish(status, Fate::kOutdated);
    Finish(status, IsTransient(error) ? Fate::kStays : Fate::kDropped);
  }

  // A replica whose reads fail is asked again and again, without a message in between.
  bool HasEnded() override {
    if (ended_) return true;
    const MonoTime now = parts_.clock.Now();
    // Before that, the tail has no reader that Finish could ask.
    if (now < deadline_ || !has_begun_) return false;
    tables_->EndAbandoned(partition_, scanned_bytes_);
    if (scan_.has_value() || now >= sent_at_ + parts_.limits.wait_max)
      End(TableTimedOut().ToGrpc());
    return ended_;
  }

 private:
  // A position does not show a recovery, because an empty range is not checked against the log.
  bool IsOutdated(const PartitionTail& tail) {
    if (table_ == nullptr || Planted(Plant::kTableOutlivesRecovery)) return false;
    const int64_t generation = GenerationOf(tail.reader().replica().hint.epoch);
    return std::exchange(table_->generation, generation).value_or(generation) != generation;
  }

  void Finish(const grpc::Status& status, Fate fate) {
    if (ended_.exchange(true)) return;
    const std::shared_ptr<PartitionTail> tail = tail_.lock();
    tail->Close();
    const TailPlan& plan = tail->reader().plan();
    Refreshed result{status,
                     scanned_bytes_,
                     table_.get(),
                     scan_.has_value() ? &*scan_ : nullptr,
                     {plan.next(), plan.last_epoch()},
                     tail->reader().replica().leads_since};
    if (table_ != nullptr && fate == Fate::kStays) {
      if (plan.phase() == TailPlan::Phase::kLog) table_->position = result.end;
      if (!table_->position.has_value()) table_->Reset();
      if (status.ok()) table_->leases().EndLoad();
    }
    table_.reset();
    tables_->Conclude(partition_, fate, result, shared_from_this());
  }

  // Declared first, so that it is released last.
  const std::shared_ptr<void> hold_;
  const std::shared_ptr<KeyTables> tables_;
  ClientParts& parts_;
  const PartitionId partition_;
  std::shared_ptr<KeyTable> table_;
  std::optional<KeyScan> scan_;
  std::weak_ptr<PartitionTail> tail_;
  uint64_t scanned_bytes_ = 0;
  MonoTime sent_at_;
  // The latest one of the requests.
  MonoTime deadline_ = MonoTime::min();
  bool has_asked_for_slot_ = false;
  std::atomic<bool> has_begun_ = false;
  std::atomic<bool> ended_ = false;
};

void KeyTables::Read(const std::string& topic, const FoundPartition& partition,
                     TableRequest request) {
  {
    MutexLock lock(&mutex_);
    auto found = entries_.find(partition.id);
    if (found == entries_.end()) {
      found = entries_.emplace(partition.id, Entry{topic, partition.leases_keys}).first;
      if (!std::exchange(sweeps_, true)) SweepLater();
    }
    Entry& entry = found->second;
    entry.used_at = parts_.clock.Now();
    entry.waiting.push_back(std::move(request));
    if (std::exchange(entry.running, true)) return;
  }
  Start(partition.id);
}

void KeyTables::Start(PartitionId partition) {
  const std::shared_ptr<void> hold = Hold();
  std::shared_ptr<Refresh> refresh;
  std::string topic;
  Requests refused;
  const size_t limit = parts_.limits.table_memory;
  {
    MutexLock lock(&mutex_);
    Entry& entry = entries_.at(partition);
    const bool fits =
        entry.leases_keys || (limit > 0 && parts_.clock.Now() >= entry.too_large_until);
    entry.serving = std::exchange(entry.waiting, {});
    MoveRequests(&entry.serving, &refused, [&](const TableRequest& request) {
      return hold == nullptr || (!fits && !request.scan_key.has_value());
    });
    entry.running = !entry.serving.empty();
    if (entry.running) {
      if (fits && entry.table == nullptr) {
        entry.table = std::make_shared<KeyTable>(
            entry.leases_keys, [this](std::shared_ptr<void> rows) { FreeLater(std::move(rows)); });
      }
      refresh = std::make_shared<Refresh>(*this, partition, entry.table, entry.serving, hold);
      topic = entry.topic;
    }
  }
  if (refresh != nullptr) refresh->Start(topic);
  for (const TableRequest& request : refused) {
    request.done({(hold == nullptr ? NodeShuttingDown() : TableTooLarge(limit)).ToGrpc()});
  }
}

void KeyTables::Conclude(PartitionId partition, Fate fate, const Refreshed& result,
                         const std::shared_ptr<Refresh>& refresh) {
  Requests served;
  {
    MutexLock lock(&mutex_);
    Entry& entry = entries_.at(partition);
    const bool repeats = fate == Fate::kOutdated || fate == Fate::kTooLarge;
    MoveRequests(&entry.serving, repeats ? &entry.waiting : &served,
                 [](const auto&) { return true; });
    if (fate == Fate::kTooLarge) entry.too_large_until = parts_.clock.Now() + kReloadPause;
    if (fate != Fate::kStays) Drop(&entry);
    if (entry.table != nullptr && !entry.evicted) SetBytes(&entry, entry.table->bytes());
    if (slots_.erase(partition) > 0 && !parked_.empty()) {
      slots_.insert(parked_.front().first);
      parts_.workers.Post(std::move(parked_.front().second));
      parked_.pop_front();
    }
  }
  const size_t work = IsHeavy(served, result) ? SIZE_MAX : served.size();
  parts_.workers.Run(work, [this, partition, result, refresh, served = std::move(served)] {
    for (const TableRequest& request : served) request.done(result);
    StartNext(partition);
  });
}

void KeyTables::StartNext(PartitionId partition) {
  MutexLock lock(&mutex_);
  Entry& entry = entries_.at(partition);
  if (entry.evicted) Drop(&entry);
  entry.running = !entry.waiting.empty();
  // A refresh may end inside of Start, so a direct call could recurse without a limit.
  if (entry.running)
    parts_.workers.Post([self = shared_from_this(), partition] { self->Start(partition); });
}

void KeyTables::AwaitSlot(PartitionId partition, std::function<void()> resume) {
  {
    MutexLock lock(&mutex_);
    if (slots_.size() >= kSlotsMax) {
      parked_.emplace_back(partition, std::move(resume));
      return;
    }
    slots_.insert(partition);
  }
  resume();
}

bool KeyTables::EndAbandoned(PartitionId partition, uint64_t scanned_bytes) {
  Requests served;
  Requests others;
  bool wanted = false;
  {
    MutexLock lock(&mutex_);
    const auto is_abandoned = [now = parts_.clock.Now()](const TableRequest& request) {
      return now >= request.deadline || request.cancelled();
    };
    Entry& own = entries_.at(partition);
    MoveRequests(&own.serving, &served, is_abandoned);
    MoveRequests(&own.waiting, &others, is_abandoned);
    wanted = !own.serving.empty();
    for (size_t i = 0; slots_.count(partition) > 0 && i < parked_.size(); ++i) {
      Entry& parked = entries_.at(parked_[i].first);
      MoveRequests(&parked.serving, &others, is_abandoned);
      MoveRequests(&parked.waiting, &others, is_abandoned);
    }
  }
  const auto end = [](const TableRequest& request, uint64_t bytes) {
    request.done(
        {(request.cancelled() ? RoutedCall::Cancelled() : TableTimedOut()).ToGrpc(), bytes});
  };
  for (const TableRequest& request : served) end(request, scanned_bytes);
  for (const TableRequest& request : others) end(request, 0);
  return wanted;
}

bool KeyTables::Resize(PartitionId partition, size_t bytes) {
  MutexLock lock(&mutex_);
  Entry& entry = entries_.at(partition);
  if (entry.evicted) return false;
  const bool grows = bytes > entry.bytes;
  SetBytes(&entry, bytes);
  while (grows && bytes_ > parts_.limits.table_memory) {
    Entry* const victim = ChooseVictim(entry);
    if (victim == nullptr) return entry.leases_keys;
    victim->evicted = true;
    victim->running ? SetBytes(victim, 0) : Drop(victim);
  }
  return true;
}

// Two busy tables of a similar size must not evict each other in turn.
KeyTables::Entry* KeyTables::ChooseVictim(const Entry& growing) {
  Entry* idlest = nullptr;
  Entry* largest = nullptr;
  for (auto& [id, entry] : entries_) {
    if (&entry == &growing || entry.leases_keys || entry.bytes == 0) continue;
    if (idlest == nullptr || entry.used_at < idlest->used_at) idlest = &entry;
    if (largest == nullptr || entry.bytes > largest->bytes) largest = &entry;
  }
  if (idlest == nullptr || idlest->used_at + kEvictableAfter <= parts_.clock.Now()) return idlest;
  return growing.leases_keys || largest->bytes >= 2 * growing.bytes ? largest : nullptr;
}

void KeyTables::SetBytes(Entry* entry, size_t bytes) {
  bytes_ += bytes - entry->bytes;
  if (entry->leases_keys) leased_bytes_ += bytes - entry->bytes;
  entry->bytes = bytes;
}

void KeyTables::Drop(Entry* entry) {
  SetBytes(entry, 0);
  entry->evicted = false;
  if (entry->table != nullptr) FreeLater(std::move(entry->table));
}

// A million rows take too long to free for the thread of a shard.
void KeyTables::FreeLater(std::shared_ptr<void> rows) {
  parts_.workers.Post([freed = std::move(rows)] {});
}

void KeyTables::SweepLater() {
  parts_.scheduler.RunAfter(kTableSweepPause, [weak = weak_from_this()] {
    if (const std::shared_ptr<KeyTables> self = weak.lock()) self->Sweep();
  });
}

void KeyTables::Sweep() {
  MutexLock lock(&mutex_);
  if (stopped_) return;
  const MonoTime now = parts_.clock.Now();
  for (auto next = entries_.begin(); next != entries_.end();) {
    auto& [id, entry] = *next;
    const auto topic = parts_.catalog.FindTopic(id.topic);
    const bool here = topic != nullptr && HasReplicaHere(parts_, *topic, id.index);
    const bool idle = !entry.leases_keys && entry.used_at + kTableIdleMax <= now;
    const bool goes = !entry.running && (!here || idle);
    if (goes) Drop(&entry);
    next = goes ? entries_.erase(next) : std::next(next);
  }
  sweeps_ = !entries_.empty();
  if (sweeps_) SweepLater();
}

std::shared_ptr<void> KeyTables::Hold() {
  MutexLock lock(&mutex_);
  return stopped_ || parts_.shutting_down ? nullptr : parts_.peers.Hold();
}

void KeyTables::Stop() {
  MutexLock lock(&mutex_);
  stopped_ = true;
}

size_t KeyTables::leased_bytes() const {
  MutexLock lock(&mutex_);
  return leased_bytes_;
}

KeyStats KeyTables::stats() const {
  MutexLock lock(&mutex_);
  KeyStats stats;
  stats.table_bytes = bytes_;
  stats.table_bytes_max = parts_.limits.table_memory;
  const MonoTime now = parts_.clock.Now();
  for (const auto& [id, entry] : entries_) {
    if (entry.table != nullptr) ++stats.tables;
    if (now < entry.too_large_until) ++stats.too_large;
  }
  return stats;
}

}  // namespace quorum::transport
