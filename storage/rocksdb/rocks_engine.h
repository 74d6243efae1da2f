// RocksEngine: RocksDB, as storage/directory uses it.
//
//   RocksEngine engine;
//   if (auto error = Format(directory, request, engine, &result)) return error;
//
// Thread: any.

#pragma once

#include <memory>
#include <optional>
#include <string>

#include "storage/directory/engine.h"
#include "storage/layout/store_error.h"
#include "storage/rocksdb/rocks_options.h"
#include "storage/rocksdb/torn_tail.h"

namespace quorum::storage {

class RocksEngine : public Engine {
 public:
  // OpenReadOnly stores RocksDatabase::torn_tails() in `torn_tails`, unless that is null.
  explicit RocksEngine(const RocksTuning& tuning = RocksTuning(), TornTails* torn_tails = nullptr)
      : tuning_(tuning), torn_tails_(torn_tails) {}

  bool Exists(const std::string& path) const override;
  std::optional<FatalError> Create(const std::string& path,
                                   std::unique_ptr<Database>* database) const override;
  std::optional<FatalError> OpenReadOnly(const std::string& path,
                                         std::unique_ptr<Database>* database) const override;

 private:
  const RocksTuning tuning_;
  TornTails* const torn_tails_;
};

}  // namespace quorum::storage
