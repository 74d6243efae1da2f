#include "service/rpc/address_book.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"

namespace quorum::transport {
namespace {

using testing::ElementsAre;

constexpr NodeId kNode(2);

KnownAddress Word(uint64_t incarnation, const std::string& address, uint64_t directory = 1) {
  return {ReplicaKey{kNode, DirectoryId{directory, directory}}, Incarnation(incarnation), address};
}

TEST(AddressBookTest, AnUnknownNodeHasNoAddress) {
  AddressBook book;
  EXPECT_EQ(book.Find(kNode), std::nullopt);
  book.Learn(Word(1, ""));
  EXPECT_EQ(book.Find(kNode), std::nullopt);
  book.Failed(kNode, "old:1", 0);
}

// This happens when a node has a new address and the catalog, which is read later, has the old one.
TEST(AddressBookTest, AnOlderProcessDoesNotChangeTheAddress) {
  AddressBook book;
  book.Learn(Word(0, "founded:1"));
  book.Learn(Word(7, "new:1"));
  book.Learn(Word(6, "old:1"));
  book.Learn(Word(6, "old:1"));
  EXPECT_EQ(book.Find(kNode), "new:1");
  book.Learn(Word(8, "newest:1"));
  EXPECT_EQ(book.Find(kNode), "newest:1");
}

TEST(AddressBookTest, TheFirstProcessOfANewDirectoryChangesTheAddress) {
  AddressBook book;
  book.Learn(Word(70, "old:1"));
  book.Learn(Word(1, "new:1", 2));
  book.Learn(Word(70, "old:1"));
  EXPECT_EQ(book.Find(kNode), "new:1");
}

// One wrong message must not cut off a node.
TEST(AddressBookTest, AfterAFailureTheNextKnownAddressIsUsed) {
  AddressBook book;
  book.Learn(Word(6, "a:1"));
  book.Learn(Word(7, "b:1"));
  book.Learn(Word(1'000, "forged:1"));
  EXPECT_EQ(book.Find(kNode), "forged:1");
  book.Failed(kNode, "forged:1", 0);
  EXPECT_EQ(book.Find(kNode), "b:1");
  // A second call has failed at the same address.
  book.Failed(kNode, "forged:1", 0);
  EXPECT_EQ(book.Find(kNode), "b:1");
  // An address of an older process does not change the current one.
  book.Learn(Word(5, "c:1"));
  EXPECT_EQ(book.Find(kNode), "b:1");
  book.Failed(kNode, "b:1", 0);
  book.Failed(kNode, "a:1", 0);
  book.Failed(kNode, "c:1", 0);
  EXPECT_EQ(book.Find(kNode), "forged:1") << "the first address is tried again";
}

// Calls that were sent while the link was down fail when it has long been up again.
TEST(AddressBookTest, AFailureFromBeforeTheLastAnswerChangesNothing) {
  AddressBook book;
  book.Learn(Word(6, "old:1"));
  book.Learn(Word(7, "new:1"));
  const uint64_t before = book.Answers(kNode);
  book.Answered(Word(7, "new:1").key, "new:1");
  book.Failed(kNode, "new:1", before);
  EXPECT_EQ(book.Find(kNode), "new:1");
  book.Failed(kNode, "new:1", book.Answers(kNode));
  EXPECT_EQ(book.Find(kNode), "old:1");
}

TEST(AddressBookTest, AnAnswerTurnsBackToANewerAddressAndNeverToAnOlderOne) {
  AddressBook book;
  book.Learn(Word(6, "old:1"));
  book.Learn(Word(7, "new:1"));
  book.Answered(Word(7, "new:1").key, "old:1");
  EXPECT_EQ(book.Find(kNode), "new:1");
  book.Failed(kNode, "new:1", book.Answers(kNode));
  ASSERT_EQ(book.Find(kNode), "old:1");
  book.Answered(Word(7, "new:1").key, "new:1");
  EXPECT_EQ(book.Find(kNode), "new:1");
}

TEST(AddressBookTest, TheOnlyAddressIsKeptWhenItFails) {
  AddressBook book;
  book.Learn(Word(1, "a:1"));
  book.Learn(Word(2, "a:1"));
  book.Failed(kNode, "a:1", 0);
  EXPECT_EQ(book.Find(kNode), "a:1");
  EXPECT_EQ(book.Describe(kNode)->incarnation, Incarnation(2));
}

TEST(AddressBookTest, OfOneProcessTheHighestVersionCounts) {
  AddressBook book;
  for (const uint64_t version : {1u, 3u, 2u}) {
    KnownAddress word = Word(4, absl::StrCat("v:", version));
    word.version = version;
    book.Learn(word);
  }
  EXPECT_EQ(book.Find(kNode), "v:3");
  book.Learn(Word(5, "restarted:1"));
  EXPECT_EQ(book.Find(kNode), "restarted:1");
}

// Somebody has formatted other directories with the id of a node that runs.
TEST(AddressBookTest, OtherDirectoriesDoNotTakeTheCallsOfTheRegisteredOne) {
  AddressBook book;
  book.LearnRegistered(Word(1, "right:1"));
  for (uint64_t other = 2; other < 10; ++other) book.Learn(Word(9, "wrong:1", other));
  book.Failed(kNode, "right:1", 0);
  EXPECT_EQ(book.Find(kNode), "right:1");
  EXPECT_THAT(book.List(), ElementsAre(Word(1, "right:1")));
  EXPECT_EQ(book.Choose(Word(0, "", 9).key), "wrong:1") << "this node's catalog may be old";
  EXPECT_EQ(book.ListOthers().size(), AddressBook::kDirectoriesMax);
  book.LearnRegistered(Word(9, "wrong:1", 9));
  EXPECT_EQ(book.Find(kNode), "wrong:1");
}

TEST(AddressBookTest, WithoutTheCatalogEachDirectoryIsTried) {
  AddressBook book;
  book.Learn(Word(1, "new:1", 2));
  book.Learn(Word(70, "lost:1"));
  book.Failed(kNode, "lost:1", 0);
  EXPECT_EQ(book.Find(kNode), "new:1");
}

// C-203
TEST(AddressBookTest, ARetiredDirectoryIsDroppedPermanently) {
  AddressBook book;
  book.LearnRegistered(Word(7, "old:1"));
  book.Retire(Word(7, "").key);
  EXPECT_EQ(book.Find(kNode), std::nullopt);
  book.Learn(Word(1, "new:1", 2));
  book.Learn(Word(8, "returned:1"));
  EXPECT_THAT(book.ListOthers(), ElementsAre(Word(1, "new:1", 2)));
}

TEST(AddressBookTest, AnAnswerOfTheSuccessorTurnsOnlyTheLostDirectory) {
  AddressBook book;
  book.Learn(Word(1, "a:1"));
  book.Learn(Word(2, "shared:1"));
  book.Learn(Word(1, "b:1", 2));
  book.Learn(Word(2, "shared:1", 2));
  book.Misled(Word(0, "").key, "shared:1", 0);
  EXPECT_EQ(book.Choose(Word(0, "").key), "a:1");
  EXPECT_EQ(book.Choose(Word(0, "", 2).key), "shared:1");
}

TEST(AddressBookTest, AnUnknownOrFailingAddressIsAMiss) {
  AddressBook book;
  const ReplicaKey key = Word(0, "").key;
  EXPECT_EQ(book.Choose(key), std::nullopt);
  EXPECT_TRUE(book.TakeMiss());
  book.Learn(Word(1, "a:1"));
  EXPECT_EQ(book.Choose(key), "a:1");
  EXPECT_FALSE(book.TakeMiss());
  book.Failed(kNode, "a:1", 0);
  EXPECT_TRUE(book.TakeMiss());
  book.Retire(key);
  EXPECT_EQ(book.Choose(key), std::nullopt);
  EXPECT_FALSE(book.TakeMiss()) << "nobody knows where a retired directory is";
}

TEST(AddressBookTest, OtherSourcesDoNotChangeThisNodesAddress) {
  AddressBook book;
  book.SetSelf(Word(3, "self:1"));
  book.Learn(Word(9, "forged:1"));
  EXPECT_EQ(book.Find(kNode), "self:1");
  EXPECT_THAT(book.List(), ElementsAre(Word(3, "self:1")));
}

TEST(AddressBookTest, TheNumberOfNodesIsLimited) {
  AddressBook book;
  for (size_t i = 1; i <= AddressBook::kNodesMax + 10; ++i) {
    KnownAddress word = Word(1, "h:1");
    word.key.id = NodeId(static_cast<int32_t>(i));
    book.Learn(word);
  }
  EXPECT_EQ(book.List().size(), AddressBook::kNodesMax);
  for (uint64_t i = 0; i < 100; ++i) book.Learn(Word(2 + i, absl::StrCat("h:", i)));
  EXPECT_EQ(book.Find(kNode), "h:99");
}

TEST(AddressBookTest, ForgedAddressesDoNotDisplaceTheRegisteredOne) {
  for (const bool registered_first : {true, false}) {
    AddressBook book;
    if (registered_first) book.LearnRegistered(Word(1, "right:1"));
    for (uint64_t i = 0; i < 10; ++i) book.Learn(Word(1'000 + i, absl::StrCat("forged:", i)));
    if (!registered_first) book.LearnRegistered(Word(1, "right:1"));
    EXPECT_EQ(book.ListOthers().size(), AddressBook::kAddressesMax);
    for (size_t i = 1; i < AddressBook::kAddressesMax; ++i) {
      book.Failed(kNode, *book.Find(kNode), 0);
    }
    EXPECT_EQ(book.Find(kNode), "right:1");
  }
}

TEST(AddressBookTest, InventedNodesDoNotKeepOutARegisteredOne) {
  AddressBook book;
  KnownAddress word = Word(1, "h:1");
  for (size_t i = 1; i <= AddressBook::kNodesMax; ++i) {
    word.key.id = NodeId(static_cast<int32_t>(100 + i));
    book.Learn(word);
  }
  book.LearnRegistered(word);
  book.LearnRegistered(Word(1, "right:1"));
  EXPECT_EQ(book.Find(kNode), "right:1");
  EXPECT_EQ(book.Find(word.key.id), "h:1");
  EXPECT_EQ(book.List().size(), AddressBook::kNodesMax) << "other nodes refuse a longer list";
}

}  // namespace
}  // namespace quorum::transport
