#include "tests/sim/disk/memory_disk.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/plant.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/read_batches.h"
#include "storage/layout/starts_codec.h"
#include "tests/sim/disk/simulated_images.h"

namespace quorum::storage {
namespace {

void InstallWithOldEndBound(const ReplaceLog& install, MemoryImage* image) {
  std::map<std::string, std::string> bounds;
  for (const ReplicaField field : {ReplicaField::kEndBound, ReplicaField::kHighWatermarkBound}) {
    const std::string key = ReplicaKeyOf(install.partition, field);
    if (!image->Get(ColumnFamily::kDefault, key, &bounds[key]).ok()) bounds.erase(key);
  }
  EncodeWriteSet(WriteSet{{install}}, image);
  for (const auto& [key, bound] : bounds) image->Put(ColumnFamily::kDefault, key, bound);
}

void TrimWithoutVoters(TrimLog trim, MemoryImage* image) {
  auto state = std::make_shared<PointState>(*trim.start.state);
  state->voters.reset();
  trim.start.state = std::move(state);
  EncodeWriteSet(WriteSet{{trim}}, image);
  const KeyRange all = RangeOf(trim.partition);
  image->DeleteRange(ColumnFamily::kVoters, all.begin, all.end);
}

// EncodeWriteSet with its planted bugs.
void Apply(const WriteSet& set, MemoryImage* image) {
  const bool keeps_bound = Planted(Plant::kInstallForgetsEndBound);
  const bool deletes_voters = Planted(Plant::kTrimDeletesVoterSet);
  if (!keeps_bound && !deletes_voters) return EncodeWriteSet(set, image);
  for (const Write& write : set.writes) {
    const auto* install = std::get_if<ReplaceLog>(&write);
    const auto* trim = std::get_if<TrimLog>(&write);
    if (keeps_bound && install != nullptr) {
      InstallWithOldEndBound(*install, image);
    } else if (deletes_voters && trim != nullptr && trim->start.state != nullptr) {
      TrimWithoutVoters(*trim, image);
    } else {
      EncodeWriteSet(WriteSet{{write}}, image);
    }
  }
}

}  // namespace

MemoryDisk::MemoryDisk(const Clock* clock)
    : clock_(*clock),
      images_(std::make_unique<SimulatedImages>(
          &image_, this, [this](std::function<void()> task) { QueueRead(std::move(task)); })) {}

MemoryDisk::~MemoryDisk() = default;

ImageStore& MemoryDisk::images() { return images_->keeper(); }

void MemoryDisk::SetObservers(std::function<void()> writes_pending,
                              std::function<void()> reads_pending) {
  writes_pending_ = std::move(writes_pending);
  reads_pending_ = std::move(reads_pending);
}

std::optional<FatalError> MemoryDisk::Format(const FormatPlan& plan) {
  if (!image_.empty()) {
    ASSIGN_OR_RETURN(const FoundStore found, ReadNodeRecords(image_));
    const NodeIdentity& node = found.store.node;
    if (auto error = CheckIdentity(node, {plan.identity.cluster_id, plan.identity.node})) {
      return error;
    }
    if (node.directory == plan.identity.directory) return std::nullopt;
    return IdentityError(kDirectoryMismatch, "The disk is formatted under another directory id.");
  }
  EncodeFormat(plan, &image_);
  synced_number_ = 1;
  RaiseFloor(1);
  return std::nullopt;
}

std::optional<FatalError> MemoryDisk::CheckFloor(uint64_t recovered_number) const {
  if (fence_.has_value()) return IdentityError(kFenced, *fence_);
  if (!floor_.has_value()) {
    return DamageError(kAckedFloorMissing, "The file of the acked floor is missing.");
  }
  if (recovered_number < *floor_) {
    return DamageError(
        kBehindAckedFloor,
        absl::StrCat("The newest write in the database has the number ", recovered_number,
                     ", but write ", *floor_, " was already acknowledged."));
  }
  return std::nullopt;
}

std::optional<FatalError> MemoryDisk::Recover(const ExpectedIdentity& expected,
                                              RecoveredStore* result) {
  if (image_.empty()) return IdentityError(kNotFormatted, "The disk is blank.");
  MemoryImage recovered = image_;
  ASSIGN_OR_RETURN(FoundStore found, ReadNodeRecords(recovered));
  // A restarted process also reads the writes that are only in the page cache.
  uint64_t number = found.synced_number;
  for (const WriteSet& set : page_cache_) {
    Apply(set, &recovered);
    EncodeSyncedNumber(++number, &recovered);
  }
  ASSIGN_OR_RETURN(found, RecoverImage(recovered, RecoveryBudget()));
  if (auto error = CheckIdentity(found.store.node, expected)) return error;
  if (auto error = CheckFloor(found.synced_number)) return error;

  NodeIdentity& node = found.store.node;
  node.incarnation = Incarnation(node.incarnation.value() + 1);
  BeginOwnStart(node.incarnation, ++last_nonce_, found.synced_number, &found.starts);
  EncodeLowestLevel(&found.store.format_level, &recovered);
  EncodeIncarnation(node.incarnation, &recovered);
  EncodeOwnStarts(OwnStarts{found.starts.own, false}, &recovered);
  EncodeSyncedNumber(found.synced_number + 1, &recovered);
  if (Planted(Plant::kRecoveredTailCountsAsSynced) && !platter_.has_value()) platter_ = image_;
  image_ = std::move(recovered);
  synced_number_ = found.synced_number + 1;
  if (!Planted(Plant::kRecoveredTailCountsAsSynced)) {
    CountSync();
    RaiseFloor(synced_number_);
  }
  page_cache_.clear();
  const absl::StatusOr<WriteSet> deletions = images_->keeper().Open(&found.store);
  if (!deletions.ok()) return ErrorOfStatus(deletions.status());
  EncodeWriteSet(*deletions, &image_);
  starts_ = std::make_shared<KnownStarts>(std::move(found.starts));
  starts_->RaiseOwnWrite(synced_number_);
  *result = std::move(found.store);
  result->starts = starts_;
  return std::nullopt;
}

void MemoryDisk::Submit(WriteSet set, std::function<void()> on_durable) {
  CHECK(page_cache_.empty()) << "Recover the disk before writing to it.";
  if (Planted(Plant::kFloorRisesBeforeSync) && set.exact_floor) RaiseFloor(synced_number_ + 1);
  const bool was_empty = queue_.empty();
  queue_.push_back(Pending{std::move(set), std::move(on_durable)});
  if (!was_empty) return;
  watchdog_.Begin(clock_.Now());
  if (writes_pending_) writes_pending_();
}

void MemoryDisk::Read(const ReadRequest& request, std::function<void(ReadResult)> done) {
  QueueRead([this, request, done = std::move(done)] { done(ReadBatches(image_, request)); });
}

void MemoryDisk::ReadPoint(PartitionId partition, Offset point,
                           std::function<void(PointResult)> done) {
  QueueRead([this, partition, point, done = std::move(done)] {
    done(ReadStoredPoint(image_, partition, point));
  });
}

void MemoryDisk::QueueRead(std::function<void()> read) {
  const bool was_empty = reads_.empty();
  reads_.push_back(std::move(read));
  if (was_empty && reads_pending_) reads_pending_();
}

bool MemoryDisk::CompleteWrites(size_t count) {
  count = std::min(count, queue_.size());
  if (stuck_ || count == 0) return false;
  std::vector<WriteSet> sets;
  std::vector<std::function<void()>> completions;
  for (size_t i = 0; i < count; ++i) {
    sets.push_back(std::move(queue_.front().set));
    completions.push_back(std::move(queue_.front().on_durable));
    queue_.pop_front();
  }
  const bool exact =
      std::any_of(sets.begin(), sets.end(), [](const WriteSet& set) { return set.exact_floor; });
  ApplyGroup(sets);
  CountSync();
  // The real writer raises the floor later if no set of the group needs it at once.
  RaiseFloor(exact ? synced_number_ : synced_number_ - 1);
  watchdog_.End();
  if (!queue_.empty()) watchdog_.Begin(clock_.Now());
  for (const std::function<void()>& completion : completions) completion();
  return true;
}

bool MemoryDisk::CompleteReads(size_t count) {
  count = std::min(count, reads_.size());
  if (stuck_ || count == 0) return false;
  std::vector<std::function<void()>> reads(
      std::make_move_iterator(reads_.begin()),
      std::make_move_iterator(reads_.begin() + static_cast<int64_t>(count)));
  reads_.erase(reads_.begin(), reads_.begin() + static_cast<int64_t>(count));
  for (const std::function<void()>& read : reads) read();
  return true;
}

void MemoryDisk::RaiseIdleFloor() {
  if (formatted() && !stuck_ && !platter_.has_value()) RaiseFloor(synced_number_);
}

void MemoryDisk::Crash(const CrashOutcome& outcome) {
  const size_t synced = std::min(outcome.synced, queue_.size());
  const size_t written = std::min(std::max(outcome.written, synced), queue_.size());
  // The floor is not raised here: the process has ended between the sync and the raise.
  for (size_t i = 0; i < synced; ++i) {
    ApplyGroup({queue_[i].set});
    CountSync();
  }
  for (size_t i = synced; i < written; ++i) page_cache_.push_back(std::move(queue_[i].set));
  queue_.clear();
  reads_.clear();
  images_->Crash();
  watchdog_.End();
}

void MemoryDisk::PowerCut() {
  CHECK(queue_.empty()) << "Crash the process first.";
  page_cache_.clear();
  if (!platter_.has_value()) return;
  image_ = *std::move(platter_);
  platter_.reset();
  if (const auto found = ReadNodeRecords(image_)) synced_number_ = found->synced_number;
}

MemoryDisk::Directory MemoryDisk::SaveDirectory() const {
  return Directory{image_, floor_, images_->SyncedFiles()};
}

void MemoryDisk::RestoreDirectory(Directory directory) {
  CHECK(queue_.empty()) << "End the process first.";
  page_cache_.clear();
  platter_.reset();
  image_ = std::move(directory.database);
  floor_ = directory.floor;
  images_->RestoreFiles(directory.image_files);
  fence_.reset();
  synced_number_ = ReadNodeRecords(image_).value().synced_number;
}

void MemoryDisk::ForgetReplicas() {
  CHECK(queue_.empty() && page_cache_.empty()) << "Cut the power first.";
  for (const ColumnFamily family : kColumnFamilies) {
    const bool nodes = family == ColumnFamily::kDefault;
    const std::string begin(nodes ? 1 : 0, kReplicaPrefix);
    const std::string end(1, nodes ? static_cast<char>(kReplicaPrefix + 1) : '\xff');
    image_.DeleteRange(family, begin, end);
  }
  // The node must act on the whole catalog again to create its replicas.
  EncodeWriteSet(WriteSet{{PutCatalogPosition{Offset(0)}}}, &image_);
}

void MemoryDisk::Wipe() {
  image_ = MemoryImage();
  images_->RestoreFiles({});
  fence_.reset();
  platter_.reset();
  page_cache_.clear();
  floor_.reset();
  synced_number_ = 0;
}

bool MemoryDisk::FlipBit(ColumnFamily family, Prng* prng) {
  const MemoryImage::Family& entries = image_.family(family);
  if (entries.empty()) return false;
  const size_t position = prng->Below(entries.size());
  const size_t size = std::next(entries.begin(), static_cast<int64_t>(position))->second.size();
  return image_.FlipBit(family, position, prng->Below(8 * size));
}

bool MemoryDisk::FlipBitOfLog(PartitionId partition, Prng* prng) {
  const MemoryImage::Family& log = image_.family(ColumnFamily::kLog);
  const auto begin = log.lower_bound(PartitionKey(partition));
  const auto end = log.lower_bound(PartitionEndKey(partition));
  const auto count = static_cast<uint64_t>(std::distance(begin, end));
  if (count == 0) return false;
  const auto step = static_cast<int64_t>(prng->Below(count));
  const size_t size = std::next(begin, step)->second.size();
  const auto position = static_cast<size_t>(std::distance(log.begin(), begin) + step);
  return image_.FlipBit(ColumnFamily::kLog, position, prng->Below(8 * size));
}

void MemoryDisk::ApplyGroup(const std::vector<WriteSet>& sets) {
  for (const WriteSet& set : sets) Apply(set, &image_);
  if (starts_ != nullptr) EncodeKnownStarts(starts_.get(), &image_);
  EncodeSyncedNumber(++synced_number_, &image_);
  if (starts_ != nullptr) starts_->RaiseOwnWrite(synced_number_);
}

void MemoryDisk::RaiseFloor(uint64_t number) {
  if (floor_.has_value() && *floor_ >= number) return;
  floor_ = number;
  ++floor_syncs_;
}

void MemoryDisk::CountSync() {
  ++syncs_;
  platter_.reset();
}

}  // namespace quorum::storage
