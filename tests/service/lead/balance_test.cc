#include "service/lead/balance.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/prng.h"

namespace quorum::lead {
namespace {

std::vector<size_t> CountsOf(size_t members, const std::vector<Assignment>& assignments) {
  std::vector<size_t> counts(members);
  for (const Assignment& assignment : assignments) {
    if (assignment.owner.has_value()) ++counts[*assignment.owner];
  }
  return counts;
}

size_t Spread(const std::vector<size_t>& counts) {
  const auto [least, most] = std::minmax_element(counts.begin(), counts.end());
  return *most - *least;
}

std::vector<Assignment> RandomSeats(size_t members, Prng* prng) {
  std::vector<Assignment> assignments(1 + prng->Below(40));
  for (Assignment& assignment : assignments) {
    if (prng->Below(4) > 0) assignment.owner = prng->Below(1 + prng->Below(members));
    if (prng->Below(2) > 0) assignment.standby = prng->Below(members);
    if (prng->Below(4) == 0) assignment.successor = prng->Below(members);
  }
  return assignments;
}

// The obvious way: fills the emptiest, and then takes from the fullest until the counts are even.
size_t FewestMoves(size_t members, const std::vector<Assignment>& assignments) {
  std::vector<size_t> counts = CountsOf(members, assignments);
  size_t moves = 0;
  for (const Assignment& assignment : assignments) {
    if (assignment.owner.has_value()) continue;
    ++*std::min_element(counts.begin(), counts.end());
    ++moves;
  }
  for (; Spread(counts) > 1; ++moves) {
    --*std::max_element(counts.begin(), counts.end());
    ++*std::min_element(counts.begin(), counts.end());
  }
  return moves;
}

TEST(BalanceTest, OwnersBecomeEvenWithTheFewestMoves) {
  Prng prng(1);
  for (int i = 0; i < 2000; ++i) {
    const size_t members = 1 + prng.Below(9);
    const std::vector<Assignment> before = RandomSeats(members, &prng);
    std::vector<Assignment> assignments = before;
    SpreadOwners(members, &assignments);
    size_t moves = 0;
    for (size_t s = 0; s < assignments.size(); ++s) {
      ASSERT_TRUE(assignments[s].owner.has_value());
      if (assignments[s].owner != before[s].owner) ++moves;
    }
    ASSERT_LE(Spread(CountsOf(members, assignments)), 1u) << i;
    ASSERT_EQ(moves, FewestMoves(members, before)) << i;
  }
}

TEST(BalanceTest, AfterAnyFailureTheStandbysHaveEvenCounts) {
  Prng prng(2);
  for (int i = 0; i < 1000; ++i) {
    const size_t members = 2 + prng.Below(8);
    std::vector<Assignment> assignments = RandomSeats(members, &prng);
    SpreadOwners(members, &assignments);
    SpreadStandbys(members, &assignments);
    std::vector<Assignment> again = assignments;
    SpreadStandbys(members, &again);
    for (size_t s = 0; s < assignments.size(); ++s)
      ASSERT_EQ(again[s].standby, assignments[s].standby);
    for (size_t failed = 0; failed < members; ++failed) {
      std::vector<size_t> counts(members);
      for (const Assignment& assignment : assignments) {
        ASSERT_NE(assignment.standby, assignment.owner);
        ++counts[assignment.owner == failed ? assignment.standby.value() : *assignment.owner];
      }
      counts.erase(counts.begin() + static_cast<long>(failed));
      ASSERT_LE(Spread(counts), 1u) << i;
    }
  }
}

TEST(BalanceTest, APinnedSeatStays) {
  std::vector<Assignment> assignments(4, Assignment{0, std::nullopt, 1, true});
  assignments[3].pinned = false;
  SpreadOwners(2, &assignments);
  EXPECT_EQ(CountsOf(2, assignments), (std::vector<size_t>{3, 1}));
}

TEST(BalanceTest, AMoveThatHasBegunGoesOn) {
  std::vector<Assignment> assignments = {{0}, {0}, {1}, {1, std::nullopt, 2}};
  SpreadOwners(3, &assignments);
  EXPECT_EQ(assignments[3].owner, 2u);
  EXPECT_EQ(CountsOf(3, assignments), (std::vector<size_t>{2, 1, 1}));
}

}  // namespace
}  // namespace quorum::lead
