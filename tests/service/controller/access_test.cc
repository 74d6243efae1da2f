// Grants, tokens and quotas in the catalog, with whole nodes: their changes, the first
// administrators, and the table that each node shows.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/access/entries.h"
#include "base/access/principal.h"
#include "base/access/table.h"
#include "service/controller/catalog/catalog_records.h"
#include "tests/service/controller/moving_cluster.h"

namespace quorum::controller {
namespace {

using access::Role;

const access::AclEntry kFirstAdmin{"cn:first", Role::kAdmin};
const access::AclEntry kSlashedGrant{"uri:spiffe://a/b*", Role::kRead, "orders-*"};
const access::Token kFirstToken{"admin", DigestOf("first")};

access::Change Putting(const access::AclEntry& grant) {
  access::Change change;
  change.put_grants = {grant};
  return change;
}

access::Change Revoking(const access::AclEntry& grant) {
  access::Change change;
  change.delete_grants = {grant};
  return change;
}

access::Change OneOfEachKind() {
  access::Change change = Putting(kSlashedGrant);
  change.put_tokens = {{"ci/a", DigestOf("secret"), 1'900'000'000'000}};
  change.put_quotas = {{"uri:spiffe://a/*", UINT64_MAX, std::nullopt, 7}};
  change.put_topic_quotas = {{"team-*", 5}};
  return change;
}

class AccessTest : public MovingCluster {
 protected:
  // Three founders and an observer. The nodes of `formatted_with_admins_` have kFirstAdmin.
  void StartNodes() {
    Start(3, 1, [this](ControllerConfig* config) {
      config->fold_dead_min = 20;
      config->image_piece_bytes = 200;
      if (formatted_with_admins_.count(config->self.id.value()) == 0) return;
      config->first_admins = Putting(kFirstAdmin);
      config->first_admins.put_tokens = {kFirstToken};
    });
  }

  ControllerResult Change(const access::Change& change, const std::string& by = access::kNode,
                          bool validate_only = false) {
    return cluster().Ask(AccessAlteration{change, by, validate_only});
  }
  void Commit(const access::Change& change) {
    const ControllerResult result = Change(change);
    ASSERT_EQ(result.error, ControllerError::kNone) << result.message;
  }

  std::shared_ptr<const access::Table> TableOf(int id) {
    return node(id).controller().view().Access().Get();
  }
  bool Shows(int id, const access::AclEntry& grant) {
    return TableOf(id) != nullptr && TableOf(id)->entries().grants.count(grant) > 0;
  }
  // Waits until each node shows the entries of the controller.
  [[nodiscard]] bool AllAgree() {
    const access::Entries wanted = catalog().access();
    const auto agrees = [&](MiniNode* up) {
      const auto table = TableOf(up->key().id.value());
      if (table == nullptr) return false;
      const access::Entries& shown = table->entries();
      return shown.grants == wanted.grants && shown.tokens == wanted.tokens &&
             shown.quotas == wanted.quotas && shown.topic_quotas == wanted.topic_quotas;
    };
    const std::vector<MiniNode*> up = cluster().Up();
    return cluster().RunUntil([&] { return std::all_of(up.begin(), up.end(), agrees); });
  }

  int ControllerId() {
    (void)catalog();
    return cluster().Controller()->key().id.value();
  }
  void RestartAll() {
    for (int id = 1; id <= 4; ++id) node(id).Stop();
    for (int id = 1; id <= 4; ++id) node(id).Start();
  }
  // Restarts controllers until `wanted` holds for the id of the present one.
  void ChangeControllerUntil(const std::function<bool(int)>& wanted) {
    for (int turn = 0; !wanted(ControllerId()); ++turn) {
      ASSERT_LT(turn, 30);
      MiniNode& old = node(ControllerId());
      old.Stop();
      (void)catalog();
      old.Start();
      ASSERT_TRUE(cluster().RunUntil([&] { return old.controller().view().CaughtUp(); }));
    }
    cluster().RunFor(std::chrono::seconds(1));
  }
  // Writes dead records, and waits until the log begins above them.
  void Fold() {
    Offset last;
    for (int i = 0; i < 40; ++i) last = cluster().AllocateProducerIds(1).catalog_offset;
    MiniNode& leader = node(ControllerId());
    ASSERT_TRUE(cluster().RunUntil(
        [&] { return leader.FindStart(kMetadataPartition)->point().offset > last; },
        std::chrono::seconds(90)));
  }

  std::set<int> formatted_with_admins_;
};

TEST(AccessRecordsTest, HaveTheKeysOfTheSchemaAndTombstonesRemoveThem) {
  const access::Change change = OneOfEachKind();
  const std::map<std::string, AccessRecord> records = {
      {"grant/read/orders-*/uri:spiffe://a/b*", {kSlashedGrant}},
      {"grant/read/t%2Fa%252F%2Fb%2F*/uri:a/b",
       {access::AclEntry{"uri:a/b", Role::kRead, "t/a%2F/b/*"}}},
      {"grant/admin//cn:first", {kFirstAdmin}},
      {"token/ci/a", {change.put_tokens[0]}},
      {"quota/uri:spiffe://a/*", {change.put_quotas[0]}},
      {"topic-quota/team-*", {change.put_topic_quotas[0]}}};
  Catalog catalog;
  for (const auto& [key, record] : records) {
    const RecordFields put = EncodeCatalogRecord(record);
    const RecordFields tombstone = EncodeCatalogRecord(AccessRecord{record.entry, true});
    EXPECT_EQ(put.key, key);
    EXPECT_EQ(tombstone.key, key);
    EXPECT_FALSE(tombstone.value.has_value());
    const CatalogRecord read = DecodeCatalogRecord(put).value().value();
    EXPECT_TRUE(std::get<AccessRecord>(read).entry == record.entry) << key;
    catalog.Apply(Offset(1), read);
    EXPECT_EQ(catalog.CountLiveRecords(), 1u);
    catalog.Apply(Offset(2), DecodeCatalogRecord(tombstone).value().value());
    EXPECT_EQ(catalog.CountLiveRecords(), 0u) << key;
  }
  EXPECT_EQ(EncodeCatalogRecord(AccessFounded()).key, "access-founded");
}

TEST(AccessRecordsTest, AnEntryThatIsNotValidStopsTheReader) {
  const auto status = [](const AccessRecord& record) {
    return DecodeCatalogRecord(EncodeCatalogRecord(record)).status();
  };
  EXPECT_TRUE(absl::IsDataLoss(status({access::AclEntry{"*", Role::kAdmin}})));
  EXPECT_TRUE(absl::IsDataLoss(status({access::Quota{"anyone", 0}})));
  EXPECT_TRUE(absl::IsUnimplemented(status({access::AclEntry{"cn:a", static_cast<Role>(8)}})));
}

TEST_F(AccessTest, EntriesSurviveNewControllersFoldsAndRestarts) {
  StartNodes();
  Commit(OneOfEachKind());
  Commit(Putting(kFirstAdmin));
  ASSERT_TRUE(AllAgree());
  node(4).Stop();
  const int first = ControllerId();
  ChangeControllerUntil([&](int id) { return id != first; });
  Commit(Revoking(kFirstAdmin));
  Fold();
  node(4).Start();
  ASSERT_TRUE(AllAgree());
  RestartAll();
  ASSERT_TRUE(AllAgree());
  const access::Entries entries = TableOf(4)->entries();
  EXPECT_EQ(entries.grants, std::set{kSlashedGrant});
  EXPECT_EQ(entries.tokens.at("ci/a"), OneOfEachKind().put_tokens[0]);
  EXPECT_EQ(entries.quotas.at("uri:spiffe://a/*"), OneOfEachKind().put_quotas[0]);
  EXPECT_EQ(entries.topic_quotas.at("team-*").partitions_max, 5u);
}

TEST_F(AccessTest, ARunningNodeLearnsARevocationThatAFoldHasRemoved) {
  StartNodes();
  Commit(Putting(kSlashedGrant));
  ASSERT_TRUE(AllAgree());
  node(4).isolated = true;
  Commit(Revoking(kSlashedGrant));
  Fold();
  EXPECT_TRUE(Shows(4, kSlashedGrant)) << "a node that is cut off keeps its last grants";
  node(4).isolated = false;
  EXPECT_TRUE(AllAgree());
}

TEST_F(AccessTest, ARestartingNodeNeverShowsARevokedGrant) {
  StartNodes();
  Commit(Putting(kSlashedGrant));
  ASSERT_TRUE(AllAgree());
  cluster().RunFor(std::chrono::seconds(3));
  node(4).Stop();
  Commit(Revoking(kSlashedGrant));
  node(4).Start();
  bool replayed = false;
  ASSERT_TRUE(cluster().RunUntil([&] {
    replayed = replayed || node(4).controller().catalog().access().size() > 0;
    return TableOf(4) != nullptr;
  }));
  EXPECT_TRUE(replayed);
  EXPECT_FALSE(Shows(4, kSlashedGrant));
}

TEST_F(AccessTest, OnlyAChangeOfTheAccessMakesANewTable) {
  StartNodes();
  Commit(OneOfEachKind());
  ASSERT_TRUE(AllAgree());
  const auto table = TableOf(ControllerId());
  (void)Create(1, 3);
  const Offset position = catalog().position();
  access::Change repeated = OneOfEachKind();
  repeated.delete_grants = {kFirstAdmin};
  repeated.delete_tokens = {"missing"};
  Commit(repeated);
  EXPECT_EQ(Change(Putting(kFirstAdmin), access::kNode, true).error, ControllerError::kNone);
  EXPECT_EQ(catalog().position(), position);
  EXPECT_EQ(TableOf(ControllerId()), table);
  Commit(Putting(kFirstAdmin));
  EXPECT_TRUE(Shows(ControllerId(), kFirstAdmin)) << "the answer comes after the table";
}

TEST_F(AccessTest, AConflictOfTokensRefusesTheWholeChange) {
  StartNodes();
  access::Change change;
  change.put_tokens = {kFirstToken};
  Commit(change);
  change = Putting(kFirstAdmin);
  const std::vector<access::Token> conflicts[] = {{{"admin", DigestOf("other")}},
                                                  {{"second", kFirstToken.digest}},
                                                  {{"a", DigestOf("new")}, {"b", DigestOf("new")}}};
  for (const std::vector<access::Token>& tokens : conflicts) {
    change.put_tokens = tokens;
    for (const bool validate_only : {true, false}) {
      const ControllerResult result = Change(change, access::kNode, validate_only);
      EXPECT_EQ(result.error, ControllerError::kInvalidRequest);
      EXPECT_EQ(result.field, absl::StrCat("put_tokens[", tokens.size() - 1, "]"));
    }
  }
  EXPECT_EQ(Change(Putting({"node", Role::kAdmin})).field, "put_grants[0]");
  EXPECT_EQ(catalog().access().size(), 1u);
  change.put_tokens = {{"admin", kFirstToken.digest, 5}};
  Commit(change);
  EXPECT_EQ(catalog().access().tokens.at("admin").expires_ms, 5);
}

TEST_F(AccessTest, TheControllerJudgesTheCallerAfterAllEarlierChanges) {
  StartNodes();
  Commit(Putting({"cn:f*", Role::kAdmin}));
  Commit(Putting({"cn:first", Role::kOperate}));
  std::vector<ControllerResult> results;
  for (const access::Change& change : {Revoking({"cn:f*", Role::kAdmin}), Putting(kFirstAdmin)}) {
    node(ControllerId())
        .controller()
        .ServeClient(AccessAlteration{change, "cn:first"},
                     [&](const ControllerResult& result) { results.push_back(result); });
  }
  ASSERT_TRUE(cluster().RunUntil([&] { return results.size() == 2; }));
  EXPECT_EQ(results[0].error, ControllerError::kNone);
  EXPECT_EQ(results[1].error, ControllerError::kAccessDenied);
  EXPECT_EQ(results[1].principal, "cn:first");
  EXPECT_EQ(catalog().access().grants.size(), 1u);
}

TEST_F(AccessTest, ADeletedOrExpiredTokenChangesNothing) {
  StartNodes();
  access::Change change = Putting({"token:*", Role::kAdmin});
  change.put_tokens = {{"a", DigestOf("a"), cluster().clock().WallTimeMs() + 1'000}};
  Commit(change);
  EXPECT_EQ(Change({}, "token:a").error, ControllerError::kNone);
  EXPECT_EQ(Change({}, "token:b").error, ControllerError::kUnauthenticated);
  cluster().RunFor(std::chrono::seconds(1));
  EXPECT_EQ(Change({}, "token:a").error, ControllerError::kUnauthenticated);
}

TEST_F(AccessTest, AClusterHoldsTenThousandGrantsAndAChangeTheLongestNames) {
  Start(1, 0);
  for (size_t first = 0; first < access::kEntriesMax; first += access::kChangeEntriesMax) {
    const std::string filler(first == 0 ? 244 : 1, 'a');
    access::Change change;
    for (size_t i = first; i < first + access::kChangeEntriesMax; ++i) {
      change.put_grants.push_back({absl::StrCat("cn:", filler, i), Role::kManage, filler + "*"});
    }
    Commit(change);
  }
  access::Change change = Putting(kFirstAdmin);
  const ControllerResult refused = Change(change);
  EXPECT_EQ(refused.field, "put_grants");
  EXPECT_THAT(refused.message, testing::HasSubstr("10001"));
  change.put_grants.push_back(kFirstAdmin);
  change.delete_grants = {*catalog().access().grants.begin()};
  Commit(change);
  EXPECT_EQ(catalog().access().grants.size(), access::kEntriesMax);
}

TEST_F(AccessTest, TheFirstAdministratorsComeWithTheBirthAndNeverReturn) {
  formatted_with_admins_ = {1, 2, 3};
  StartNodes();
  ASSERT_TRUE(AllAgree());
  EXPECT_TRUE(Shows(4, kFirstAdmin));
  EXPECT_EQ(catalog().access().tokens.at("admin"), kFirstToken);
  access::Change change = Revoking(kFirstAdmin);
  change.delete_tokens = {"admin"};
  ASSERT_EQ(Change(change, "cn:first").error, ControllerError::kNone);
  for (const bool folded : {false, true}) {
    if (folded) Fold();
    RestartAll();
    for (const int founder : {1, 2, 3}) {
      ChangeControllerUntil([&](int id) { return id == founder; });
      EXPECT_EQ(catalog().access().size(), 0u) << founder;
    }
  }
}

// Only a founder that does not lead at first was formatted with administrators.
class LateFounderTest : public AccessTest {
 protected:
  void SetUp() override {
    StartNodes();
    late_ = ControllerId() % 3 + 1;
    formatted_with_admins_ = {late_};
    node(late_).Stop();
    node(late_).Start();
  }

  int late_ = 0;
};

TEST_F(LateFounderTest, WritesItsAdministratorsWhenItLeads) {
  Commit(Putting(kSlashedGrant));
  EXPECT_FALSE(catalog().access_founded());
  ChangeControllerUntil([&](int id) { return id == late_; });
  EXPECT_EQ(catalog().access().grants, (std::set{kFirstAdmin, kSlashedGrant}));
}

TEST_F(LateFounderTest, DoesNotUndoARevocation) {
  Commit(Putting(kFirstAdmin));
  Commit(Revoking(kFirstAdmin));
  ChangeControllerUntil([&](int id) { return id == late_; });
  EXPECT_EQ(catalog().access().size(), 0u);
}

TEST_F(AccessTest, ConcurrentCreationsNeverPassAQuota) {
  StartNodes();
  Commit(OneOfEachKind());
  std::multiset<ControllerError> errors;
  for (int i = 0; i < 6; ++i) {
    node(ControllerId())
        .controller()
        .ServeClient(TopicCreation{absl::StrCat("team-", i), 2, 1},
                     [&](const ControllerResult& result) { errors.insert(result.error); });
  }
  ASSERT_TRUE(cluster().RunUntil([&] { return errors.size() == 6; }));
  EXPECT_EQ(errors.count(ControllerError::kNone), 2u);
  EXPECT_EQ(errors.count(ControllerError::kQuotaExceeded), 4u);
}

TEST_F(AccessTest, AnOldAndANewControllerNeverPassAQuotaTogether) {
  StartNodes();
  Commit(OneOfEachKind());
  MiniNode& old = node(ControllerId());
  old.isolated = true;
  std::optional<ControllerResult> result;
  old.controller().ServeClient(TopicCreation{"team-old", 3, 1},
                               [&](ControllerResult got) { result = got; });
  ASSERT_TRUE(cluster().RunUntil([&] { return !old.controller().leads(); }));
  EXPECT_EQ(cluster().Create("team-new", 3, 1).error, ControllerError::kNone);
  old.isolated = false;
  ASSERT_TRUE(cluster().RunUntil([&] { return result.has_value(); }));
  EXPECT_NE(result->error, ControllerError::kNone);
  EXPECT_EQ(cluster().Create("team-old", 3, 1).error, ControllerError::kQuotaExceeded);
  EXPECT_EQ(catalog().partitions().size(), 3u);
}

TEST_F(AccessTest, EveryMatchingQuotaCountsAndALoweredOneDeletesNothing) {
  StartNodes();
  for (const char* name : {"team", "team-a", "team.b"}) {
    ASSERT_EQ(cluster().Create(name, 4, 1).error, ControllerError::kNone);
  }
  access::Change change;
  change.put_topic_quotas = {{"*", 13}, {"team-*", 6}, {"team", 1}};
  Commit(change);
  EXPECT_EQ(catalog().partitions().size(), 12u);
  const ControllerResult refused = cluster().Create("team-b", 2, 1);
  EXPECT_EQ(refused.error, ControllerError::kQuotaExceeded);
  EXPECT_EQ(refused.quota.pattern, "*");
  EXPECT_EQ(refused.quota.limit, 13u);
  EXPECT_EQ(refused.quota.size, 14u);
  EXPECT_EQ(cluster().Create("team", 4, 1).error, ControllerError::kTopicAlreadyExists);
  ASSERT_EQ(cluster().Delete("team.b").error, ControllerError::kNone);
  EXPECT_EQ(cluster().Create("team-b", 3, 1).quota.pattern, "team-*");
  TopicCreation replacement{"team-a", 6, 1};
  replacement.replaces = catalog().FindTopic("team-a")->id;
  EXPECT_EQ(cluster().Ask(replacement).error, ControllerError::kNone);
}

}  // namespace
}  // namespace quorum::controller
