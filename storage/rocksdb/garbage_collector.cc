#include "storage/rocksdb/garbage_collector.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "rocksdb/convenience.h"
#include "rocksdb/db.h"
#include "rocksdb/metadata.h"
#include "rocksdb/table_properties.h"
#include "storage/directory/data_directory.h"
#include "storage/layout/key_codec.h"

namespace quorum::storage {

namespace {

// A bound for one run of the collector. To empty all blob files once takes fewer moves.
constexpr int kMovesMax = 1'000;
// A small trim must not rewrite large tables again and again. So trims wait until they free as much
// as they rewrite, and each run of the collector counts as so many freed bytes.
constexpr uint64_t kCreditPerRun = uint64_t{16} << 20;
// A move that frees this many times its cost is done even while deletions go on.
constexpr double kCheapMove = 8;
// A family is compacted if it has so many tombstones, and they are a tenth of its entries.
constexpr uint64_t kTombstonesMin = 64;
// A series of deletions postpones the collection by at most so many times Options::delay.
constexpr int kDelaysMax = 6;

rocksdb::ColumnFamilyMetaData FilesOfLog(const RocksDatabase& database) {
  rocksdb::ColumnFamilyMetaData files;
  database.db()->GetColumnFamilyMetaData(database.handle(ColumnFamily::kLog), &files);
  return files;
}

rocksdb::TablePropertiesCollection TablesOf(const RocksDatabase& database, ColumnFamily family) {
  rocksdb::TablePropertiesCollection tables;
  const rocksdb::Status status =
      database.db()->GetPropertiesOfAllTables(database.handle(family), &tables);
  LOG_IF(WARNING, !status.ok()) << "rocksdb: " << status.ToString();
  return tables;
}

// Joins two ranges unless a whole table lies between them. Otherwise a table with a thousand
// trimmed partitions would be rewritten a thousand times.
std::vector<KeyRange> Join(const std::map<std::string, std::string>& ranges,
                           const rocksdb::ColumnFamilyMetaData& files) {
  std::map<std::string, std::string> tables;
  for (const rocksdb::LevelMetaData& level : files.levels) {
    if (level.level == 0) continue;
    for (const rocksdb::SstFileMetaData& table : level.files) {
      tables[table.smallestkey] = table.largestkey;
    }
  }
  std::vector<KeyRange> joined;
  for (const auto& [begin, end] : ranges) {
    const auto next = joined.empty() ? tables.end() : tables.upper_bound(joined.back().end);
    if (joined.empty() || (next != tables.end() && next->second < begin)) {
      joined.push_back({begin, end});
    } else {
      joined.back().end = std::max(joined.back().end, end);
    }
  }
  return joined;
}

// The size of the tables that reach into the ranges.
uint64_t CostOf(const std::vector<KeyRange>& ranges, const rocksdb::ColumnFamilyMetaData& files) {
  uint64_t bytes = 0;
  for (const rocksdb::LevelMetaData& level : files.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      for (const KeyRange& range : ranges) {
        if (table.smallestkey <= range.end && range.begin <= table.largestkey) bytes += table.size;
      }
    }
  }
  return bytes;
}

double GarbageShare(uint64_t garbage, uint64_t headroom) {
  if (garbage <= headroom) return GarbageCollector::kGarbageShare;
  return headroom > 0 ? GarbageCollector::kGarbageShareIfScarce
                      : GarbageCollector::kGarbageShareIfFull;
}

}  // namespace

size_t FilesToEmpty(const std::vector<BlobFileUse>& files, uint64_t key_bytes, bool settled,
                    uint64_t headroom) {
  uint64_t garbage = 0;
  for (const BlobFileUse& file : files) garbage += file.garbage;
  const double share = GarbageShare(garbage, headroom);
  const double allowance = settled || garbage > headroom ? 0 : GarbageCollector::kGarbageAllowance;
  auto cost = static_cast<double>(key_bytes);
  double freed = 0;
  double best_gain = 0;
  size_t best = 0;
  for (size_t i = 0; i < files.size(); ++i) {
    cost += static_cast<double>(files[i].live);
    freed += static_cast<double>(files[i].garbage);
    const double gain = freed - std::min(kCheapMove * cost, share * cost + allowance);
    if (gain <= best_gain) continue;
    best_gain = gain;
    best = i + 1;
  }
  return best;
}

size_t FilesInOneMove(const std::vector<BlobFileUse>& files, uint64_t wanted, uint64_t free,
                      uint64_t headroom, bool low) {
  // The old files stay until their last live batch has moved, and new records need room too.
  const uint64_t room = free / 4;
  size_t count = 0;
  uint64_t moved = 0;
  while (count < files.size() && moved < wanted && moved + files[count].live <= room) {
    // Only a single file may take the disk below its low-water mark.
    if (moved > 0 && !low && moved + files[count].live > headroom / 2) break;
    moved += files[count++].live;
  }
  return count;
}

void GarbageCollector::Backlog::Add(const KeyRange& range) {
  std::string& end = ranges[range.begin];
  end = std::max(end, range.end);
}

GarbageCollector::GarbageCollector(const Options& options, std::string path,
                                   RocksDatabase* database, const Clock* clock)
    : options_(options), path_(std::move(path)), database_(*database), clock_(*clock) {
  thread_ = std::make_unique<WorkerThread>("collector", [this] { Run(); });
}

GarbageCollector::~GarbageCollector() {
  {
    MutexLock lock(&mutex_);
    cancelled_ = true;
    changed_.NotifyAll();
  }
  // A manual compaction ignores `cancelled_` while it waits for a write stall to end.
  rocksdb::CancelAllBackgroundWork(database_.db(), /*wait=*/false);
  thread_.reset();
}

void GarbageCollector::OnDeleted(const Deletion& deletion) {
  MutexLock lock(&mutex_);
  if (const auto rule = erasure_waits_.find(deletion.partition); rule != erasure_waits_.end()) {
    PlanErasure(rule->second);
    if (deletion.kind == Deletion::Kind::kTombstone) erasure_waits_.erase(rule);
  }
  if (deletion.kind == Deletion::Kind::kImage) return;
  deleted_.credit += deletion.bytes.value_or(0);
  deleted_.forced = deleted_.forced || !deletion.bytes.has_value();
  if (!deletion.bytes.has_value()) ++logs_deleted_;
  // Each notification restarts the wait of `delay`. So not every deletion notifies; otherwise
  // frequent deletions would postpone the work endlessly.
  if (deleted_.ranges.empty() || deleted_.credit >= options_.urgent_bytes) changed_.NotifyAll();
  deleted_.Add({PartitionKey(deletion.partition), OffsetKey(deletion.partition, deletion.end)});
}

void GarbageCollector::SetErasure(const ErasureRule& rule) {
  MutexLock lock(&mutex_);
  if (rule.wait.has_value()) {
    erasure_waits_[rule.partition] = *rule.wait;
  } else {
    erasure_waits_.erase(rule.partition);
  }
  if (rule.erase_now) PlanErasure(Duration::zero());
}

void GarbageCollector::SetHeadroom(uint64_t bytes, bool low) {
  MutexLock lock(&mutex_);
  low_ = low;
  const double share_before = GarbageShare(garbage_left_, std::exchange(headroom_, bytes));
  if (GarbageShare(garbage_left_, bytes) >= share_before) return;
  needs_space_ = true;
  changed_.NotifyAll();
}

void GarbageCollector::PlanErasure(Duration wait) {
  const MonoTime at = clock_.Now() + std::max(wait, options_.delay);
  if (at >= erase_at_) return;
  erase_at_ = at;
  // Otherwise the thread is about to run anyway, and a notification would restart its delay.
  if (deleted_.ranges.empty()) changed_.NotifyAll();
}

void GarbageCollector::EraseIfDue() {
  {
    MutexLock lock(&mutex_);
    if (clock_.Now() < erase_at_) return;
    erase_at_ = kNever;
  }
  // Small images lie in their manifests.
  if (!Flush() || !Compact(ColumnFamily::kSnapshots, nullptr, std::nullopt) ||
      !Compact(ColumnFamily::kLog, nullptr, std::nullopt)) {
    MutexLock lock(&mutex_);
    PlanErasure(options_.period);
    return;
  }
  // The compaction has counted every dead batch as garbage of its file.
  for (const rocksdb::BlobMetaData& file : FilesOfLog(database_).blob_files) {
    if (file.garbage_blob_count > 0)
      erase_through_ = std::max(erase_through_, file.blob_file_number);
  }
}

void GarbageCollector::Run() {
  Backlog backlog = FindBacklog();
  bool settled = true;
  while (!cancelled_) {
    if (paused_) {
      MutexLock lock(&mutex_);
      if (!cancelled_) changed_.WaitFor(&mutex_, options_.delay);
      continue;
    }
    Drop(&backlog);
    EraseIfDue();
    for (const ColumnFamily family : kColumnFamilies) DropTombstones(family);
    MoveLiveBatches(settled);
    const bool soon = !settled || backlog.credit > 0;
    settled = !Wait(soon ? 2 * options_.delay : options_.period, &backlog);
  }
}

bool GarbageCollector::Wait(Duration time, Backlog* backlog) {
  const uint64_t garbage = database_.LogProperty(rocksdb::DB::Properties::kLiveBlobFileGarbageSize);
  MutexLock lock(&mutex_);
  garbage_left_ = garbage;
  while (!cancelled_ && deleted_.ranges.empty() && !std::exchange(needs_space_, false)) {
    const MonoTime now = clock_.Now();
    const Duration wait = std::min(now + time, erase_at_) - now;
    if (wait <= Duration::zero() || !changed_.WaitFor(&mutex_, wait)) break;
  }
  if (deleted_.ranges.empty()) return false;
  // The partitions of a topic are deleted one after the other. So are the logs that a returning
  // node replaces. This waits for the rest of them, because each collection delays the syncs of
  // appends.
  int delays = 0;
  while (!cancelled_ && deleted_.credit < options_.urgent_bytes) {
    const uint64_t before = logs_deleted_;
    if (changed_.WaitFor(&mutex_, options_.delay)) continue;
    if (logs_deleted_ == before || ++delays == kDelaysMax) break;
  }
  const Backlog added = std::exchange(deleted_, Backlog());
  for (const auto& [begin, end] : added.ranges) backlog->Add({begin, end});
  backlog->credit += added.credit;
  backlog->forced = backlog->forced || added.forced;
  return true;
}

GarbageCollector::Backlog GarbageCollector::FindBacklog() const {
  const rocksdb::TablePropertiesCollection properties = TablesOf(database_, ColumnFamily::kLog);
  const rocksdb::ColumnFamilyMetaData files = FilesOfLog(database_);
  Backlog backlog;
  for (const rocksdb::LevelMetaData& level : files.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      const auto found = properties.find(table.directory + "/" + table.relative_filename);
      if (found == properties.end() || found->second->num_range_deletions == 0) continue;
      backlog.Add({table.smallestkey, table.largestkey});
      backlog.forced = true;
    }
  }
  return backlog;
}

void GarbageCollector::Drop(Backlog* backlog) {
  if (backlog->ranges.empty()) return;
  const rocksdb::ColumnFamilyMetaData files = FilesOfLog(database_);
  const std::vector<KeyRange> ranges = Join(backlog->ranges, files);
  backlog->credit += kCreditPerRun;
  if (!backlog->forced && backlog->credit < CostOf(ranges, files)) return;
  // The flush frees the WAL. A compaction of the log would skip it if only other families have new
  // tombstones.
  Flush();
  *backlog = Backlog();
  for (const KeyRange& range : ranges) {
    if (!Compact(ColumnFamily::kLog, &range, std::nullopt)) backlog->Add(range);
  }
}

bool GarbageCollector::Flush() {
  std::vector<rocksdb::ColumnFamilyHandle*> families;
  for (const ColumnFamily family : kColumnFamilies) families.push_back(database_.handle(family));
  rocksdb::FlushOptions flush;
  // Otherwise the call could wait for a compaction that has no room.
  flush.allow_write_stall = true;
  const rocksdb::Status status = database_.db()->Flush(flush, families);
  LOG_IF(WARNING, !status.ok() && !cancelled_) << "rocksdb: " << status.ToString();
  return status.ok();
}

void GarbageCollector::DropTombstones(ColumnFamily family) {
  uint64_t entries = 0;
  uint64_t tombstones = 0;
  for (const auto& [name, table] : TablesOf(database_, family)) {
    entries += table->num_entries;
    tombstones += table->num_deletions;
  }
  if (tombstones >= std::max(kTombstonesMin, entries / 10)) Compact(family, nullptr, std::nullopt);
}

void GarbageCollector::MoveLiveBatches(bool settled) {
  for (int moves = 0; moves < kMovesMax; ++moves) {
    const std::optional<double> cutoff = NextCutoff(settled);
    if (!cutoff.has_value() || !Compact(ColumnFamily::kLog, nullptr, cutoff)) return;
    // New trims come first, because they free space without moving anything.
    MutexLock lock(&mutex_);
    if (deleted_.credit >= std::max(options_.urgent_bytes, options_.move_bytes)) return;
  }
}

std::optional<double> GarbageCollector::NextCutoff(bool settled) {
  if (database_.LogProperty(rocksdb::DB::Properties::kLiveBlobFileGarbageSize) == 0) {
    return std::nullopt;
  }
  const rocksdb::ColumnFamilyMetaData log = FilesOfLog(database_);
  std::vector<BlobFileUse> files;
  size_t to_erase = 0;
  for (const rocksdb::BlobMetaData& file : log.blob_files) {
    files.push_back({file.total_blob_bytes - file.garbage_blob_bytes, file.garbage_blob_bytes});
    if (file.blob_file_number <= erase_through_) ++to_erase;
  }
  uint64_t headroom = 0;
  bool low = false;
  {
    MutexLock lock(&mutex_);
    headroom = headroom_;
    low = low_;
  }
  const size_t worth = std::max(to_erase, FilesToEmpty(files, log.size, settled, headroom));
  if (worth == 0) return std::nullopt;
  const auto space = ReadDiskSpace(path_);
  if (!space.has_value()) return std::nullopt;
  const uint64_t wanted = std::max(options_.move_bytes, 4 * log.size);
  const size_t count = std::min(worth, FilesInOneMove(files, wanted, space->free, headroom, low));
  LOG_IF(WARNING, count == 0 && to_erase > 0) << "The disk lacks the free space to erase deleted "
                                                 "values, so max.compaction.lag.ms is not kept.";
  if (count == 0) return std::nullopt;
  // Half a file is added, because RocksDB rounds the number of files down.
  return std::min((static_cast<double>(count) + 0.5) / static_cast<double>(files.size()), 1.0);
}

bool GarbageCollector::Compact(ColumnFamily family, const KeyRange* range,
                               std::optional<double> cutoff) {
  if (cancelled_) return false;
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.canceled = &cancelled_;
  if (cutoff.has_value()) {
    options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
    options.blob_garbage_collection_age_cutoff = *cutoff;
  }
  const bool all = range == nullptr;
  const rocksdb::Slice begin = all ? rocksdb::Slice() : range->begin;
  const rocksdb::Slice end = all ? rocksdb::Slice() : range->end;
  const rocksdb::Status status = database_.db()->CompactRange(
      options, database_.handle(family), all ? nullptr : &begin, all ? nullptr : &end);
  LOG_IF(WARNING, !status.ok() && !cancelled_)
      << "Cannot free the space of deleted records yet, and will try again: " << status.ToString();
  return status.ok();
}

}  // namespace quorum::storage
