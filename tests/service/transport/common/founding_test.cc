#include "service/rpc/founding.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace quorum::transport {
namespace {

using testing::HasSubstr;
using Growth = Founding::Growth;

VoterSet Voters(const std::vector<int32_t>& nodes, uint64_t directory = 7) {
  std::vector<Voter> voters;
  for (const int32_t node : nodes) {
    voters.push_back(Voter{ReplicaKey{NodeId(node), DirectoryId{directory, directory}}, "h:1"});
  }
  return VoterSet(voters);
}

// Nodes of different versions compare this hash, so it must never change.
TEST(FoundingTest, TheIdDependsOnTheKeysAlone) {
  const uint64_t id = FoundingIdOf(Voters({1, 2, 3}));
  EXPECT_EQ(id, 0xfd1f2174da97b965u);
  EXPECT_EQ(id, FoundingIdOf(Voters({3, 2, 1})));
  EXPECT_NE(id, FoundingIdOf(Voters({1, 2})));
  EXPECT_NE(id, FoundingIdOf(Voters({1, 2, 4})));
  EXPECT_NE(id, FoundingIdOf(Voters({1, 2, 3}, 8)));
  VoterSet moved({{ReplicaKey{NodeId(1), DirectoryId{7, 7}}, "elsewhere:1"}});
  EXPECT_EQ(FoundingIdOf(moved), FoundingIdOf(Voters({1})));
}

TEST(FoundingTest, ANodeThatJoinsAcceptsAllUntilItKnowsTheFounders) {
  Founding joined;
  EXPECT_EQ(joined.id(), 0u);
  EXPECT_TRUE(joined.Accepts(NodeId(2), 17));
  joined.Learn(VoterSet());
  EXPECT_EQ(joined.id(), 0u);
  joined.Learn(Voters({1, 2, 3}));
  joined.Learn(Voters({4}));
  EXPECT_EQ(joined.id(), FoundingIdOf(Voters({1, 2, 3})));
  EXPECT_FALSE(joined.Accepts(NodeId(2), 17));
  EXPECT_TRUE(joined.Accepts(NodeId(2), 0)) << "it has joined as well";
}

TEST(FoundingTest, AFaultNamesBothFoundings) {
  Founding mistaken;
  mistaken.Learn(Voters({3}));
  EXPECT_EQ(mistaken.Fault(), "");
  mistaken.OnRefused("node 1 was founded by others");
  EXPECT_THAT(mistaken.Fault(), HasSubstr("3@00000000"));
  EXPECT_THAT(mistaken.Fault(), HasSubstr("node 1 was founded by others"));
}

// Otherwise one node that was founded by mistake would make all other nodes report a fault, and
// they would stop serving clients.
TEST(FoundingTest, ThereIsNoFaultIfOneNodeHasServed) {
  Founding sound;
  sound.Learn(Voters({1, 2, 3}));
  EXPECT_TRUE(sound.Accepts(NodeId(2), sound.id()));
  sound.OnRefused("node 3 was founded by others");
  EXPECT_EQ(sound.Fault(), "");
}

TEST(FoundingTest, TheFirstRefusalOfThisNodeIsLoggedAfterItHasRefusedOthers) {
  Founding founding;
  founding.Learn(VoterSet({Voter{ReplicaKey{NodeId(3), DirectoryId{1, 3}}, ""}}));
  for (const int node : {1, 2}) EXPECT_FALSE(founding.Accepts(NodeId(node), founding.id() + 1));
  testing::internal::CaptureStderr();
  founding.OnRefused("the other founding");
  EXPECT_NE(testing::internal::GetCapturedStderr().find("the other founding"), std::string::npos);
}

constexpr ReplicaKey kFounderOne{NodeId(1), DirectoryId{7, 7}};

TEST(FoundingTest, ALoneFounderThatAnotherFoundingNamesRefusesEverybody) {
  Founding lone;
  lone.Learn(Voters({1}));
  lone.OnAddressed(kFounderOne, /*by_leader=*/false);
  EXPECT_FALSE(lone.stray()) << "its catalog may still show other nodes";
  lone.SetGrowth(Growth::kAlone);
  EXPECT_TRUE(lone.stray());
  EXPECT_FALSE(lone.Accepts(NodeId(4), 0)) << "a new node would join the wrong cluster";
}

TEST(FoundingTest, AnotherDirectoryCountsOnlyFromALeader) {
  Founding lone;
  lone.Learn(Voters({1}));
  lone.SetGrowth(Growth::kAlone);
  lone.OnAddressed(ReplicaKey{NodeId(2), DirectoryId{7, 7}}, /*by_leader=*/true);
  const ReplicaKey other_directory{NodeId(1), DirectoryId{8, 8}};
  lone.OnAddressed(other_directory, /*by_leader=*/false);
  EXPECT_FALSE(lone.stray());
  lone.OnAddressed(other_directory, /*by_leader=*/true);
  EXPECT_TRUE(lone.stray());
}

TEST(FoundingTest, ARefusalCountsIfItNamesTheLoneFounderAmongOthers) {
  Founding lone;
  lone.Learn(Voters({1}));
  lone.SetGrowth(Growth::kAlone);
  lone.OnRefused("refused", "11@00000000 2@00000000");
  lone.OnRefused("refused", lone.voters());
  EXPECT_FALSE(lone.stray());
  lone.OnRefused("refused", lone.voters() + " 2@00000000");
  EXPECT_TRUE(lone.stray());
}

TEST(FoundingTest, AnObserverProtectsItsFounderFromAllButALeader) {
  Founding joined;
  joined.Learn(Voters({1}));
  joined.SetGrowth(Growth::kHasObservers);
  joined.OnAddressed(kFounderOne, /*by_leader=*/false);
  EXPECT_FALSE(joined.stray());
  joined.OnAddressed(kFounderOne, /*by_leader=*/true);
  EXPECT_TRUE(joined.stray());
}

TEST(FoundingTest, NoClusterOfSeveralVotersBecomesAStray) {
  Founding grown;
  grown.Learn(Voters({1}));
  grown.OnAddressed(kFounderOne, /*by_leader=*/true);
  grown.SetGrowth(Growth::kHasVoters);
  grown.OnAddressed(kFounderOne, /*by_leader=*/true);
  grown.SetGrowth(Growth::kAlone);
  EXPECT_FALSE(grown.stray()) << "a claim from before it shrank does not count";

  Founding several;
  several.Learn(Voters({1, 2, 3}));
  several.SetGrowth(Growth::kAlone);
  several.OnAddressed(kFounderOne, /*by_leader=*/true);
  EXPECT_FALSE(several.stray());
}

}  // namespace
}  // namespace quorum::transport
