// TableSize follows the size that a key table would have, without holding its rows. It is exact for
// up to `keys_max` keys. Beyond that it scales up a sample of them, which it chooses by their hash.
//
// Thread: one at a time.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>

#include "service/base/log/record_image.h"
#include "service/frontend/keys/table/key_table.h"

namespace quorum::transport {

class TableSize {
 public:
  // The default takes about 3 MiB.
  explicit TableSize(size_t keys_max = 65'536) : keys_max_(keys_max) {}

  // The record must have a key.
  void Apply(const RecordView& record) {
    const size_t hash = std::hash<std::string_view>()({record.key->data(), record.key->size()});
    if (!IsSampled(hash)) return;
    Remove(hash);
    if (record.value.has_value()) bytes_ += sample_[hash] = KeyTable::BytesOf(record);
    if (sample_.size() > keys_max_) ++halvings_;
    while (!sample_.empty() && !IsSampled(sample_.rbegin()->first)) Remove(sample_.rbegin()->first);
  }
  size_t bytes() const { return bytes_ << halvings_; }

 private:
  bool IsSampled(size_t hash) const { return hash <= SIZE_MAX >> halvings_; }
  void Remove(size_t hash) {
    if (const auto row = sample_.extract(hash)) bytes_ -= row.mapped();
  }

  size_t keys_max_;
  // The bytes of each row, by the hash of its key.
  std::map<size_t, size_t> sample_;
  size_t bytes_ = 0;
  int halvings_ = 0;
};

}  // namespace quorum::transport
