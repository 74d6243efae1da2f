#include "tests/explorer/history.h"

#include <algorithm>
#include <string>
#include <utility>

namespace quorum::explorer {

bool AgreeUpTo(size_t size, const Log& a, const Log& b) {
  if (a.size() < size || b.size() < size) return false;
  return std::equal(a.data(), a.data() + size, b.data());
}

HistoryId Histories::Add(const History& history) {
  std::string bytes = history.committed;
  for (const Nodes leader : history.leaders) bytes.push_back(static_cast<char>(leader));
  const Budget& left = history.left;
  for (const int count :
       {left.appends, left.additions, left.removals, left.crashes, left.burials}) {
    bytes.push_back(static_cast<char>(count));
  }
  const HistoryId id = ids_.Of(std::move(bytes));
  if (id == histories_.size()) histories_.push_back(history);
  return id;
}

HistoryId Histories::Extend(HistoryId id, size_t node, const Facts& facts) {
  if (!facts.Leads()) return id;
  const History& old = histories_[id];
  const auto epoch = static_cast<size_t>(facts.epoch);
  const bool elected = old.leaders[epoch] == 0;
  const bool commits = facts.committed > old.committed.size() &&
                       AgreeUpTo(old.committed.size(), old.committed, facts.log);
  if (!elected && !commits) return id;
  History history = old;
  if (elected) history.leaders[epoch] = Only(node);
  if (commits) history.committed = facts.log.substr(0, facts.committed);
  return Add(history);
}

const char* FindViolation(const History& history, size_t node, const Facts& facts) {
  const Log& committed = history.committed;
  if (facts.quarantined) return kQuarantined;
  if (facts.Leads() && history.leaders[static_cast<size_t>(facts.epoch)] != Only(node)) {
    return kTwoLeaders;
  }
  if (!AgreeUpTo(std::min(facts.committed, committed.size()), committed, facts.log)) {
    return kCommittedRecordChanges;
  }
  if (facts.committed > committed.size()) return kCommitWithoutLeader;
  // A leader commits in its own epoch only. The leaders of earlier epochs need not know of that.
  if (!facts.Leads() || committed.empty() || facts.epoch < Decode(committed.back()).epoch) {
    return nullptr;
  }
  return AgreeUpTo(committed.size(), committed, facts.log) ? nullptr : kLeaderLacksRecords;
}

bool HoldsUncommittedRemoval(const History& history, const Facts& facts) {
  return !AgreeUpTo(facts.removal_end, history.committed, facts.log);
}

}  // namespace quorum::explorer
