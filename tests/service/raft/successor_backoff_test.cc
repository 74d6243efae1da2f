// When each voter campaigns after the leader has gone: the delays of the successors that an
// EndQuorumEpoch names (docs/internals/protocol.md, "Elections"; BUG-020), and the turns of the
// voters without one ("A dead leader").

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <optional>
#include <set>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/raft/on_resign.h"
#include "service/raft/state.h"

namespace quorum::raft {
namespace {

constexpr Duration kCap = std::chrono::milliseconds(1000);

TEST(SuccessorBackoffTest, FirstStartsAtOnce) {
  Prng prng(1);
  for (const size_t count : std::initializer_list<size_t>{1, 2, 11, 40, 1000}) {
    EXPECT_EQ(SuccessorBackoff(0, count, kCap, prng), Duration::zero()) << count;
  }
}

// The random part never changes the order: the latest start of one successor is before the earliest
// start of the next one.
TEST(SuccessorBackoffTest, StrictlyRisesWithThePositionAndStaysBelowTheCap) {
  for (const size_t count : std::initializer_list<size_t>{1, 2, 11, 40, 63, 64, 65, 1000}) {
    Prng prng(count);
    Duration latest_before = Duration(-1);
    for (size_t position = 0; position < count; ++position) {
      Duration earliest = kCap;
      Duration latest = Duration::zero();
      for (int draw = 0; draw < 50; ++draw) {
        const Duration wait = SuccessorBackoff(position, count, kCap, prng);
        earliest = std::min(earliest, wait);
        latest = std::max(latest, wait);
      }
      ASSERT_GT(earliest, latest_before) << position << " of " << count;
      ASSERT_LE(latest, kCap) << position << " of " << count;
      latest_before = latest;
    }
  }
}

TEST(SuccessorBackoffTest, SmallListsKeepTheHalvingOfKafka) {
  Prng prng(3);
  const Duration last_of_two = SuccessorBackoff(1, 2, kCap, prng);
  EXPECT_GE(last_of_two, kCap / 2);
  EXPECT_LT(last_of_two, kCap / 2 + std::chrono::milliseconds(20));
  const Duration middle_of_three = SuccessorBackoff(1, 3, kCap, prng);
  EXPECT_GE(middle_of_three, kCap / 4);
  EXPECT_LT(middle_of_three, kCap / 4 + std::chrono::milliseconds(20));
}

TEST(SuccessorBackoffTest, EmptyListOrMissingEntryIsRandom) {
  for (const size_t count : std::initializer_list<size_t>{0, 3, 40, 1000}) {
    Prng prng(count);
    std::set<Duration> waits;
    for (int draw = 0; draw < 100; ++draw) {
      waits.insert(SuccessorBackoff(std::nullopt, count, kCap, prng));
    }
    EXPECT_GT(*waits.begin(), Duration::zero()) << count;
    EXPECT_LT(*waits.rbegin(), kCap) << count;
    EXPECT_GT(waits.size(), 90u) << count;
    EXPECT_GT(*waits.rbegin() - *waits.begin(), kCap / 2) << count;
  }
}

TEST(SuccessorBackoffTest, TinyCapStillWorks) {
  Prng prng(5);
  const Duration cap(1);
  for (size_t position = 0; position < 100; ++position) {
    EXPECT_LE(SuccessorBackoff(position, 100, cap, prng), cap);
  }
  EXPECT_LE(SuccessorBackoff(std::nullopt, 100, cap, prng), cap);
}

ReplicaKey KeyOf(int32_t id) { return ReplicaKey{NodeId(id), DirectoryId{1, 1}}; }

// The turns of the voters except the leader, in the order of their keys.
std::vector<Duration> TurnsAfter(int32_t leader, int32_t voters, uint64_t first_successor,
                                 Duration sync_time) {
  std::vector<Voter> set;
  for (int32_t id = 1; id <= voters; ++id) set.push_back(Voter{KeyOf(id), ""});
  std::vector<Duration> turns;
  for (int32_t id = 1; id <= voters; ++id) {
    if (id == leader) continue;
    State state(KeyOf(id), Config{}, LogShape(Offset(0), Offset(0), LeaderEpochs()),
                VoterSetHistory(VoterSet(set)));
    state.election.leader = KeyOf(leader);
    state.first_successor = first_successor;
    turns.push_back(TurnAfterLeader(state, sync_time));
  }
  return turns;
}

TEST(TurnAfterLeaderTest, EachVoterHasATurnOfItsOwn) {
  const Duration step = std::chrono::milliseconds(20);
  EXPECT_EQ(TurnsAfter(2, 3, 0, Duration::zero()), (std::vector<Duration>{0 * step, step}));
  EXPECT_EQ(TurnsAfter(1, 5, 0, Duration::zero()),
            (std::vector<Duration>{0 * step, step, 2 * step, 3 * step}));
}

TEST(TurnAfterLeaderTest, PartitionsBeginAtDifferentVoters) {
  const Duration step = std::chrono::milliseconds(20);
  EXPECT_EQ(TurnsAfter(2, 3, 1, Duration::zero()), (std::vector<Duration>{step, 0 * step}));
  EXPECT_EQ(TurnsAfter(1, 5, UINT64_MAX, Duration::zero()),
            (std::vector<Duration>{3 * step, 0 * step, step, 2 * step}));
}

// The candidate syncs its own vote first. Only then do the other voters sync theirs.
TEST(TurnAfterLeaderTest, ATurnOutlastsTheSyncsOfAVote) {
  const Duration sync = std::chrono::milliseconds(300);
  EXPECT_GT(TurnsAfter(2, 3, 0, sync)[1], 2 * sync);
}

}  // namespace
}  // namespace quorum::raft
