#include "service/frontend/keys/table/key_tables.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/generation.h"
#include "service/frontend/keys/table/compaction_trigger.h"
#include "service/frontend/routing/routed_call.h"

namespace quorum::frontend {
namespace {

constexpr size_t kSlotsMax = 2;
// More requests take too long for the thread of a shard.
constexpr size_t kLightRequestsMax = 64;
constexpr Duration kTableIdleMax = std::chrono::hours(1);
constexpr Duration kTableSweepPause = std::chrono::seconds(10);

// Moves the requests for which `leaves` is true.
template <typename Leaves>
void MoveRequests(std::vector<TableRequest>* from, std::vector<TableRequest>* to, Leaves leaves) {
  size_t kept = 0;
  for (TableRequest& request : *from) {
    if (leaves(request)) {
      to->push_back(std::move(request));
    } else {
      std::swap((*from)[kept++], request);
    }
  }
  from->resize(kept);
}

// A recovery uses offsets again. The hint's epoch is at least that of this node's replica.
bool HasReached(const KeyTable& table, Offset read_index, const shard::LeaderHint& hint) {
  return table.position.has_value() && table.position->offset >= read_index &&
         table.generation == GenerationOf(hint.epoch);
}

CallError TableTooLarge(size_t limit) {
  return CallError(v1::ERROR_REASON_QUOTA_EXCEEDED,
                   absl::StrCat("the partition's keys do not fit into the ", limit,
                                " bytes of --table-memory beside the others on this node: raise "
                                "it, or delete keys"))
      .With("limit", absl::StrCat(limit));
}

grpc::Status TableIsLoading() {
  return RetrySoon(v1::ERROR_REASON_REPLICA_BEHIND, "this node still loads the keys: retry")
      .ToGrpc();
}

}  // namespace

bool HasReplicaHere(const ClientParts& parts, const controller::TopicView& topic, uint32_t index) {
  if (index >= topic.partitions.size()) return false;
  const auto has = [&parts](const std::vector<ReplicaKey>& keys) {
    return std::find(keys.begin(), keys.end(), parts.self.self) != keys.end();
  };
  return has(topic.partitions[index].assignment) || has(topic.partitions[index].leaving);
}

void KeyTables::Read(const std::string& topic, const FoundPartition& partition,
                     TableRequest request) {
  const PartitionId id = partition.id;
  Refreshed current;
  {
    MutexLock lock(&mutex_);
    auto found = entries_.find(id);
    if (found == entries_.end()) {
      const auto timer = std::make_shared<ResponseTimer>(parts_.clock, parts_.scheduler);
      found = entries_.emplace(id, Entry{topic, partition.leases_keys, timer}).first;
      memory_.Add(id, partition.leases_keys);
      if (!std::exchange(sweeps_, true)) SweepLater();
    }
    Entry& entry = found->second;
    const bool was_unused = memory_.IsUnused(id);
    memory_.NoteUse(id, entry.NeedOf(request), parts_.clock.Now());
    entry.warmed |= request.only_warms;
    // A load that was only warming may now take the other slot.
    if (was_unused && !request.only_warms) GiveSlots();
    const bool was_running = std::exchange(entry.running, true);
    if (entry.loading && request.skips_load) {
      current.status = TableIsLoading();
    } else if (!was_running && entry.table != nullptr &&
               HasReached(*entry.table, request.read_index, parts_.hints.Find(id))) {
      current.table = entry.table;
      current.end = *entry.table->position;
    } else {
      entry.waiting.push_back(std::exchange(request, {}));
      if (was_running) return;
    }
  }
  if (!current.status.ok()) return request.done(current);
  if (current.table == nullptr) return Start(id, /*incremental=*/true);
  Requests one;
  one.push_back(std::move(request));
  Serve(id, std::move(one), current);
}

bool KeyTables::Has(PartitionId partition) const {
  MutexLock lock(&mutex_);
  const auto found = entries_.find(partition);
  return found != entries_.end() && found->second.table != nullptr;
}

bool KeyTables::IsLoaded(PartitionId partition) const {
  MutexLock lock(&mutex_);
  const auto found = entries_.find(partition);
  return found != entries_.end() && found->second.loaded;
}

bool KeyTables::IsLoading(PartitionId partition) const {
  MutexLock lock(&mutex_);
  const auto found = entries_.find(partition);
  return found != entries_.end() && found->second.loading;
}

void KeyTables::Start(PartitionId partition, bool incremental) {
  const std::shared_ptr<void> hold = Hold();
  Refreshed target;
  MonoTime deadline = MonoTime::min();
  std::string topic;
  std::shared_ptr<ResponseTimer> timer;
  Requests refused;
  const size_t limit = parts_.limits.table_memory;
  {
    MutexLock lock(&mutex_);
    Entry& entry = entries_.at(partition);
    if (entry.evicted) Drop(partition);
    MoveRequests(&entry.waiting, &entry.serving, [](const auto&) { return true; });
    bool fits = entry.table != nullptr;
    for (const TableRequest& request : entry.serving) {
      fits = fits || memory_.MayLoad(partition, entry.NeedOf(request), parts_.clock.Now());
      deadline = std::max(deadline, request.deadline);
    }
    MoveRequests(&entry.serving, &refused, [&](const TableRequest& request) {
      return hold == nullptr || (!fits && !request.scan_key.has_value());
    });
    entry.running = !entry.serving.empty();
    if (entry.running && !fits) {
      target.scan = std::make_shared<KeyScan>(parts_);
      for (const TableRequest& request : entry.serving) target.scan->AddKey(*request.scan_key);
    } else if (entry.running) {
      if (entry.table == nullptr) {
        entry.table = std::make_shared<KeyTable>(entry.leases_keys, parts_.workers);
      }
      target.table = entry.table;
    }
    topic = entry.topic;
    timer = entry.timer;
  }
  const std::shared_ptr<KeyTables> self = shared_from_this();
  if (incremental && target.table != nullptr && target.table->position.has_value()) {
    ApplyNewRecords(parts_, partition, target.table, timer, deadline,
                    [hold, self, partition](const std::optional<Refreshed>& result) {
                      if (!result.has_value()) return self->Start(partition, /*incremental=*/false);
                      self->Conclude(partition, RefreshResult::kKeep, *result);
                    });
  } else if (target.table != nullptr || target.scan != nullptr) {
    std::make_shared<TableRefresh>(readers_, self, hold, partition, std::move(target), deadline)
        ->Start(topic);
  }
  for (const TableRequest& request : refused) {
    request.done({(hold == nullptr ? NodeShuttingDown() : TableTooLarge(limit)).ToGrpc()});
  }
}

void KeyTables::Conclude(PartitionId partition, RefreshResult outcome, const Refreshed& result) {
  Requests served;
  {
    MutexLock lock(&mutex_);
    Entry& entry = entries_.at(partition);
    if (entry.table != nullptr) entry.largest_tenants = entry.table->tenants().Largest();
    if (NoteScanSize(partition, result)) outcome = RefreshResult::kReload;
    if (outcome == RefreshResult::kKeep && entry.table != nullptr) {
      if (!Fit(partition, entry.table->bytes(), /*complete=*/result.status.ok()))
        outcome = RefreshResult::kReload;
      entry.keys = entry.table->size();
      entry.leases = entry.table->leases().size();
      if (outcome == RefreshResult::kKeep && result.status.ok()) {
        entry.trigger.reset();
        entry.loaded = true;
      }
    }
    if (outcome != RefreshResult::kKeep) {
      Drop(partition);
      if (entry.trigger == nullptr && memory_.IsTooLarge(partition, parts_.clock.Now())) {
        StartTrigger(partition, result.replica.image.end);
      }
    }
    MoveRequests(&entry.serving, outcome == RefreshResult::kReload ? &entry.waiting : &served,
                 [](const auto&) { return true; });
    entry.loading = false;
    if (slots_.erase(partition) > 0) GiveSlots();
  }
  Serve(partition, std::move(served), result);
}

bool KeyTables::NoteScanSize(PartitionId partition, const Refreshed& result) {
  Entry& entry = entries_.at(partition);
  const bool exceeds = result.scanned_bytes > parts_.limits.scan_bytes_max;
  if (!exceeds && result.scan != nullptr && result.status.ok()) entry.exceeds_scan = false;
  if (!exceeds || std::exchange(entry.exceeds_scan, true) || memory_.IsUnused(partition))
    return false;
  const MonoTime now = parts_.clock.Now();
  memory_.NoteUse(partition, TableNeed::kRequired, now);
  return result.scan != nullptr && memory_.MayLoad(partition, TableNeed::kRequired, now);
}

void KeyTables::Serve(PartitionId partition, Requests requests, const Refreshed& result) {
  // The end of the last call may let the node shut down.
  const std::shared_ptr<KeyTables> self = shared_from_this();
  Requests heavy;
  size_t bytes = 0;
  size_t light = 0;
  for (TableRequest& request : requests) {
    if (result.status.ok() && request.scan_key.has_value()) {
      if (const auto row = result.Find(*request.scan_key)) bytes += row->bytes.size();
    }
    if (request.heavy || bytes > kLightBytesMax || ++light > kLightRequestsMax) {
      heavy.push_back(std::move(request));
    } else {
      request.done(result);
    }
  }
  if (heavy.empty()) return StartNext(partition);
  // They are served from the back, and pages last.
  std::reverse(heavy.begin(), heavy.end());
  std::stable_partition(heavy.begin(), heavy.end(), [](const auto& one) { return one.heavy; });
  ServeHeavy(partition, Share(std::move(heavy)), result);
}

// One at a time, so that other topics get their turns in between.
void KeyTables::ServeHeavy(PartitionId partition, const std::shared_ptr<Requests>& requests,
                           const Refreshed& result) {
  const auto serve = [self = shared_from_this(), partition, requests, result] {
    const bool was_page = requests->back().heavy && result.status.ok();
    requests->back().done(result);
    requests->pop_back();
    if (was_page) self->GiveWay(partition, requests.get());
    if (requests->empty()) {
      self->StartNext(partition);
    } else {
      self->ServeHeavy(partition, requests, result);
    }
  };
  parts_.fair_workers.Post(partition.topic, FairWorkers::Load::kCalls, serve);
}

// A renewal must not wait for the pages of a thousand watchers.
void KeyTables::GiveWay(PartitionId partition, Requests* rest) {
  MutexLock lock(&mutex_);
  Requests& waiting = entries_.at(partition).waiting;
  const auto is_heavy = [](const TableRequest& request) { return request.heavy; };
  if (std::all_of(waiting.begin(), waiting.end(), is_heavy)) return;
  waiting.insert(waiting.begin(), std::make_move_iterator(rest->rbegin()),
                 std::make_move_iterator(rest->rend()));
  rest->clear();
}

void KeyTables::StartNext(PartitionId partition) {
  MutexLock lock(&mutex_);
  Entry& entry = entries_.at(partition);
  if (entry.evicted && !stopped_) Drop(partition);
  entry.running = !entry.waiting.empty();
  if (!entry.running) return;
  // A refresh may end inside of Start, so a direct call could recurse without a limit.
  parts_.workers.Post(
      [self = shared_from_this(), partition] { self->Start(partition, /*incremental=*/true); });
}

void KeyTables::AwaitSlot(PartitionId partition, std::function<void()> resume) {
  Requests leaving;
  {
    MutexLock lock(&mutex_);
    Entry& entry = entries_.at(partition);
    entry.loading = entry.table != nullptr && !entry.loaded;
    const auto leaves = [&entry](const TableRequest& one) {
      return entry.loading && one.skips_load;
    };
    MoveRequests(&entry.serving, &leaving, leaves);
    MoveRequests(&entry.waiting, &leaving, leaves);
    if (entry.table != nullptr && entry.leases_keys) {
      // Renewals wait for this table, so it must not wait for others.
      parts_.workers.Post(std::move(resume));
    } else {
      parked_.emplace_back(partition, std::move(resume));
      GiveSlots();
    }
  }
  for (const TableRequest& request : leaving) request.done({TableIsLoading()});
}

void KeyTables::GiveSlots() {
  for (auto next = parked_.begin(); next != parked_.end() && slots_.size() < kSlotsMax;) {
    if (memory_.IsUnused(next->first) && !slots_.empty() && memory_.IsUnused(*slots_.begin())) {
      ++next;
      continue;
    }
    slots_.insert(next->first);
    parts_.workers.Post(std::move(next->second));
    next = parked_.erase(next);
  }
}

bool KeyTables::EndAbandoned(PartitionId partition, const Refreshed& so_far) {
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
  const auto end = [](const TableRequest& request, Refreshed result) {
    result.status = (request.cancelled() ? RoutedCall::Cancelled() : TableTimedOut()).ToGrpc();
    request.done(result);
  };
  for (const TableRequest& request : served) end(request, so_far);
  for (const TableRequest& request : others) end(request, {});
  return wanted;
}

bool KeyTables::Resize(PartitionId partition, size_t bytes) {
  MutexLock lock(&mutex_);
  return Fit(partition, bytes, /*complete=*/false);
}

bool KeyTables::Fit(PartitionId partition, size_t bytes, bool complete) {
  const Entry& entry = entries_.at(partition);
  if (entry.evicted) return false;
  for (const PartitionId victim : memory_.Resize(partition, bytes, complete, parts_.clock.Now())) {
    entries_.at(victim).evicted = true;
    if (!entries_.at(victim).running) Drop(victim);
  }
  return !entry.evicted;
}

void KeyTables::Drop(PartitionId partition) {
  Entry& entry = entries_.at(partition);
  memory_.NoteDropped(partition);
  entry.evicted = entry.loaded = false;
  entry.keys = entry.leases = 0;
  if (entry.table != nullptr) std::exchange(entry.table, nullptr)->Reset();
}

void KeyTables::StartTrigger(PartitionId partition, Offset image_end) {
  const auto hold = [weak = weak_from_this()] {
    const std::shared_ptr<KeyTables> self = weak.lock();
    return self == nullptr ? nullptr : self->Hold();
  };
  const auto on_compacted = [this, partition] {
    MutexLock lock(&mutex_);
    if (entries_.count(partition) > 0) memory_.NoteCompacted(partition);
  };
  const auto room = [this, partition] {
    MutexLock lock(&mutex_);
    return memory_.RoomFor(partition, parts_.clock.Now());
  };
  const auto trigger = std::make_shared<CompactionTrigger>(
      readers_, partition, image_end, CompactionTrigger::Owner{hold, on_compacted, room});
  entries_.at(partition).trigger = trigger;
  trigger->Start();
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
    const bool idle =
        !entry.leases_keys && !entry.warmed && memory_.UsedAt(id) + kTableIdleMax <= now;
    const bool goes = !entry.running && (!here || idle);
    if (goes) {
      Drop(id);
      memory_.Remove(id);
    }
    next = goes ? entries_.erase(next) : std::next(next);
  }
  sweeps_ = !entries_.empty();
  if (sweeps_) SweepLater();
}

std::shared_ptr<void> KeyTables::Hold() {
  MutexLock lock(&mutex_);
  return stopped_ || parts_.GivesUp() ? nullptr : parts_.peers.Hold();
}

void KeyTables::Stop() {
  MutexLock lock(&mutex_);
  stopped_ = true;
  for (const auto& [id, entry] : entries_) entry.timer->Stop();
}

// Followers keep whatever is committed, so only the leader can bound their memory.
std::optional<CallError> KeyTables::CheckLeaseQuota(PartitionId partition, size_t write_bytes,
                                                    const Caller* caller) const {
  std::optional<KeyLimit> limit;
  std::string largest;
  {
    MutexLock lock(&mutex_);
    limit = memory_.CheckLeaseQuota(partition, write_bytes);
    if (!limit.has_value()) return std::nullopt;
    largest = entries_.lower_bound({memory_.LargestLeaseTopic(), 0})->second.topic;
  }
  const std::string text =
      limit->kind == KeyLimit::Kind::kPartitionLeases
          ? absl::StrCat("the keys of a partition with leases may take ", limit->limit_bytes,
                         " bytes: delete keys, or use a topic with more partitions")
          : absl::StrCat("keys with leases may take ",
                         limit->below_fair_share ? "three quarters" : "half",
                         " of --table-memory, which is ", limit->limit_bytes, " bytes, and ",
                         IsShown(caller, largest) ? "the topic " + largest : "another topic",
                         " has the most: delete keys, or use more memory");
  return CallError(v1::ERROR_REASON_QUOTA_EXCEEDED, text)
      .With("limit", absl::StrCat(limit->limit_bytes));
}

KeyStats KeyTables::stats() const {
  MutexLock lock(&mutex_);
  KeyStats stats;
  stats.table_bytes = memory_.bytes();
  stats.table_bytes_max = parts_.limits.table_memory;
  const MonoTime now = parts_.clock.Now();
  const std::map<TopicId, KeyLimit> limits = memory_.NearestLimits(now);
  for (const auto& [id, entry] : entries_) {
    const bool too_large = memory_.IsTooLarge(id, now);
    if (entry.table != nullptr) ++stats.tables;
    if (too_large) ++stats.too_large;
    if (entry.table == nullptr && !too_large) continue;
    if (stats.topics.empty() || stats.topics.back().id != id.topic) {
      stats.topics.push_back({id.topic, entry.topic, {}, 0, limits.at(id.topic)});
    }
    stats.topics.back().partitions.push_back(
        {id.index, entry.keys, memory_.BytesOf(id), entry.leases, too_large});
  }
  return stats;
}

std::vector<TenantSize> KeyTables::LargestTenants(PartitionId partition) const {
  MutexLock lock(&mutex_);
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return {};
  if (found->second.keys == 0 && !memory_.IsTooLarge(partition, parts_.clock.Now())) return {};
  return found->second.largest_tenants;
}

}  // namespace quorum::frontend
