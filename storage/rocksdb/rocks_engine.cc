#include "storage/rocksdb/rocks_engine.h"

#include <utility>

#include "storage/directory/data_directory.h"
#include "storage/directory/log_writer_thread.h"
#include "storage/rocksdb/rocks_database.h"

namespace quorum::storage {

bool RocksEngine::Exists(const std::string& path) const { return FileExists(path + "/CURRENT"); }

std::optional<FatalError> RocksEngine::Create(const std::string& path,
                                              std::unique_ptr<Database>* database) const {
  std::unique_ptr<RocksDatabase> created;
  if (auto error = RocksDatabase::Create(path, tuning_, DieOf, &created)) return error;
  *database = std::move(created);
  return std::nullopt;
}

std::optional<FatalError> RocksEngine::OpenReadOnly(const std::string& path,
                                                    std::unique_ptr<Database>* database) const {
  std::unique_ptr<RocksDatabase> opened;
  if (auto error = RocksDatabase::OpenReadOnly(path, tuning_, &opened)) return error;
  if (whole_sizes_ != nullptr) *whole_sizes_ = opened->whole_sizes();
  *database = std::move(opened);
  return std::nullopt;
}

std::optional<FatalError> RocksEngine::Salvage(const std::string& path,
                                               std::unique_ptr<Database>* database) const {
  std::unique_ptr<RocksDatabase> opened;
  if (auto error = RocksDatabase::Salvage(path, tuning_, &opened)) return error;
  *database = std::move(opened);
  return std::nullopt;
}

}  // namespace quorum::storage
