// Tests which starts of another data directory count for a node.

#include "base/cluster/known_starts.h"

#include <gtest/gtest.h>

#include <set>
#include <utility>

namespace quorum {
namespace {

using Verdict = KnownStarts::Verdict;

constexpr DirectoryId kPeer{7, 7};

// A data directory with its starts and the number of its writes.
class Directory {
 public:
  void Start(uint64_t nonce) {
    BeginStart(StartId{Incarnation(chain_.present.number.value() + 1), nonce}, writes_, false,
               &chain_);
    ++writes_;
  }
  void Write(uint64_t count) { writes_ += count; }
  Verdict SpeakTo(KnownStarts* node) const {
    return node->Hear(kPeer, chain_.present, chain_.past, writes_);
  }
  // Sends a message without the earlier starts, as in a session that is open already.
  Verdict GoOnWith(KnownStarts* node) const {
    return node->Hear(kPeer, chain_.present, {}, writes_);
  }
  const StartChain& chain() const { return chain_; }

 private:
  StartChain chain_;
  uint64_t writes_ = 1;
};

StoredStarts Blank() {
  StoredStarts stored;
  stored.own.present = StartId{Incarnation(1), 1};
  return stored;
}

// Returns the stored memory of a node whose process has ended, for its next start.
StoredStarts Stored(KnownStarts* node, StoredStarts before = Blank()) {
  for (auto& [directory, starts] : node->TakeUnwritten().others) {
    before.others[directory] = starts;
  }
  return before;
}

TEST(KnownStartsTest, AStartThatRemembersEverythingCounts) {
  KnownStarts node(Blank());
  Directory peer;
  for (uint64_t nonce = 11; nonce < 100; ++nonce) {
    peer.Start(nonce);
    EXPECT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
    peer.Write(5);
    EXPECT_EQ(peer.GoOnWith(&node), Verdict::kCounts);
  }
}

// The number rises with each restart, so it soon passes the known one. It must not be the only
// thing that is compared.
TEST(KnownStartsTest, ADirectoryThatIsFoundedAgainNeverCountsHoweverOftenItStarts) {
  KnownStarts node(Blank());
  Directory lost;
  for (uint64_t nonce = 11; nonce <= 13; ++nonce) lost.Start(nonce);
  lost.Write(40);
  ASSERT_EQ(lost.SpeakTo(&node), Verdict::kCounts);
  Directory again;
  for (uint64_t nonce = 21; nonce < 100; ++nonce) {
    again.Start(nonce);
    again.Write(10);
    EXPECT_EQ(again.SpeakTo(&node), Verdict::kFenced) << "start " << again.chain().present.number;
  }
}

TEST(KnownStartsTest, AnOlderImageNeverCounts) {
  KnownStarts node(Blank());
  Directory peer;
  peer.Start(11);
  peer.Write(10);
  Directory image = peer;
  ASSERT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
  peer.Write(1);
  ASSERT_EQ(peer.GoOnWith(&node), Verdict::kCounts);
  for (uint64_t nonce = 21; nonce < 80; ++nonce) {
    image.Start(nonce);
    image.Write(100);
    EXPECT_EQ(image.SpeakTo(&node), Verdict::kFenced) << "it lacks one write of its start 1";
  }
  peer.Start(12);
  EXPECT_EQ(peer.SpeakTo(&node), Verdict::kCounts) << "the original goes on";
}

TEST(KnownStartsTest, OfTwoCopiesWithOneNumberTheFirstCounts) {
  KnownStarts node(Blank());
  Directory original;
  original.Start(11);
  Directory copy = original;
  original.Start(12);
  copy.Start(13);
  EXPECT_EQ(copy.SpeakTo(&node), Verdict::kCounts);
  EXPECT_EQ(original.SpeakTo(&node), Verdict::kFenced);
}

TEST(KnownStartsTest, ALateMessageOfAnEarlierStartChangesNothing) {
  KnownStarts node(Blank());
  Directory peer;
  peer.Start(11);
  const Directory before = peer;
  peer.Start(12);
  ASSERT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
  EXPECT_EQ(before.SpeakTo(&node), Verdict::kFenced);
  EXPECT_EQ(before.GoOnWith(&node), Verdict::kFenced)
      << "a first start has no earlier starts to name";
  EXPECT_EQ(peer.GoOnWith(&node), Verdict::kCounts);
}

TEST(KnownStartsTest, AStartThatIsNotTheKnownOneMustIntroduceItself) {
  KnownStarts node(Blank());
  Directory peer;
  peer.Start(11);
  peer.Start(12);
  EXPECT_EQ(peer.GoOnWith(&node), Verdict::kNotIntroduced);
  EXPECT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
  EXPECT_EQ(peer.GoOnWith(&node), Verdict::kCounts);
}

TEST(KnownStartsTest, WhatWasStoredIsKnownAfterARestart) {
  KnownStarts first(Blank());
  Directory peer;
  peer.Start(11);
  peer.Write(10);
  Directory image = peer;
  peer.Write(10);
  ASSERT_EQ(peer.SpeakTo(&first), Verdict::kCounts);
  KnownStarts second(Stored(&first));
  image.Start(21);
  EXPECT_EQ(image.SpeakTo(&second), Verdict::kFenced);
  EXPECT_EQ(peer.GoOnWith(&second), Verdict::kCounts);
  EXPECT_TRUE(second.TakeUnwritten().others.empty()) << "nothing new was heard";
}

TEST(KnownStartsTest, AStartThatOnlyTheCatalogHasNamedIsKnown) {
  KnownStarts node(Blank());
  Directory peer;
  peer.Start(11);
  peer.Start(12);
  node.Learn(kPeer, peer.chain(), {});
  Directory again;
  again.Start(21);
  EXPECT_EQ(again.SpeakTo(&node), Verdict::kFenced);
  peer.Start(13);
  EXPECT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
}

TEST(KnownStartsTest, AnOldRecordOfTheCatalogIsReadAgainWithoutHarm) {
  KnownStarts node(Blank());
  Directory peer;
  peer.Start(11);
  const StartChain old = peer.chain();
  peer.Start(12);
  node.Learn(kPeer, peer.chain(), {});
  peer.Start(13);
  ASSERT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
  node.Learn(kPeer, old, {});
  EXPECT_EQ(peer.GoOnWith(&node), Verdict::kCounts);
  EXPECT_EQ(node.Find(kPeer).registered->id, peer.chain().past.back().id);
}

// Anybody can send any directory id and any number.
TEST(KnownStartsTest, AStrangerWithTheSameDirectoryIdIsForgottenOnceTheCatalogNamesAStart) {
  KnownStarts node(Blank());
  Directory stranger;
  for (uint64_t nonce = 500; nonce < 520; ++nonce) stranger.Start(nonce);
  ASSERT_EQ(stranger.SpeakTo(&node), Verdict::kCounts) << "nothing is known of the directory yet";
  Directory peer;
  peer.Start(11);
  peer.Start(12);
  EXPECT_EQ(peer.SpeakTo(&node), Verdict::kFenced);
  node.Learn(kPeer, peer.chain(), {});
  EXPECT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
  EXPECT_EQ(stranger.SpeakTo(&node), Verdict::kFenced);
}

// The controller accepts the image, because it has not heard of the last writes. This node has.
TEST(KnownStartsTest, TheCatalogDoesNotMakeANodeForgetWrites) {
  KnownStarts node(Blank());
  Directory peer;
  peer.Start(11);
  Directory image = peer;
  peer.Write(10);
  ASSERT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
  image.Start(21);
  node.Learn(kPeer, image.chain(), {});
  EXPECT_EQ(image.SpeakTo(&node), Verdict::kFenced);
}

TEST(KnownStartsTest, ARefusedStartIsForgottenWithAllThatFollowsIt) {
  KnownStarts node(Blank());
  Directory peer;
  peer.Start(11);
  node.Learn(kPeer, peer.chain(), {});
  Directory copy = peer;
  copy.Start(21);
  ASSERT_EQ(copy.SpeakTo(&node), Verdict::kCounts);
  node.Learn(kPeer, peer.chain(), {copy.chain().present});
  EXPECT_EQ(copy.SpeakTo(&node), Verdict::kFenced);
  copy.Start(22);
  EXPECT_EQ(copy.SpeakTo(&node), Verdict::kFenced);
  peer.Start(12);
  EXPECT_EQ(peer.SpeakTo(&node), Verdict::kCounts)
      << "the refused copy no longer shuts the original out";
}

// The next controller commits the registration of an earlier start late.
TEST(KnownStartsTest, ALateRecordOfTheCatalogKeepsLaterStarts) {
  KnownStarts node(Blank());
  Directory peer;
  peer.Start(11);
  node.Learn(kPeer, peer.chain(), {});
  peer.Start(12);
  ASSERT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
  const StartChain late = peer.chain();
  peer.Start(13);
  ASSERT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
  Directory image = peer;
  peer.Start(14);
  peer.Write(10);
  ASSERT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
  node.Learn(kPeer, late, {});
  image.Start(24);
  image.Start(25);
  EXPECT_EQ(image.SpeakTo(&node), Verdict::kFenced);
  EXPECT_EQ(peer.SpeakTo(&node), Verdict::kCounts);
}

TEST(KnownStartsTest, TheNumberOfUnknownDirectoriesIsLimited) {
  KnownStarts node(Blank());
  for (uint64_t i = 1; i <= KnownStarts::kStrangersMax + 10; ++i) {
    const StartId start{Incarnation(1), i};
    EXPECT_EQ(node.Hear(DirectoryId{i, i}, start, {}, 1), Verdict::kCounts);
  }
  EXPECT_EQ(node.TakeUnwritten().others.size(), KnownStarts::kStrangersMax);
}

TEST(KnownStartsTest, EachChangeOfTheRefusingVotersIsWrittenOnce) {
  const ReplicaKey voter{NodeId(2), DirectoryId{2, 2}};
  KnownStarts node(Blank());
  EXPECT_FALSE(node.SetRefusedBy(voter, false));
  EXPECT_FALSE(node.TakeUnwritten().refused_by.has_value());

  EXPECT_TRUE(node.SetRefusedBy(voter, true));
  EXPECT_TRUE(node.is_refused());
  EXPECT_EQ(node.TakeUnwritten().refused_by, std::set<ReplicaKey>{voter});
  EXPECT_FALSE(node.SetRefusedBy(voter, true));
  EXPECT_FALSE(node.TakeUnwritten().refused_by.has_value());

  EXPECT_TRUE(node.SetRefusedBy(voter, false));
  EXPECT_FALSE(node.is_refused());
  EXPECT_EQ(node.TakeUnwritten().refused_by, std::set<ReplicaKey>());
}

TEST(KnownStartsTest, TheOwnRegistrationIsWrittenOnce) {
  KnownStarts node(Blank());
  const StartChain own = node.own();
  node.Learn(kPeer, own, {});
  EXPECT_TRUE(node.TakeUnwritten().registered);
  node.Learn(kPeer, own, {});
  EXPECT_FALSE(node.TakeUnwritten().registered);
}

}  // namespace
}  // namespace quorum
