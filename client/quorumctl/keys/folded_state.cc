#include "client/quorumctl/keys/folded_state.h"

#include "client/cpp/keys/key_calls.h"

namespace quorum::client::quorumctl {

bool FoldedState::Pass(v1::WatchResponse* message) {
  if (!folding_ && !message->reset()) return true;
  if (message->reset()) entries_.clear();
  for (v1::KeyEntry& entry : *message->mutable_entries()) {
    const KeyPlace place(entry.partition(), KeyOf(entry));
    if (entry.deleted()) {
      entries_.erase(place);
    } else {
      entries_[place] = std::move(entry);
    }
  }
  folding_ = !message->synced();
  if (folding_) return false;
  message->set_reset(true);
  message->clear_entries();
  for (auto& row : entries_) *message->add_entries() = std::move(row.second);
  entries_.clear();
  return true;
}

}  // namespace quorum::client::quorumctl
