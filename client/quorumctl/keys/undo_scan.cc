#include "client/quorumctl/keys/undo_scan.h"

#include <algorithm>
#include <functional>
#include <string>

#include "client/quorumctl/keys/key_command.h"

namespace quorum::client::quorumctl {
namespace {

size_t HashOfState(const v1::KeyEntry* entry) {
  if (entry == nullptr || entry->deleted()) return 0;
  return std::hash<std::string>()(ValueOf(*entry)) | 1;
}

}  // namespace

void UndoScan::Add(const v1::KeyEntry& write) {
  const KeyPlace place(write.partition(), KeyOf(write));
  last_[place] = write;
  latest_ms_ = std::max(latest_ms_, TimeMsOf(write));
  if (TimeMsOf(write) < until_ms_) {
    traces_[place].in_period.insert(HashOfState(&write));
    if (!firsts_.empty() && firsts_.back().partition() == write.partition() &&
        firsts_.back().leader_epoch() == write.leader_epoch()) {
      return;
    }
    firsts_.push_back(write);
    firsts_.back().clear_key_kind();
    firsts_.back().clear_value_kind();
  } else if (const auto found = traces_.find(place); found != traces_.end()) {
    Trace& trace = found->second;
    const size_t state = HashOfState(&write);
    if (trace.in_period.count(state) == 0 && trace.others.size() < 2) trace.others.insert(state);
  }
}

bool UndoScan::OnlyRepeats(const KeyPlace& place, const v1::KeyEntry* old) const {
  const auto found = traces_.find(place);
  if (found == traces_.end()) return false;
  const std::set<size_t>& others = found->second.others;
  return others.size() == others.count(HashOfState(old));
}

}  // namespace quorum::client::quorumctl
