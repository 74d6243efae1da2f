#include "base/access/table.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/access/bearer.h"
#include "base/access/bucket.h"
#include "base/access/current_table.h"
#include "base/access/static_token.h"
#include "base/prng.h"

namespace quorum::access {
namespace {

using std::chrono::milliseconds;

Table TableOfGrants(std::set<AclEntry> grants) {
  return Table(Entries{std::move(grants), {}, {}, {}});
}

TEST(TableTest, AnEmptyTableAllowsOnlyNodes) {
  const Table table;
  EXPECT_FALSE(table.HasAnyGrant(kAnonymous));
  EXPECT_FALSE(table.MayDescribe("cn:node", "a"));
  EXPECT_TRUE(table.HasAnyGrant(kNode));
  EXPECT_TRUE(table.HasAnywhere(kNode, Role::kAdmin));
  EXPECT_TRUE(table.Allows(kNode, Role::kRead, "__metadata"));
}

TEST(TableTest, OnlyAnAdministratorReadsTheCatalog) {
  const Table table = TableOfGrants({{"cn:all", Role::kManage, "*"},
                                     {"cn:all", Role::kRead, "_*"},
                                     {"cn:operator", Role::kOperate},
                                     {"cn:admin", Role::kAdmin}});
  EXPECT_TRUE(table.Allows("cn:all", Role::kRead, "_a"));
  EXPECT_FALSE(table.Allows("cn:all", Role::kRead, "__metadata"));
  EXPECT_FALSE(table.MayDescribe("cn:all", "__metadata"));
  EXPECT_TRUE(table.MayDescribe("cn:operator", "__metadata"));
  EXPECT_FALSE(table.Allows("cn:operator", Role::kRead, "a"));
  EXPECT_TRUE(table.Allows("cn:admin", Role::kRead, "__metadata"));
}

TEST(TableTest, AStarInANameIsNoPattern) {
  const Table table = TableOfGrants({{"cn:a", Role::kRead, "orders"}, {"cn:ab*", Role::kAdmin}});
  EXPECT_FALSE(table.HasAnyGrant("cn:*"));
  EXPECT_FALSE(table.HasAnyGrant("cn:a*"));
  EXPECT_FALSE(table.Allows("cn:a", Role::kRead, "*"));
  EXPECT_FALSE(table.Allows("cn:a", Role::kRead, "orders*"));
}

TEST(TableTest, AnEntryForAPrefixGivesItsRoleOnlyOnItsKeys) {
  const Table table = TableOfGrants({{"cn:a", Role::kRead, "t/acme/*"},
                                     {"cn:a", Role::kWrite, "t/acme/own/*"},
                                     {"cn:a", Role::kFence, "whole"},
                                     {"anyone", Role::kRead, "t/public/*"}});
  for (const char* key : {"acme/", "acme/k", "acme/own/k", "public/k"}) {
    EXPECT_TRUE(table.AllowsKey("cn:a", Role::kRead, "t", key)) << key;
    EXPECT_FALSE(table.AllowsKey("cn:a", Role::kRead, "t2", key)) << key;
  }
  for (const char* key : {"", "*", "acme", "acme*", "acme2/k", "/acme/k", "t/acme/k"}) {
    EXPECT_FALSE(table.AllowsKey("cn:a", Role::kRead, "t", key)) << key;
  }
  EXPECT_TRUE(table.AllowsKey("cn:a", Role::kWrite, "t", "acme/own/k"));
  EXPECT_FALSE(table.AllowsKey("cn:a", Role::kWrite, "t", "acme/k"));
  EXPECT_FALSE(table.AllowsKey("cn:b", Role::kRead, "t", "acme/k"));
  EXPECT_TRUE(table.AllowsKey("cn:a", Role::kWrite, "whole", ""));
  EXPECT_TRUE(table.MayDescribe("cn:b", "t"));
  for (const char* topic : {"t", "t/acme/k", "t/acme/*"}) {
    EXPECT_FALSE(table.Allows("cn:a", Role::kRead, topic)) << topic;
  }
  EXPECT_FALSE(table.MayDescribe("cn:a", "t/acme/k"));
}

std::string DrawWord(Prng* prng, const char* letters) {
  std::string word;
  for (uint64_t size = 1 + prng->Below(3); size > 0; --size) word += letters[prng->Below(2)];
  return word;
}

std::string DrawPattern(Prng* prng, const char* letters) {
  std::string word = DrawWord(prng, letters);
  if (prng->Below(2) == 0) word.back() = '*';
  return word;
}

void CompareWithSearch(const Table& table, const std::string& principal, const std::string& topic) {
  std::vector<AclEntry> own;
  for (const AclEntry& grant : table.entries().grants) {
    if (MatchesPrincipal(grant.principal, principal)) own.push_back(grant);
  }
  EXPECT_EQ(table.GrantsOf(principal), own);
  EXPECT_EQ(table.HasAnyGrant(principal), !own.empty());
  bool shows = false;
  for (const Role role : kRoles) {
    bool anywhere = false;
    bool here = false;
    for (const AclEntry& grant : own) {
      if (!Includes(grant.role, role)) continue;
      anywhere = true;
      here = here || !IsTopicRole(grant.role) || MatchesTopic(grant.topic, topic);
    }
    shows = shows || here;
    EXPECT_EQ(table.HasAnywhere(principal, role), anywhere);
    EXPECT_EQ(table.Allows(principal, role, topic), here) << principal << " " << topic;
  }
  EXPECT_EQ(table.MayDescribe(principal, topic), shows);
}

TEST(TableTest, AnswersAsASearchOfAllGrantsWould) {
  Prng prng(1);
  for (int round = 0; round < 300; ++round) {
    std::set<AclEntry> grants;
    for (uint64_t count = prng.Below(12); count > 0; --count) {
      const Role role = kRoles[prng.Below(prng.Below(3) == 0 ? kRoles.size() : 4)];
      grants.insert({prng.Below(12) == 0 ? kAnyone : "cn:" + DrawPattern(&prng, "ab"), role,
                     IsTopicRole(role) ? DrawPattern(&prng, "a_") : ""});
    }
    const Table table = TableOfGrants(std::move(grants));
    CompareWithSearch(table, kAnonymous, DrawWord(&prng, "a_"));
    for (int i = 0; i < 10; ++i) {
      CompareWithSearch(table, "cn:" + DrawWord(&prng, "ab"), DrawWord(&prng, "a_"));
    }
  }
}

TEST(PatternMapTest, ALookupSeesOnlyThePatternsThatMatch) {
  std::vector<std::string> patterns = {"*", "t1*", "t123"};
  for (int i = 0; i < 10'000; ++i) patterns.push_back(absl::StrCat("t", i, "-*"));
  PatternMap<std::string> map;
  for (const std::string& pattern : patterns) map[pattern] = pattern;
  std::vector<std::string> seen;
  map.FindIf("t123-a", [&](const std::string& pattern) {
    seen.push_back(pattern);
    return false;
  });
  EXPECT_EQ(seen, (std::vector<std::string>{"t123-*", "t1*", "*"}));
}

TEST(TableTest, TheLongestQuotaCountsAndAnyoneLast) {
  Entries entries;
  for (const char* pattern : {"anyone", "cn:*", "cn:ab*", "cn:ab", "cn:abc*"}) {
    entries.quotas[pattern] = Quota{pattern};
  }
  const Table table(entries);
  EXPECT_EQ(table.QuotaOf("cn:ab")->principal, "cn:ab");
  EXPECT_EQ(table.QuotaOf("cn:abd")->principal, "cn:ab*");
  EXPECT_EQ(table.QuotaOf("cn:abc")->principal, "cn:abc*");
  EXPECT_EQ(table.QuotaOf("cn:a")->principal, "cn:*");
  EXPECT_EQ(table.QuotaOf(kAnonymous)->principal, "anyone");
  EXPECT_EQ(table.QuotaOf(kNode), nullptr);
  EXPECT_EQ(Table().QuotaOf("cn:a"), nullptr);
}

TEST(BearerTest, AStaticTokenHoldsWhileItExistsAndUntilItsExpiry) {
  const std::string secret = MakeStaticToken({'a'});
  Entries entries;
  entries.tokens["ci"] = Token{"ci", DigestOf(secret), 5'000};
  const Table table(entries);
  const Table empty;
  const auto code = [](const std::string& header, const Table* by, int64_t now_ms) {
    return IdentifyBearer(header, by, nullptr, now_ms).status().code();
  };
  const Identity holder = IdentifyBearer("bearer  " + secret, &table, nullptr, 4'999).value();
  EXPECT_EQ(holder.principal, "token:ci");
  EXPECT_EQ(holder.expires_ms, 5'000);
  constexpr auto kRefused = absl::StatusCode::kUnauthenticated;
  EXPECT_EQ(code("Bearer " + secret, &table, 5'000), kRefused);
  EXPECT_EQ(code("Bearer " + secret, &empty, 0), kRefused);
  EXPECT_EQ(code("Bearer " + secret, nullptr, 0), absl::StatusCode::kUnavailable);
  for (const std::string& header :
       {secret, "Basic " + secret, "Bearer " + secret + "A", std::string("Bearer "), std::string(),
        "Bearer " + MakeStaticToken({'b'}), std::string("Bearer a.b.c")}) {
    EXPECT_EQ(code(header, &table, 0), kRefused) << header;
  }
  EXPECT_EQ(table.IdentifyForwarded("token:ci", 0).value().expires_ms, 5'000);
  EXPECT_FALSE(table.IdentifyForwarded("token:ci", 5'000).ok());
  EXPECT_FALSE(empty.IdentifyForwarded("token:ci", 0).ok());
  EXPECT_EQ(empty.IdentifyForwarded("jwt:ci", 0).value().principal, "jwt:ci");
}

TEST(CurrentTableTest, EachGivesItsOwnNewestTableAndKeepsNoOldOne) {
  CurrentTable first;
  CurrentTable second;
  const auto one = std::make_shared<const Table>();
  const auto two = std::make_shared<const Table>();
  EXPECT_EQ(first.Get(), nullptr);
  first.Set(one);
  EXPECT_EQ(first.Get(), one);
  EXPECT_EQ(second.Get(), nullptr);
  second.Set(two);
  EXPECT_EQ(first.Get(), one);
  EXPECT_EQ(second.Get(), two);
  EXPECT_EQ(first.Get(), one);
  first.Set(nullptr);
  EXPECT_EQ(one.use_count(), 1);
  EXPECT_EQ(first.Get(), nullptr);
}

constexpr MonoTime kBucketStart{std::chrono::hours(1)};

TEST(BucketTest, HoldsOneSecondAndLetsInACallOfAnySize) {
  TokenBucket bucket;
  bucket.Charge(1'000, 1'000, kBucketStart);
  EXPECT_EQ(bucket.Wait(1'000, kBucketStart), Duration::zero());
  bucket.Charge(2'500, 1'000, kBucketStart);
  EXPECT_EQ(bucket.Wait(1'000, kBucketStart), milliseconds(2'500));
  EXPECT_EQ(bucket.Wait(1'000, kBucketStart - milliseconds(1)), milliseconds(2'500));
  EXPECT_EQ(bucket.Wait(1'000, kBucketStart + milliseconds(2'500)), Duration::zero());
  EXPECT_FALSE(bucket.IsFull(1'000, kBucketStart + milliseconds(3'499)));
  EXPECT_TRUE(bucket.IsFull(1'000, kBucketStart + milliseconds(3'500)));
  // A long pause saves up no more than that second.
  const MonoTime later = kBucketStart + std::chrono::hours(1);
  bucket.Charge(1'500, 1'000, later);
  EXPECT_EQ(bucket.Wait(1'000, later), milliseconds(500));
}

TEST(BucketTest, ARaisedQuotaHoldsAtOnce) {
  TokenBucket bucket;
  bucket.Charge(UINT64_MAX, 1, kBucketStart);
  EXPECT_EQ(bucket.Wait(1, kBucketStart), std::chrono::hours(24));
  EXPECT_EQ(bucket.Wait(UINT64_MAX, kBucketStart), Duration::zero());
}

TEST(BucketTest, ACallerAtTenTimesItsQuotaGetsItsQuota) {
  constexpr uint64_t kRate = 102'400;
  TokenBucket bucket;
  uint64_t taken = 0;
  for (int ms = 0; ms < 20'000; ++ms) {
    const MonoTime now = kBucketStart + milliseconds(ms);
    if (bucket.Wait(kRate, now) > Duration::zero()) continue;
    bucket.Charge(CostOfCall(10), kRate, now);
    taken += CostOfCall(10);
  }
  EXPECT_NEAR(static_cast<double>(taken), 21.0 * kRate, 2'048);
}

}  // namespace
}  // namespace quorum::access
