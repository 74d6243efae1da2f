// KeyScan finds the last record of some keys in the responses of a streaming read (Tail) of one
// partition.
//
// Thread: one at a time.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/memory_budget.h"

namespace quorum::transport {

class KeyScan {
 public:
  // The records that the scan keeps are charged to `memory`.
  KeyScan(MemoryBudget& memory, uint64_t bytes_max) : memory_(memory), bytes_max_(bytes_max) {}

  // Call this before the first message.
  void AddKey(const std::string& key) { matches_.try_emplace(key); }
  // Takes a serialized v1::TailResponse. After an error the scan is over.
  std::optional<CallError> Take(absl::string_view message);

  // Null if the key has no record so far, or if the last one is a tombstone.
  const v1::TextRecord* Find(const std::string& key) const;
  uint64_t scanned_bytes() const { return scanned_bytes_; }

 private:
  struct Match {
    std::unique_ptr<v1::TextRecord> record;
    MemoryBudget::Charge charge;
  };

  std::optional<CallError> TakeRecords(absl::string_view records);

  MemoryBudget& memory_;
  const uint64_t bytes_max_;
  uint64_t scanned_bytes_ = 0;
  std::map<std::string, Match, std::less<>> matches_;
};

}  // namespace quorum::transport
