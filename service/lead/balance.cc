#include "service/lead/balance.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <queue>
#include <utility>

#include "service/base/check.h"

namespace quorum::lead {
namespace {

// The counts of the members on their way to even shares. Each member may have `base_` seats, and as
// many as the division leaves over may have one more.
class Shares {
 public:
  // Members that have more than the base already get the spare seats, in the order of `ranking`.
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

  // Adds a seat to the member that has the fewest, and among those to the first of the ranking. No
  // Add may follow.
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

std::vector<size_t> CountOwners(size_t members, const std::vector<Seat>& seats) {
  std::vector<size_t> counts(members);
  for (const Seat& seat : seats) {
    if (seat.owner.has_value()) ++counts[*seat.owner];
  }
  return counts;
}

// Members that keep the most come first. So a second plan leaves the spare seats where the first
// one has put them, and the moves that have begun go on.
std::vector<size_t> RankByKept(size_t members, const std::vector<Seat>& seats) {
  std::vector<size_t> kept(members);
  for (const Seat& seat : seats) {
    if (seat.owner.has_value() && !seat.successor.has_value()) ++kept[*seat.owner];
  }
  std::vector<size_t> ranking(members);
  std::iota(ranking.begin(), ranking.end(), 0);
  std::stable_sort(ranking.begin(), ranking.end(),
                   [&](size_t a, size_t b) { return kept[a] > kept[b]; });
  return ranking;
}

}  // namespace

void SpreadOwners(size_t members, std::vector<Seat>* seats) {
  CHECK_GE(members, 1u);
  Shares shares(CountOwners(members, *seats), RankByKept(members, *seats), seats->size());
  // Takes the seat from its owner, if it has to move.
  const auto vacate = [&](const Seat& seat) {
    if (!seat.owner.has_value()) return true;
    if (seat.pinned || !shares.HasTooMany(*seat.owner)) return false;
    shares.Remove(*seat.owner);
    return true;
  };
  for (const auto preference : {&Seat::successor, &Seat::standby}) {
    for (Seat& seat : *seats) {
      const std::optional<size_t> wanted = seat.*preference;
      if (!wanted.has_value() || !shares.HasRoom(*wanted) || !vacate(seat)) continue;
      shares.Add(*wanted);
      seat.owner = wanted;
      seat.pinned = true;
    }
  }
  for (Seat& seat : *seats) {
    if (vacate(seat)) seat.owner = shares.AddToEmptiest();
  }
}

void SpreadStandbys(size_t members, std::vector<Seat>* seats) {
  CHECK_GE(members, 2u);
  const std::vector<size_t> counts = CountOwners(members, *seats);
  std::vector<std::vector<Seat*>> owned(members);
  for (Seat& seat : *seats) owned[seat.owner.value()].push_back(&seat);
  std::vector<size_t> others(members - 1);
  for (size_t owner = 0; owner < members; ++owner) {
    if (owned[owner].empty()) continue;
    // Each owner begins with another member, so that no member is the standby of all.
    for (size_t i = 0; i < others.size(); ++i) others[i] = (owner + 1 + i) % members;
    Shares after_failure(counts, others, seats->size());
    for (Seat* seat : owned[owner]) {
      if (seat->standby.has_value() && seat->standby != owner &&
          after_failure.HasRoom(*seat->standby)) {
        after_failure.Add(*seat->standby);
      } else {
        seat->standby.reset();
      }
    }
    for (Seat* seat : owned[owner]) {
      if (!seat->standby.has_value()) seat->standby = after_failure.AddToEmptiest();
    }
  }
}

}  // namespace quorum::lead
