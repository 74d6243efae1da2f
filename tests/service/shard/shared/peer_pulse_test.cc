// PeerPulse: a time counts for one start of one peer only.

#include "service/shard/shared/peer_pulse.h"

#include <gtest/gtest.h>

#include <chrono>

namespace quorum {
namespace {

constexpr Incarnation kFirst{4};
constexpr Incarnation kSecond{5};

ReplicaKey Key(int32_t node) { return ReplicaKey{NodeId(node), DirectoryId{1, 1}}; }

MonoTime At(int seconds) { return MonoTime() + std::chrono::seconds(seconds); }

TEST(PeerPulseTest, TheNewestTimeOfAPeerCounts) {
  PeerPulse pulse;
  EXPECT_EQ(pulse.HeardAt(Key(2), kFirst), MonoTime());
  pulse.Hear(Key(2), kFirst, At(7));
  pulse.Hear(Key(2), kFirst, At(6));
  EXPECT_EQ(pulse.HeardAt(Key(2), kFirst), At(7))
      << "an older time from a slower thread is ignored";
  EXPECT_EQ(pulse.HeardAt(Key(3), kFirst), MonoTime());
}

TEST(PeerPulseTest, ARestartedPeerHasForgottenItsSessions) {
  PeerPulse pulse;
  pulse.Hear(Key(2), kFirst, At(7));
  pulse.Hear(Key(2), kSecond, At(8));
  EXPECT_EQ(pulse.HeardAt(Key(2), kFirst), MonoTime());
  pulse.Hear(Key(2), kFirst, At(9));
  EXPECT_EQ(pulse.HeardAt(Key(2), kSecond), At(8)) << "a message of the earlier start was late";
}

TEST(PeerPulseTest, TheNumberOfPeersIsLimited) {
  PeerPulse pulse;
  constexpr int kPeers = PeerPulse::kPeersMax + 1;
  for (int i = 1; i <= kPeers; ++i) {
    pulse.Hear(Key(1), kFirst, At(i));
    pulse.Hear(Key(i), kFirst, At(i));
  }
  EXPECT_EQ(pulse.HeardAt(Key(1), kFirst), At(kPeers));
  EXPECT_EQ(pulse.HeardAt(Key(2), kFirst), MonoTime()) << "it was silent for longest";
  EXPECT_EQ(pulse.HeardAt(Key(kPeers), kFirst), At(kPeers));
}

}  // namespace
}  // namespace quorum
