// ProcessStart: tells the starts of the process on one data directory apart.
//
// A directory is started again and again, and each start promises votes and acknowledgements. A
// copy of the directory, an older image of it, or a blank one that was founded under the same
// directory id has forgotten some of them. A number that rises with each start cannot show this,
// because a copy counts on as well.
//
// So a start has a number and a random nonce. It also knows the starts before it (its *chain*), and
// how many writes each of them had synced. Suppose a node has heard that start 4 had synced write
// 120. Later it hears from start 6. It looks for start 4 in the chain of start 6, and checks that
// it has the same nonce and at least 120 synced writes. Raft compares logs in the same way, with
// epochs instead of starts.
//
// Thread: plain values and pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <ostream>
#include <vector>

#include "base/ids.h"

namespace quorum {

struct StartId {
  // 1 for the first start of a directory, then one more each time.
  Incarnation number;
  // Drawn at random by each start.
  uint64_t nonce = 0;

  bool operator==(const StartId&) const = default;
  friend std::ostream& operator<<(std::ostream& out, const StartId& start) {
    return out << "start " << start.number;
  }
};

struct PastStart {
  StartId id;
  // The number of the newest write that the start had synced.
  uint64_t last_write = 0;
  // Whether the start knew that the catalog had accepted it.
  bool registered = false;
};

// A start and those before it.
struct StartChain {
  // Oldest first, at most kPastStartsMax. If there are more, the first start of the directory, the
  // newest registered one and the newest others stay.
  std::vector<PastStart> past;
  StartId present;
};

inline constexpr size_t kPastStartsMax = 32;

// A start that a node has heard of, and the newest synced write that the start has named.
struct HeardStart {
  StartId id;
  uint64_t write = 0;
};

enum class StartRelation {
  // The heard start is the present one.
  kSame,
  // The chain holds the heard start and all its writes.
  kRemembers,
  // The chain holds the heard start, but not all its writes: the directory is an older image.
  kForgot,
  // The chain has another start with that number: the directory was copied, or founded twice.
  kOther,
  // The heard start has a higher number than the present one, so this chain does not tell.
  kEarlier,
  // The chain does not contain a start with that number any more.
  kNotTold,
};

// Tells whether a directory remembers the start `heard`. `present` is the present start of the
// directory, and `past` are the starts before it.
StartRelation Compare(const StartId& present, const std::vector<PastStart>& past,
                      const HeardStart& heard);
inline StartRelation Compare(const StartChain& chain, const HeardStart& heard) {
  return Compare(chain.present, chain.past, heard);
}

inline bool IsRemembered(StartRelation relation) {
  return relation == StartRelation::kSame || relation == StartRelation::kRemembers;
}

// Begins the next start. The present one becomes a past one, with `last_write` as its newest synced
// write. `registered` says whether it knew that the catalog had accepted it. The chain of a
// directory that was never started only gets its first start.
void BeginStart(StartId next, uint64_t last_write, bool registered, StartChain* chain);

}  // namespace quorum
