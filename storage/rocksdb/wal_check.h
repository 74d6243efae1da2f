// WalNumbers: finds holes in the write-ahead log that RocksDB's own recovery does not notice.
//
// A WAL file that has lost its end looks like a shorter one, even if a newer WAL file follows. But
// each write carries its number, which is one above the number of the write before it. So writes
// are missing if the numbers in the WAL do not rise by one, or do not continue the number in the
// tables.
//
// Thread: one; made for one opening.

#pragma once

#include <rocksdb/wal_filter.h>

#include <cstdint>
#include <optional>
#include <string>

#include "storage/layout/store_error.h"

namespace quorum::storage {

// Replays the records up to the first hole.
class WalNumbers : public rocksdb::WalFilter {
 public:
  // `flushed` is the number in the tables, 0 if they have none.
  explicit WalNumbers(uint64_t flushed) : flushed_(flushed) {}

  WalProcessingOption LogRecordFound(unsigned long long log_number,
                                     const std::string& log_file_name,
                                     const rocksdb::WriteBatch& batch,
                                     rocksdb::WriteBatch* new_batch, bool* batch_changed) override;
  const char* Name() const override { return "WalNumbers"; }

  // CORRUPT if writes are missing.
  std::optional<FatalError> Check() const;

 private:
  const uint64_t flushed_;
  // The number of the last replayed record.
  std::optional<uint64_t> last_;
  // Describes the hole. Empty if there is none.
  std::string hole_;
};

}  // namespace quorum::storage
