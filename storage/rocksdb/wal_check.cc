#include "storage/rocksdb/wal_check.h"

#include <rocksdb/write_batch.h>

#include "absl/strings/str_cat.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {
namespace {

// Finds the number that a write carries.
struct NumberFinder : rocksdb::WriteBatch::Handler {
  rocksdb::Status PutCF(uint32_t family, const rocksdb::Slice& key,
                        const rocksdb::Slice& value) override {
    if (family != IndexOf(ColumnFamily::kDefault) || key != rocksdb::Slice(kSyncedNumberKey)) {
      return rocksdb::Status::OK();
    }
    const auto number = DecodeNumber({ColumnFamily::kDefault, kSyncedNumberKey},
                                     absl::string_view(value.data(), value.size()));
    if (number.ok()) found = static_cast<uint64_t>(*number);
    return rocksdb::Status::OK();
  }
  rocksdb::Status DeleteCF(uint32_t, const rocksdb::Slice&) override {
    return rocksdb::Status::OK();
  }
  rocksdb::Status DeleteRangeCF(uint32_t, const rocksdb::Slice&, const rocksdb::Slice&) override {
    return rocksdb::Status::OK();
  }

  std::optional<uint64_t> found;
};

}  // namespace

rocksdb::WalFilter::WalProcessingOption WalNumbers::LogRecordFound(unsigned long long,
                                                                   const std::string& log_file_name,
                                                                   const rocksdb::WriteBatch& batch,
                                                                   rocksdb::WriteBatch*, bool*) {
  NumberFinder finder;
  const rocksdb::Status status = batch.Iterate(&finder);
  // Each write of the store carries a number, so a record without one is damaged.
  if (!status.ok() || !finder.found.has_value()) {
    hole_ = absl::StrCat("In ", log_file_name, " a write has no number.");
    return WalProcessingOption::kStopReplay;
  }
  const uint64_t number = *finder.found;
  if (last_.has_value() ? number != *last_ + 1 : number > flushed_ + 1) {
    hole_ = absl::StrCat("In ", log_file_name, " synced write ", number, " follows ",
                         last_.value_or(flushed_), ".");
    return WalProcessingOption::kStopReplay;
  }
  last_ = number;
  return WalProcessingOption::kContinueProcessing;
}

std::optional<FatalError> WalNumbers::Check() const {
  if (!hole_.empty()) return DamageError(kCorrupt, hole_);
  if (last_.value_or(flushed_) >= flushed_) return std::nullopt;
  return DamageError(kCorrupt, absl::StrCat("The WAL ends with synced write ", *last_,
                                            ", but the tables go up to ", flushed_, "."));
}

}  // namespace quorum::storage
