// How the server reacts if this start of its data directory does not count
// (base/cluster/known_starts.h).
//
// Thread: EndOfFenced any; a FencedNotice belongs to one.

#pragma once

#include <string>

#include "base/cluster/known_starts.h"
#include "base/time.h"

namespace quorum::server {

// Ends the process with exit code 3, because the catalog has another start of this directory. If
// `for_good` is true, the catalog has refused the directory permanently. That is marked in the
// directory, so that no supervisor can start it again. `reason` is for people.
[[noreturn]] void EndOfFenced(const std::string& data_dir, const std::string& reason,
                              bool for_good);

// A single peer may say that this start does not count. The process goes on, because the peer may
// be wrong. But the node is not ready, and says why.
class FencedNotice {
 public:
  // How long an answer without proof counts.
  static constexpr Duration kLength = std::chrono::seconds(5);

  // True if a peer has said so recently, or with proof. Logs the change from false to true.
  bool Look(const KnownStarts& starts, MonoTime now);

 private:
  bool fenced_ = false;
};

}  // namespace quorum::server
