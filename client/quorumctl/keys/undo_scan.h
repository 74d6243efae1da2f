// UndoScan: the writes from the start of a mistake on, summed up for each key.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "client/quorumctl/keys/past_keys.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client::quorumctl {

class UndoScan {
 public:
  // The period of the mistake ends before this time.
  explicit UndoScan(int64_t until_ms) : until_ms_(until_ms) {}

  // Takes the writes in the order of History.
  void Add(const v1::KeyEntry& write);

  // The last write of each key.
  const PastKeys::Entries& last() const { return last_; }
  // The time of the latest write; 0 without one.
  int64_t latest_ms() const { return latest_ms_; }
  // The first write of each partition and leader within the period, without its key and value.
  const std::vector<v1::KeyEntry>& firsts() const { return firsts_; }

  bool IsWrittenInPeriod(const KeyPlace& place) const { return traces_.count(place) > 0; }
  // Whether the key was written in the period, and all later writes only repeat states that it had
  // in the period. `old` is the state at its start, or null if the key had no value.
  bool OnlyRepeats(const KeyPlace& place, const v1::KeyEntry* old) const;

 private:
  // States are kept as hashes, because the values of a busy key may not fit into memory.
  struct Trace {
    std::set<size_t> in_period;
    // The later states that are not among them. At most two, because only one can be the old one.
    std::set<size_t> others;
  };

  int64_t until_ms_;
  PastKeys::Entries last_;
  std::map<KeyPlace, Trace> traces_;
  std::vector<v1::KeyEntry> firsts_;
  int64_t latest_ms_ = 0;
};

}  // namespace quorum::client::quorumctl
