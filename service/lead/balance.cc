#include "service/lead/balance.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <queue>
#include <utility>

#include "base/check.h"

namespace quorum::lead {
namespace {

// The counts of the members on their way to even shares. Each member may have `base_` partitions,
// and as many as the division leaves over may have one more.
class Shares {
 public:
  // Members that have more than the base already get the spare partitions, in the order of
  // `ranking`.
  Shares(std::vector<size_t> counts, const std::vector<size_t>& ranking, size_t total)
      : counts_(std::move(counts)),
        base_(total / ranking.size()),
        spare_(total % ranking.size()),
        limits_(counts_.size(), base_),
        ranking_(ranking) {
    for (const size_t member : ranking_) {
      if (counts_[member] > base_ && spare_ > 0) UseSpare(member);
    }
  }

  bool HasTooMany(size_t member) const { return counts_[member] > limits_[member]; }
  bool HasRoom(size_t member) const {
    return counts_[member] < limits_[member] || (counts_[member] == base_ && spare_ > 0);
  }

  void Add(size_t member) {
    if (counts_[member] == limits_[member] && HasRoom(member)) UseSpare(member);
    ++counts_[member];
  }
  void Remove(size_t member) { --counts_[member]; }

  // Adds a partition to the member that has the fewest, and among those to the first of the
  // ranking. No Add may follow.
  size_t AddToEmptiest() {
    if (emptiest_.empty()) {
      std::vector<Entry> entries;
      for (size_t rank = 0; rank < ranking_.size(); ++rank) {
        entries.emplace_back(counts_[ranking_[rank]], rank);
      }
      emptiest_ = Queue(std::greater<>(), std::move(entries));
    }
    const size_t rank = emptiest_.top().second;
    emptiest_.pop();
    Add(ranking_[rank]);
    emptiest_.emplace(counts_[ranking_[rank]], rank);
    return ranking_[rank];
  }

 private:
  // A count and a rank.
  using Entry = std::pair<size_t, size_t>;
  using Queue = std::priority_queue<Entry, std::vector<Entry>, std::greater<>>;

  void UseSpare(size_t member) {
    ++limits_[member];
    --spare_;
  }

  std::vector<size_t> counts_;
  size_t base_;
  size_t spare_;
  std::vector<size_t> limits_;
  std::vector<size_t> ranking_;
  Queue emptiest_;
};

std::vector<size_t> CountOwners(size_t members, const std::vector<Assignment>& assignments) {
  std::vector<size_t> counts(members);
  for (const Assignment& assignment : assignments) {
    if (assignment.owner.has_value()) ++counts[*assignment.owner];
  }
  return counts;
}

// Members that keep the most come first. So a second plan leaves the spare partitions where the
// first one has put them, and the moves that have begun go on.
std::vector<size_t> RankByKept(size_t members, const std::vector<Assignment>& assignments) {
  std::vector<size_t> kept(members);
  for (const Assignment& assignment : assignments) {
    if (assignment.owner.has_value() && !assignment.successor.has_value())
      ++kept[*assignment.owner];
  }
  std::vector<size_t> ranking(members);
  std::iota(ranking.begin(), ranking.end(), 0);
  std::stable_sort(ranking.begin(), ranking.end(),
                   [&](size_t a, size_t b) { return kept[a] > kept[b]; });
  return ranking;
}

}  // namespace

void SpreadOwners(size_t members, std::vector<Assignment>* assignments) {
  CHECK_GE(members, 1u);
  Shares shares(CountOwners(members, *assignments), RankByKept(members, *assignments),
                assignments->size());
  // Takes the partition from its owner, if it has to move.
  const auto vacate = [&](const Assignment& assignment) {
    if (!assignment.owner.has_value()) return true;
    if (assignment.pinned || !shares.HasTooMany(*assignment.owner)) return false;
    shares.Remove(*assignment.owner);
    return true;
  };
  for (const auto preference : {&Assignment::successor, &Assignment::standby}) {
    for (Assignment& assignment : *assignments) {
      const std::optional<size_t> wanted = assignment.*preference;
      if (!wanted.has_value() || !shares.HasRoom(*wanted) || !vacate(assignment)) continue;
      shares.Add(*wanted);
      assignment.owner = wanted;
      assignment.pinned = true;
    }
  }
  for (Assignment& assignment : *assignments) {
    if (vacate(assignment)) assignment.owner = shares.AddToEmptiest();
  }
}

void SpreadStandbys(size_t members, std::vector<Assignment>* assignments) {
  CHECK_GE(members, 2u);
  const std::vector<size_t> counts = CountOwners(members, *assignments);
  std::vector<std::vector<Assignment*>> owned(members);
  for (Assignment& assignment : *assignments)
    owned[assignment.owner.value()].push_back(&assignment);
  std::vector<size_t> others(members - 1);
  for (size_t owner = 0; owner < members; ++owner) {
    if (owned[owner].empty()) continue;
    // Each owner begins with another member, so that no member is the standby of all.
    for (size_t i = 0; i < others.size(); ++i) others[i] = (owner + 1 + i) % members;
    Shares after_failure(counts, others, assignments->size());
    for (Assignment* assignment : owned[owner]) {
      if (assignment->standby.has_value() && assignment->standby != owner &&
          after_failure.HasRoom(*assignment->standby)) {
        after_failure.Add(*assignment->standby);
      } else {
        assignment->standby.reset();
      }
    }
    for (Assignment* assignment : owned[owner]) {
      if (!assignment->standby.has_value()) assignment->standby = after_failure.AddToEmptiest();
    }
  }
}

}  // namespace quorum::lead
