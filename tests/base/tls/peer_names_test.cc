#include "base/tls/peer_names.h"

#include <gtest/gtest.h>

#include <string>

#include "base/ids.h"
#include "base/tls/names.h"

namespace quorum::tls {
namespace {

Names WithUri(const std::string& uri) { return {{}, {uri}, {}, {}}; }

TEST(PeerNamesTest, ANameWithAnIdFitsOnlyThatNode) {
  const auto right = PeerNames::DefaultOf("demo").Match(WithUri("urn:quorum:demo:node:12"));
  ASSERT_TRUE(right.has_value());
  EXPECT_TRUE(right->Fits(NodeId(12)));
  for (const int other : {0, 1, 2, 121}) EXPECT_FALSE(right->Fits(NodeId(other))) << other;
}

TEST(PeerNamesTest, TheSharedNameFitsEveryNodeAndOneWithoutAnId) {
  const auto right = PeerNames::DefaultOf("demo").Match(WithUri("urn:quorum:demo:nodes"));
  ASSERT_TRUE(right.has_value());
  EXPECT_TRUE(right->Fits(NodeId(0)) && right->Fits(NodeId(7)));
}

TEST(PeerNamesTest, AnIdHasOneSpelling) {
  for (const char* id : {"", "0", "01", "+1", "-1", " 1", "1 ", "1x", "*", "{id}", "2147483648"}) {
    EXPECT_FALSE(
        PeerNames::DefaultOf("demo").Match(WithUri(std::string("urn:quorum:demo:node:") + id)))
        << id;
  }
}

TEST(PeerNamesTest, NamesAreComparedAsBytes) {
  const PeerNames names = *PeerNames::Parse("*.svc,n{id}.example");
  EXPECT_TRUE(names.Match({{}, {}, {"*.svc"}, {}}));
  EXPECT_TRUE(names.Match({{}, {}, {"other", "n3.example"}, {}})->Fits(NodeId(3)));
  EXPECT_FALSE(names.Match({{}, {}, {"a.svc", "N3.example", "n3.example.org"}, {}}));
  EXPECT_FALSE(names.Match(WithUri(std::string("n3.example\0.org", 15))));
  EXPECT_FALSE(names.Match({{"n3.example"}, {}, {}, {"*.svc"}}));
}

TEST(PeerNamesTest, AClusterIdCannotPoseAsPartOfAnotherName) {
  EXPECT_EQ(NodeUri("a:b,{id}% \xC3\xA4-._~", NodeId(2)),
            "urn:quorum:a%3Ab%2C%7Bid%7D%25%20%C3%A4-._~:node:2");
  EXPECT_FALSE(PeerNames::DefaultOf("a").Match(WithUri(SharedNodeUri("a:node:1"))));
}

TEST(PeerNamesTest, MalformedListsAreRefused) {
  for (const char* list : {"", "a,", "a, b", "{id}{id}", "{ID}", "a\n", "\xC3\xA4"}) {
    EXPECT_FALSE(PeerNames::Parse(list).ok()) << list;
  }
}

}  // namespace
}  // namespace quorum::tls
