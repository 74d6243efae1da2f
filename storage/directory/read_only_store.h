// ReadOnlyStore: a data directory that is locked and open for reading. A server checks the
// directory through it before it opens the store for writing. `quorumd dump` and `quorumd verify`
// read it. Nothing on disk changes.
//
//   ASSIGN_OR_RETURN(const auto store, ReadOnlyStore::Open(directory, RocksEngine()));
//   return DumpNode(store->database(), DumpFormat::kText, print);
//
// Thread: the owner's.

#pragma once

#include <memory>
#include <optional>
#include <string>

#include "storage/directory/acked_floor.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/engine.h"
#include "storage/layout/dump.h"
#include "storage/layout/recover.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

class ReadOnlyStore {
 public:
  // Locks the directory and opens its database. Does not check which node the directory belongs to.
  // A missing or damaged acked floor is not an error yet, see CheckFloor.
  static FatalOr<std::unique_ptr<ReadOnlyStore>> Open(const std::string& directory,
                                                      const Engine& engine);
  // As Open, for a caller that holds the directory's lock and keeps it.
  static FatalOr<std::unique_ptr<ReadOnlyStore>> OpenUnderLock(const std::string& directory,
                                                               const Engine& engine);
  // As Open, for tools that read as much as they can. If the engine refuses the database, the store
  // holds the part that is still readable, and damage() has the reason.
  static FatalOr<std::unique_ptr<ReadOnlyStore>> Salvage(const std::string& directory,
                                                         const Engine& engine);

  const Database& database() const { return *database_; }
  const std::optional<FatalError>& damage() const { return damage_; }
  // The error of an acked floor that cannot be used. BEHIND_ACKED_FLOOR if the newest write of
  // `found` is below the floor. CORRUPT if the floor belongs to another directory.
  std::optional<FatalError> CheckFloor(const FoundStore& found) const;

  // As ReadNodeRecords, except for a missing formatted marker under a floor above 0. Formatting has
  // finished there, so the database has lost the marker, and the error is BEHIND_ACKED_FLOOR.
  FatalOr<FoundStore> ReadNode() const;

  // Everything that a server checks before it writes: identity, fence, floor, then the replicas.
  FatalOr<FoundStore> Recover(const ExpectedIdentity& expected, const RecoveryBudget& budget) const;

  // Closes the database, and gives the lock and the floor to the caller.
  void Release(std::unique_ptr<DirectoryLock>* lock, std::unique_ptr<AckedFloor>* floor);

 private:
  ReadOnlyStore() = default;

  // Whether formatting has never finished here. Its last step raises the floor above 0, so damage
  // under a floor of 0 is the result of an interrupted formatting.
  bool IsUnfinished() const;
  // Turns CORRUPT into HALF_FORMATTED if the directory is unfinished.
  FatalError Judge(const FatalError& error) const;

  std::string directory_;
  // Null if the caller holds the lock.
  std::unique_ptr<DirectoryLock> lock_;
  FatalOr<std::unique_ptr<AckedFloor>> floor_;
  std::optional<FatalError> damage_;
  std::unique_ptr<Database> database_;
};

// The replicas that can still be read in a directory that a start refuses with `refusal`. Each one
// is marked as damaged, because it may have forgotten votes or records.
std::optional<RecoveredStore> SalvageReplicas(const std::string& directory, const Engine& engine,
                                              const FatalError& refusal);

// Checks the floor, and every image, value and batch of the store. Prints lines as VerifyImages and
// VerifyImage do.
std::optional<FatalError> VerifyDirectory(const std::string& directory, const Engine& engine,
                                          DumpFormat format, const LineSink& sink);

}  // namespace quorum::storage
