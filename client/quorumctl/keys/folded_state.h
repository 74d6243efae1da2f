// FoldedState folds the messages of a watch from `reset` to `synced` into one. A node may replay
// the log there, and a script must not act on an old value.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "quorum/v1/key.pb.h"

namespace quorum::client::quorumctl {

// The partition and the key, by which List orders its entries.
using KeyPlace = std::pair<uint32_t, std::string>;

class FoldedState {
 public:
  // Returns false if it holds the message back. Otherwise the message is a change, or has become
  // the whole state.
  bool Pass(v1::WatchResponse* message);

 private:
  bool folding_ = false;
  std::map<KeyPlace, v1::KeyEntry> entries_;
};

}  // namespace quorum::client::quorumctl
