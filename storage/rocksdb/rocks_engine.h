// RocksEngine: RocksDB, as storage/directory uses it.
//
//   ASSIGN_OR_RETURN(const FormatResult result, Format(directory, request, RocksEngine()));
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
  // OpenReadOnly stores RocksDatabase::whole_sizes() in `whole_sizes`, unless that is null.
  explicit RocksEngine(const RocksTuning& tuning = RocksTuning(), WholeSizes* whole_sizes = nullptr)
      : tuning_(tuning), whole_sizes_(whole_sizes) {}

  bool Exists(const std::string& path) const override;
  std::optional<FatalError> CheckAccess(const std::string& path) const override;
  FatalOr<std::unique_ptr<Database>> Create(const std::string& path) const override;
  FatalOr<std::unique_ptr<Database>> OpenReadOnly(const std::string& path) const override;
  FatalOr<std::unique_ptr<Database>> Salvage(const std::string& path) const override;

 private:
  const RocksTuning tuning_;
  WholeSizes* const whole_sizes_;
};

}  // namespace quorum::storage
