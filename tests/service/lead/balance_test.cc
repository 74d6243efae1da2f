#include "service/lead/balance.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "service/base/prng.h"

namespace quorum::lead {
namespace {

std::vector<size_t> CountsOf(size_t members, const std::vector<Seat>& seats) {
  std::vector<size_t> counts(members);
  for (const Seat& seat : seats) {
    if (seat.owner.has_value()) ++counts[*seat.owner];
  }
  return counts;
}

size_t Spread(const std::vector<size_t>& counts) {
  const auto [least, most] = std::minmax_element(counts.begin(), counts.end());
  return *most - *least;
}

std::vector<Seat> RandomSeats(size_t members, Prng* prng) {
  std::vector<Seat> seats(1 + prng->Below(40));
  for (Seat& seat : seats) {
    if (prng->Below(4) > 0) seat.owner = prng->Below(1 + prng->Below(members));
    if (prng->Below(2) > 0) seat.standby = prng->Below(members);
    if (prng->Below(4) == 0) seat.successor = prng->Below(members);
  }
  return seats;
}

// The obvious way: fills the emptiest, and then takes from the fullest until the counts are even.
size_t FewestMoves(size_t members, const std::vector<Seat>& seats) {
  std::vector<size_t> counts = CountsOf(members, seats);
  size_t moves = 0;
  for (const Seat& seat : seats) {
    if (seat.owner.has_value()) continue;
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
    const std::vector<Seat> before = RandomSeats(members, &prng);
    std::vector<Seat> seats = before;
    SpreadOwners(members, &seats);
    size_t moves = 0;
    for (size_t s = 0; s < seats.size(); ++s) {
      ASSERT_TRUE(seats[s].owner.has_value());
      if (seats[s].owner != before[s].owner) ++moves;
    }
    ASSERT_LE(Spread(CountsOf(members, seats)), 1u) << i;
    ASSERT_EQ(moves, FewestMoves(members, before)) << i;
  }
}

TEST(BalanceTest, AfterAnyFailureTheStandbysHaveEvenCounts) {
  Prng prng(2);
  for (int i = 0; i < 1000; ++i) {
    const size_t members = 2 + prng.Below(8);
    std::vector<Seat> seats = RandomSeats(members, &prng);
    SpreadOwners(members, &seats);
    SpreadStandbys(members, &seats);
    std::vector<Seat> again = seats;
    SpreadStandbys(members, &again);
    for (size_t s = 0; s < seats.size(); ++s) ASSERT_EQ(again[s].standby, seats[s].standby);
    for (size_t failed = 0; failed < members; ++failed) {
      std::vector<size_t> counts(members);
      for (const Seat& seat : seats) {
        ASSERT_NE(seat.standby, seat.owner);
        ++counts[seat.owner == failed ? seat.standby.value() : *seat.owner];
      }
      counts.erase(counts.begin() + static_cast<long>(failed));
      ASSERT_LE(Spread(counts), 1u) << i;
    }
  }
}

TEST(BalanceTest, APinnedSeatStays) {
  std::vector<Seat> seats(4, Seat{0, std::nullopt, 1, true});
  seats[3].pinned = false;
  SpreadOwners(2, &seats);
  EXPECT_EQ(CountsOf(2, seats), (std::vector<size_t>{3, 1}));
}

TEST(BalanceTest, AMoveThatHasBegunGoesOn) {
  std::vector<Seat> seats = {{0}, {0}, {1}, {1, std::nullopt, 2}};
  SpreadOwners(3, &seats);
  EXPECT_EQ(seats[3].owner, 2u);
  EXPECT_EQ(CountsOf(3, seats), (std::vector<size_t>{2, 1, 1}));
}

}  // namespace
}  // namespace quorum::lead
