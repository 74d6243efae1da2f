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
#include "service/base/ids.h"
#include "service/base/log/record_image.h"
#include "service/base/time.h"
#include "service/frontend/keys/leases.h"
#include "service/rpc/call_error.h"

namespace quorum::transport {

class KeyTable {
 public:
  // Gets the rows that a reset has taken out, because a million rows take long to free.
  using Discard = std::function<void(std::shared_ptr<void>)>;

  KeyTable(bool leases_keys, Discard discard)
      : leases_keys_(leases_keys), discard_(std::move(discard)) {}

  // Applies a serialized v1::TailResponse. After an error the table is useless.
  std::optional<CallError> Apply(absl::string_view message, const Clock& clock);
  // Forgets the rows and the position.
  void Reset();

  // The views are valid until the next change.
  std::optional<RecordView> Find(absl::string_view key) const;
  // Visits the keys with the prefix in order, from `from` on, while `visit` returns true.
  void Visit(absl::string_view prefix, absl::string_view from,
             const std::function<bool(const RecordView&)>& visit) const;

  bool leases_keys() const { return leases_keys_; }
  Leases& leases() { return leases_; }
  // An estimate of its memory.
  size_t bytes() const { return bytes_ + leases_.bytes(); }

  // Where the next refresh begins; absent if the table must be loaded.
  std::optional<OffsetAndEpoch> position;
  // That of the replica whose records it has (service/base/generation.h).
  std::optional<int64_t> generation;

 private:
  struct Row {
    // A serialized v1::Record.
    std::string record;
    Offset offset;
    Epoch epoch;
    int64_t timestamp_ms = 0;
  };
  using Rows = std::map<std::string, Row, std::less<>>;
  // The memory of a row, without its key and its record.
  static constexpr size_t kRowBytes = 128;

  static RecordView ViewOf(const Rows::value_type& row);
  void Apply(const RecordView& record, const Clock& clock);

  const bool leases_keys_;
  const Discard discard_;
  Rows rows_;
  size_t bytes_ = 0;
  Leases leases_;
};

}  // namespace quorum::transport
