// KeyTable: the last record of each key of one local replica, in the order of the keys. It is a
// cache of the committed log below its position. Appends never touch it.
//
// Thread: a plain value. KeyTables gives it to one thread at a time.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/log/record_image.h"
#include "base/time.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/table/leases.h"
#include "service/frontend/keys/table/tenants.h"
#include "service/rpc/call_error.h"
#include "service/rpc/scheduler.h"

namespace quorum::frontend {

class KeyTable {
 public:
  // The workers free the rows after a reset, because a million take too long for a shard.
  KeyTable(bool leases_keys, Workers& workers) : leases_keys_(leases_keys), workers_(workers) {}

  // Applies a serialized v1::TailResponse. After an error the table is useless.
  std::optional<CallError> Apply(absl::string_view message, const Clock& clock);
  // Applies a batch of the log, and moves the position. Returns false, and changes nothing, if the
  // batch is malformed or does not begin at the position.
  bool Continue(const RecordBatch& batch, const Clock& clock);
  // Forgets the rows and the position.
  void Reset();

  // The views are valid until the next change.
  std::optional<RecordView> Find(absl::string_view key) const;
  // Visits the keys with the prefix in order, from `from` on, while `visit` returns true.
  void Visit(absl::string_view prefix, absl::string_view from,
             const std::function<bool(const RecordView&)>& visit) const;

  // The memory that the row of this record takes.
  static size_t BytesOf(const RecordView& record) {
    return kRowBytes + record.key->size() + record.bytes.size();
  }
  // The same before the record is encoded, which adds some bytes.
  static size_t LeastBytesOf(absl::string_view key, absl::string_view value) {
    return kRowBytes + 2 * key.size() + value.size();
  }
  bool leases_keys() const { return leases_keys_; }
  Leases& leases() { return leases_; }
  const Tenants& tenants() const { return tenants_; }
  size_t size() const { return rows_.size(); }
  // An estimate of its memory.
  size_t bytes() const { return bytes_ + leases_.bytes() + tenants_.bytes(); }

  // Where the next refresh begins; absent if the table must be loaded.
  std::optional<OffsetAndEpoch> position;
  // That of the replica whose records it has (base/generation.h).
  std::optional<int64_t> generation;

 private:
  using Rows = std::map<std::string, KeptRecord, std::less<>>;
  // The memory of a row, without its key and its record.
  static constexpr size_t kRowBytes = 128;

  void Apply(const RecordView& record, const Clock& clock);

  const bool leases_keys_;
  Workers& workers_;
  Rows rows_;
  size_t bytes_ = 0;
  Leases leases_;
  Tenants tenants_;
};

}  // namespace quorum::frontend
