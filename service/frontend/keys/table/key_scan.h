// KeyScan finds the last record of some keys in the responses of a streaming read (Tail) of one
// partition.
//
// Thread: one at a time.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/memory_budget.h"

namespace quorum::frontend {

class KeyScan {
 public:
  explicit KeyScan(ClientParts& parts) : parts_(parts), bytes_max_(parts.limits.scan_bytes_max) {}

  // Call this before the first message.
  void AddKey(const std::string& key) { matches_.try_emplace(key); }
  // Takes a serialized v1::TailResponse. After an error the scan is over.
  std::optional<CallError> Take(absl::string_view message);

  // For a key that was added. Absent if it has no record so far, or if the last one is a tombstone.
  std::optional<RecordView> Find(const std::string& key) const;

 private:
  struct Match {
    KeptRecord record;
    MemoryBudget::Charge charge;
  };

  ClientParts& parts_;
  const uint64_t bytes_max_;
  uint64_t scanned_bytes_ = 0;
  std::map<std::string, std::optional<Match>, std::less<>> matches_;
};

}  // namespace quorum::frontend
