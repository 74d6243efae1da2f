// Names, patterns, and the checks of entries and changes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "base/access/entries.h"
#include "base/access/principal.h"
#include "base/access/role.h"
#include "base/access/static_token.h"

namespace quorum::access {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string NameCertificate(const std::vector<std::string>& uris, const std::string& common_name,
                            const std::vector<std::string>& dns_names) {
  const auto principal = PrincipalOfCertificate(uris, {common_name}, dns_names);
  EXPECT_TRUE(principal.ok() || absl::IsUnauthenticated(principal.status()));
  return principal.value_or("refused");
}

TEST(PrincipalTest, ACertificateIsItsUriElseItsCommonNameElseItsFirstDnsName) {
  EXPECT_EQ(NameCertificate({"spiffe://a/b"}, "app", {"a", "b"}), "uri:spiffe://a/b");
  EXPECT_EQ(NameCertificate({}, "My App", {"a", "b"}), "cn:My App");
  EXPECT_EQ(NameCertificate({}, "", {"a", "b"}), "dns:a");
  EXPECT_EQ(NameCertificate({}, "node", {}), "cn:node");
  EXPECT_EQ(NameCertificate({}, std::string(255, 'a'), {}).size(), 258u);
}

TEST(PrincipalTest, AnUnfitNameIsRefusedAndNeverFallsBackToTheNext) {
  EXPECT_EQ(NameCertificate({}, "", {}), "refused");
  EXPECT_EQ(NameCertificate({"urn:a", "urn:b"}, "app", {}), "refused");
  EXPECT_EQ(NameCertificate({""}, "app", {}), "refused");
  for (const std::string& name : {std::string("admin\0.evil", 11), std::string("a\nb"),
                                  std::string("gr\xc3\xbcn"), std::string(256, 'a')}) {
    EXPECT_EQ(NameCertificate({name}, "app", {"a"}), "refused");
    EXPECT_EQ(NameCertificate({}, name, {"a"}), "refused");
    EXPECT_EQ(NameCertificate({}, "", {name, "a"}), "refused");
  }
}

TEST(PrincipalTest, SeveralCommonNamesAreRefusedWhereTheyDecide) {
  const std::vector<std::string> dns = {"a"};
  const std::vector<std::string> names = {"Users", "billing"};
  EXPECT_THAT(std::string(PrincipalOfCertificate({}, names, dns).status().message()),
              HasSubstr("several common names ('Users', 'billing')"));
  EXPECT_FALSE(PrincipalOfCertificate({}, {"", "billing"}, dns).ok());
  EXPECT_EQ(PrincipalOfCertificate({"urn:a"}, names, dns).value_or(""), "uri:urn:a");
  EXPECT_EQ(PrincipalOfCertificate({}, {}, dns).value_or(""), "dns:a");
}

TEST(PrincipalTest, AGrantCanNameEachCallerAlone) {
  EXPECT_EQ(NameCertificate({}, "*.shop", {}), "cn:\\x2a.shop");
  for (const char* name : {"*", "a*", "a*b", "*.shop"}) {
    const std::string principal = MakePrincipal(kJwtKind, name).value_or("");
    EXPECT_EQ(FindPrincipalPatternFault(principal), "") << name;
    EXPECT_TRUE(MatchesPrincipal("jwt:*", principal)) << name;
    EXPECT_FALSE(MatchesPrincipal(principal, "jwt:ab")) << name;
  }
  EXPECT_EQ(NameCertificate({}, "\\x2a.shop", {}), "refused");
}

TEST(PrincipalTest, OnlyCallersArePrincipals) {
  for (const char* good : {"node", "anonymous", "cn:a", "jwt:a:b", "dns:*.a"}) {
    EXPECT_TRUE(IsPrincipal(good)) << good;
  }
  for (const char* bad : {"", "anyone", "cn:", "a", "cn:a\n"})
    EXPECT_FALSE(IsPrincipal(bad)) << bad;
}

TEST(RoleTest, EachRoleIncludesExactlyTheseOthers) {
  std::string table;
  for (const Role held : kRoles) {
    EXPECT_EQ(RoleNamed(NameOf(held)), held);
    for (const Role needed : kRoles) table += Includes(held, needed) ? NameOf(needed)[0] : '-';
    table += ' ';
  }
  EXPECT_EQ(table, "r------ -w----- -wf---- rwfm--- ----o-- ----oo- rwfmooa ");
}

TEST(StaticTokenTest, HasOneSpelling) {
  std::array<char, 32> random;
  random.fill('\xfb');
  const std::string token = MakeStaticToken(random);
  EXPECT_EQ(token, "qrm_-_v7-_v7-_v7-_v7-_v7-_v7-_v7-_v7-_v7-_v7-_s");
  EXPECT_TRUE(IsStaticToken(token));
  const std::string most = token.substr(0, token.size() - 1);
  for (const std::string& bad :
       {most, token + "=", token + "A", most + "t", most + " ", "Q" + token.substr(1)}) {
    EXPECT_FALSE(IsStaticToken(bad)) << bad;
  }
}

TEST(EntriesTest, GoodGrantsPass) {
  for (const char* principal : {"anyone", "anonymous", "cn:*", "cn:a b", "uri:spiffe://a/*",
                                "dns:a", "jwt:system:serviceaccount:shop:*", "token:ci"}) {
    EXPECT_EQ(FindFault(AclEntry{principal, Role::kAdmin}), "");
  }
  for (const char* topic : {"*", "a", "a*", "_*", ".*", "..*", "a/b/*", "a//registry/b c/*"}) {
    EXPECT_EQ(FindFault(AclEntry{"cn:a", Role::kRead, topic}), "");
  }
}

TEST(EntriesTest, EachFaultOfAGrantIsNamed) {
  const std::pair<AclEntry, const char*> cases[] = {
      {{"alice", Role::kAdmin}, "no known kind"},
      {{"*", Role::kAdmin}, "no known kind"},
      {{"cn*", Role::kAdmin}, "no known kind"},
      {{"", Role::kAdmin}, "no known kind"},
      {{"node", Role::kAdmin}, "peer port"},
      {{"cn:", Role::kAdmin}, "1 to 255"},
      {{"cn:a\n", Role::kAdmin}, "1 to 255"},
      {{"cn:" + std::string(256, 'a'), Role::kAdmin}, "1 to 255"},
      {{"cn:*a", Role::kAdmin}, "only at its end"},
      {{"cn:a**", Role::kAdmin}, "only at its end"},
      {{"cn:a", static_cast<Role>(0)}, "one of the roles"},
      {{"cn:a", static_cast<Role>(8)}, "one of the roles"},
      {{"cn:a", Role::kObserve, "a"}, "takes no topic"},
      {{"cn:a", Role::kManage}, "needs a topic"},
      {{"cn:a", Role::kRead, "a*b"}, "only at the end"},
      {{"cn:a", Role::kRead, "a:b"}, "letters, digits"},
      {{"cn:a", Role::kRead, "a:b/c/*"}, "letters, digits"},
      {{"cn:a", Role::kRead, "a/b"}, "must end in"},
      {{"cn:a", Role::kRead, "a/b*"}, "must end in"},
      {{"cn:a", Role::kRead, "a/*"}, "name only the topic"},
      {{"cn:a", Role::kRead, "a//*"}, "1 to 255"},
      {{"cn:a", Role::kRead, "a/b\n/*"}, "1 to 255"},
      {{"cn:a", Role::kRead, "a/" + std::string(256, 'b') + "/*"}, "1 to 255"},
      {{"cn:a", Role::kRead, "a/*/b/*"}, "without '*'"},
      {{"cn:a", Role::kRead, "a*/b/*"}, "one topic"},
      {{"cn:a", Role::kRead, "/b/*"}, "TOPIC/PREFIX/*"},
      {{"cn:a", Role::kRead, "__metadata/token/*"}, "belong to the system"},
      {{"cn:a", Role::kFence, "a/b/*"}, "only read or write"},
      {{"cn:a", Role::kManage, "a/b/*"}, "only read or write"},
      {{"cn:a", Role::kRead, "__metadata"}, "belong to the system"},
      {{"cn:a", Role::kRead, "__*"}, "belong to the system"},
  };
  for (const auto& [grant, words] : cases) EXPECT_THAT(FindFault(grant), HasSubstr(words));
}

TEST(EntriesTest, TokensAndQuotasAreChecked) {
  EXPECT_EQ(FindFault(Token{"ci/deploy-2", {}, 0}), "");
  for (const char* name : {"", "a b", "a*", "a\n"}) EXPECT_NE(FindFault(Token{name, {}}), "");
  EXPECT_NE(FindFault(Token{"a", {}, -1}), "");
  EXPECT_NE(FindFault(Token{"a", {}, kExpiryMsMax + 1}), "");
  EXPECT_EQ(FindFault(Quota{"anyone"}), "");
  EXPECT_NE(FindFault(Quota{"node", 1}), "");
  for (const Quota& zero :
       {Quota{"cn:a", 0, 1, 1}, Quota{"cn:a", 1, 0, 1}, Quota{"cn:a", 1, 1, 0}}) {
    EXPECT_THAT(FindFault(zero), HasSubstr("quota of 0"));
  }
  EXPECT_NE(FindFault(TopicQuota{"a*", 0}), "");
  EXPECT_NE(FindFault(TopicQuota{"", 1}), "");
  EXPECT_NE(FindFault(TopicQuota{"a/b/*", 1}), "");
}

TEST(EntriesTest, ASecretInThePlaceOfANameIsRefusedAndNotShown) {
  const std::string secret = MakeStaticToken({});
  for (const std::string& fault : {FindTokenNameFault(secret), FindPrincipalPatternFault(secret),
                                   FindPrincipalPatternFault("token:" + secret)}) {
    EXPECT_NE(fault, "");
    EXPECT_THAT(fault, Not(HasSubstr("AAAA")));
  }
}

TEST(ChangeTest, EntriesMayRepeatButNotContradict) {
  Change change;
  change.put_grants = {{"cn:a", Role::kAdmin}, {"cn:a", Role::kAdmin}};
  change.put_quotas = {{"cn:a", 1}, {"cn:a", 1}};
  change.delete_tokens = {"a", "a"};
  EXPECT_FALSE(FindFault(change).has_value());
  change.delete_topic_quotas = {"a", "a*b"};
  EXPECT_EQ(FindFault(change).value().field, "delete_topic_quotas[1]");
  change.put_quotas.push_back({"cn:a", 2});
  EXPECT_EQ(FindFault(change).value().field, "put_quotas[2]");
  change.put_tokens = {{"a", {}}};
  EXPECT_EQ(FindFault(change).value().field, "delete_tokens[0]");
  change.delete_grants = {{"cn:b", Role::kAdmin}, {"cn:a", Role::kAdmin}};
  EXPECT_EQ(FindFault(change).value().field, "delete_grants[1]");
}

TEST(ChangeTest, AllListsShareOneLimit) {
  Change change;
  change.delete_tokens.assign(kChangeEntriesMax, "a");
  EXPECT_FALSE(FindFault(change).has_value());
  change.put_topic_quotas = {{"a", 1}};
  EXPECT_THAT(FindFault(change).value().why, HasSubstr("1001 entries"));
}

}  // namespace
}  // namespace quorum::access
