// TableSize follows the size that a key table would have, without holding its rows. It is exact for
// up to `keys_max` keys. Beyond that it scales up a sample of them, which it chooses by their hash.
// It then overestimates the tenants' counters, which errs towards keeping a history.
//
// Thread: one at a time.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>

#include "absl/strings/string_view.h"
#include "base/log/record_image.h"
#include "service/frontend/keys/table/key_table.h"
#include "service/frontend/keys/table/tenants.h"

namespace quorum::frontend {

class TableSize {
 public:
  // The default takes up to 8 MiB.
  explicit TableSize(size_t keys_max = 65'536) : keys_max_(keys_max) {}

  // The record must have a key.
  void Apply(const RecordView& record) {
    const size_t hash = HashOf(*record.key);
    if (!IsSampled(hash)) return;
    Remove(hash);
    if (record.value.has_value()) Add(hash, record);
    if (sample_.size() > keys_max_) ++halvings_;
    while (!sample_.empty() && !IsSampled(sample_.rbegin()->first)) Remove(sample_.rbegin()->first);
  }
  size_t bytes() const { return bytes_ << halvings_; }

 private:
  struct Counter {
    size_t keys = 0;
    size_t bytes = 0;
  };
  struct Row {
    size_t bytes = 0;
    size_t tenant_hash = 0;
  };

  static size_t HashOf(absl::string_view text) {
    return std::hash<std::string_view>()({text.data(), text.size()});
  }
  bool IsSampled(size_t hash) const { return hash <= SIZE_MAX >> halvings_; }
  void Add(size_t hash, const RecordView& record) {
    const absl::string_view tenant = TenantOf(*record.key);
    const Row& row = sample_[hash] = {KeyTable::BytesOf(record), HashOf(tenant)};
    bytes_ += row.bytes;
    Counter& counter = counters_[row.tenant_hash];
    if (counter.keys++ == 0) bytes_ += counter.bytes = Tenants::CounterBytes(tenant);
  }
  void Remove(size_t hash) {
    const auto row = sample_.extract(hash);
    if (row.empty()) return;
    bytes_ -= row.mapped().bytes;
    const auto counter = counters_.find(row.mapped().tenant_hash);
    if (--counter->second.keys > 0) return;
    bytes_ -= counter->second.bytes;
    counters_.erase(counter);
  }

  size_t keys_max_;
  // By the hashes of the keys, and of their tenants.
  std::map<size_t, Row> sample_;
  std::map<size_t, Counter> counters_;
  size_t bytes_ = 0;
  int halvings_ = 0;
};

}  // namespace quorum::frontend
