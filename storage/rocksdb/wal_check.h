// WalNumbers: finds holes in the write-ahead log that RocksDB's own recovery does not notice.
//
// RocksDB drops an incomplete record at the end of a WAL file, even if a newer WAL file follows. A
// flipped bit in its length makes any record look incomplete, and then the rest of that file is
// lost without an error. But each write carries its number, which is one above the number of the
// write before it. So writes are missing if the numbers in the WAL do not rise by one, or do not
// continue the number in the tables.
//
// Thread: one; made for one opening.

#pragma once

#include <rocksdb/wal_filter.h>

#include <cstdint>
#include <optional>
#include <string>

#include "storage/layout/store_error.h"

namespace quorum::storage {

// Collects the numbers of all records, and replays none of them.
class WalNumbers : public rocksdb::WalFilter {
 public:
  WalProcessingOption LogRecordFound(unsigned long long log_number,
                                     const std::string& log_file_name,
                                     const rocksdb::WriteBatch& batch,
                                     rocksdb::WriteBatch* new_batch, bool* batch_changed) override;
  const char* Name() const override { return "WalNumbers"; }

  // CORRUPT if writes are missing. `flushed` is the number in the tables, 0 if they have none.
  std::optional<FatalError> Check(uint64_t flushed) const;

 private:
  // The number of the first record; absent if there was none.
  std::optional<uint64_t> first_;
  uint64_t last_ = 0;
  // Describes the first place where the numbers do not rise by one. Empty if there is none.
  std::string break_;
};

}  // namespace quorum::storage
