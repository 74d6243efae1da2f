#include "storage/directory/read_only_store.h"

#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/directory/image_folder.h"
#include "storage/images/image_recovery.h"

namespace quorum::storage {
namespace {

FatalError Unfinished(const std::string& directory) {
  return IdentityError(kHalfFormatted,
                       absl::StrCat("Formatting of ", directory,
                                    " was interrupted. Run `quorumd format` again; it removes the "
                                    "unfinished files and starts from the beginning."));
}

}  // namespace

FatalOr<std::unique_ptr<ReadOnlyStore>> ReadOnlyStore::Open(const std::string& directory,
                                                            const Engine& engine) {
  ASSIGN_OR_RETURN(const DirectoryState state, InspectDirectory(directory));
  if (state != DirectoryState::kOurs) {
    return IdentityError(
        kNotFormatted,
        absl::StrCat(directory,
                     " is not a formatted data directory. Check --data-dir and its mount. For a "
                     "new disk, run `quorumd format`, with --join if the cluster exists."));
  }
  ASSIGN_OR_RETURN(auto lock, DirectoryLock::Take(directory));
  ASSIGN_OR_RETURN(auto store, OpenUnderLock(directory, engine));
  store->lock_ = std::move(lock);
  return store;
}

FatalOr<std::unique_ptr<ReadOnlyStore>> ReadOnlyStore::OpenUnderLock(const std::string& directory,
                                                                     const Engine& engine) {
  std::unique_ptr<ReadOnlyStore> opened(new ReadOnlyStore());
  opened->directory_ = directory;
  opened->floor_ = AckedFloor::Open(FloorPath(directory));
  const std::string path = DatabasePath(directory);
  if (auto error = engine.CheckAccess(path)) return *error;
  if (!engine.Exists(path)) {
    return opened->Judge(
        DamageError(kCorrupt, absl::StrCat("The database of ", directory, " is gone.")));
  }
  auto database = engine.OpenReadOnly(path);
  if (!database.has_value()) return opened->Judge(database.error());
  opened->database_ = *std::move(database);
  return opened;
}

FatalOr<std::unique_ptr<ReadOnlyStore>> ReadOnlyStore::Salvage(const std::string& directory,
                                                               const Engine& engine) {
  auto store = Open(directory, engine);
  if (store.has_value()) return store;
  const FatalError& refusal = store.error();
  if (refusal.reason != kCorrupt && refusal.reason != kIoError) return refusal;
  // A file that this user may not read is not lost.
  if (auto error = engine.CheckAccess(DatabasePath(directory))) return *error;
  std::unique_ptr<ReadOnlyStore> opened(new ReadOnlyStore());
  opened->directory_ = directory;
  opened->floor_ = std::unexpected(refusal);
  opened->damage_ = refusal;
  ASSIGN_OR_RETURN(opened->lock_, DirectoryLock::Take(directory));
  auto database = engine.Salvage(DatabasePath(directory));
  if (!database.has_value()) return refusal;
  opened->database_ = *std::move(database);
  return opened;
}

bool ReadOnlyStore::IsUnfinished() const {
  if (floor_.has_value()) return (*floor_)->number() == 0;
  // Formatting creates the floor before the database, so without both it was interrupted.
  return floor_.error().reason == kAckedFloorMissing && FileIsAbsent(DatabasePath(directory_));
}

FatalError ReadOnlyStore::Judge(const FatalError& error) const {
  return error.reason == kCorrupt && IsUnfinished() ? Unfinished(directory_) : error;
}

std::optional<FatalError> ReadOnlyStore::CheckFloor(const FoundStore& found) const {
  if (!floor_.has_value()) return floor_.error();
  if ((*floor_)->directory() != found.store.node.directory) {
    return DamageError(kCorrupt, "The file acked_floor belongs to another data directory.");
  }
  if (found.synced_number < (*floor_)->number()) {
    return DamageError(
        kBehindAckedFloor,
        absl::StrCat("The newest write in the database has the number ", found.synced_number,
                     ", but write ", (*floor_)->number(),
                     " was already acknowledged, so writes are lost. ", kRejoinAdvice));
  }
  return std::nullopt;
}

void ReadOnlyStore::Release(std::unique_ptr<DirectoryLock>* lock,
                            std::unique_ptr<AckedFloor>* floor) {
  database_.reset();
  *lock = std::move(lock_);
  *floor = std::move(floor_).value_or(nullptr);
}

FatalOr<FoundStore> ReadOnlyStore::ReadNode() const {
  FatalOr<FoundStore> found = ReadNodeRecords(*database_);
  if (found.has_value()) return found;
  if (found.error().reason != kHalfFormatted) return Judge(found.error());
  if (IsUnfinished()) return Unfinished(directory_);
  if (!floor_.has_value()) return floor_.error();
  return DamageError(
      kBehindAckedFloor,
      absl::StrCat("The database has lost everything that was written to it. ", kRejoinAdvice));
}

FatalOr<FoundStore> ReadOnlyStore::Recover(const ExpectedIdentity& expected,
                                           const RecoveryBudget& budget) const {
  ASSIGN_OR_RETURN(const FoundStore found, ReadNode());
  if (auto error = CheckIdentity(found.store.node, expected)) return *error;
  if (floor_.has_value() && (*floor_)->fence().has_value()) {
    return IdentityError(kFenced, *(*floor_)->fence());
  }
  if (auto error = CheckFloor(found)) return *error;
  if (database_->LostFiles().empty()) return RecoverImage(*database_, budget);
  // Files with batches are lost, and only the logs show which replicas need them. So all logs are
  // read completely. That takes long, but it happens only after damage.
  RecoveryBudget whole_logs;
  whole_logs.replica_bytes_min = std::numeric_limits<size_t>::max();
  return RecoverImage(*database_, whole_logs);
}

std::optional<RecoveredStore> SalvageReplicas(const std::string& directory, const Engine& engine,
                                              const FatalError& refusal) {
  if (refusal.exit_code != kExitDamage) return std::nullopt;
  const auto store = ReadOnlyStore::Salvage(directory, engine);
  if (!store.has_value()) return std::nullopt;
  FatalOr<FoundStore> found = RecoverImage((*store)->database(), RecoveryBudget());
  if (!found.has_value()) return std::nullopt;
  for (RecoveredReplica& replica : found->store.replicas) replica.damage = refusal.message;
  return std::move(found->store);
}

std::optional<FatalError> VerifyDirectory(const std::string& directory, const Engine& engine,
                                          DumpFormat format, const LineSink& sink) {
  ASSIGN_OR_RETURN(const auto store, ReadOnlyStore::Open(directory, engine));
  ASSIGN_OR_RETURN(const FoundStore found, store->ReadNode());
  if (auto error = store->CheckFloor(found)) return error;
  // The images come first, so that the line for the whole store is the last one.
  const std::optional<FatalError> images =
      VerifyImages(store->database(), ImageFolder(directory), format, sink);
  if (auto error = VerifyImage(store->database(), format, sink)) return error;
  return images;
}

}  // namespace quorum::storage
