// The parts of the authorizer that depend on time, with a clock that the test moves.
// tests/integration/security/rights_test.py and gate_test.py try the whole on real nodes.

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/access/static_token.h"
#include "base/access/table.h"
#include "base/check.h"
#include "base/digest.h"
#include "base/plant.h"
#include "base/plant_testing.h"
#include "quorum/v1/admin.pb.h"
#include "quorum/v1/commit.pb.h"
#include "quorum/v1/key.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/dispatch/service.h"
#include "service/rpc/messages.h"
#include "service/rpc/peer_calls.h"
#include "service/transport/authorizer/audit_log.h"
#include "service/transport/authorizer/call_authorizer.h"
#include "service/transport/authorizer/guarded_call.h"
#include "service/transport/authorizer/quota_ledger.h"
#include "tests/base/access/signer.h"

namespace quorum::transport {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class MovedClock : public Clock {
 public:
  MonoTime Now() const override { return MonoTime(passed); }
  int64_t WallTimeMs() const override {
    return std::chrono::duration_cast<milliseconds>(passed).count();
  }

  Duration passed = seconds(1'000);
};

// A call over TLS to the client port, of which only the headers have come.
class ArrivedCall : public ServerCall {
 public:
  explicit ArrivedCall(const std::string& token) : bearer_("Bearer " + token) {}

  Duration remaining() const override { return Duration::max(); }
  std::optional<absl::string_view> Header(absl::string_view key) const override {
    return HeaderCount(key) == 0 ? std::nullopt : std::optional<absl::string_view>(bearer_);
  }
  size_t HeaderCount(absl::string_view key) const override { return key == "authorization"; }
  const CallOrigin& origin() const override { return origin_; }
  std::string RemoteAddress() const override { return "127.0.0.1:1"; }
  bool IsCancelled() const override { return false; }
  bool IsStopping() const override { return false; }
  void AddTrailer(const char*, const std::string&) override {}
  void Keep(std::shared_ptr<void>) override {}
  void Bind(Reactor*) override {}
  void Read(grpc::ByteBuffer*) override { ADD_FAILURE(); }
  void Write(grpc::ByteBuffer*) override {}
  void WriteAndRead(grpc::ByteBuffer*, grpc::ByteBuffer*) override {}
  void Finish(const grpc::Status& status) override { code = status.error_code(); }
  void Close(grpc::ByteBuffer*, const grpc::Status&) override {}
  void Cancel() override {}
  void Hold() override {}
  void Release() override {}

  grpc::StatusCode code = grpc::StatusCode::OK;

 private:
  const std::string bearer_;
  const CallOrigin origin_{Port::kClient, true, std::nullopt, std::nullopt};
};

template <typename Message>
Message MessageOfText(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message));
  return message;
}

class AuthorizerTest : public testing::Test {
 protected:
  AuthorizerTest() {
    entries_.tokens["a"] = {"a", DigestOf(token_), clock_.WallTimeMs() + 60'000};
    entries_.grants = {{"token:a", access::Role::kManage, "orders"},
                       {"token:a", access::Role::kManage, "other"}};
    Publish();
  }

  void Publish() { tables_.Set(std::make_shared<const access::Table>(entries_)); }

  std::unique_ptr<CallAuthorizer> OpenTail() {
    auto tail = std::make_unique<CallAuthorizer>(authorizer_, tail_, call_);
    v1::TailRequest request;
    request.set_topic("orders");
    EXPECT_FALSE(tail->Admit().has_value());
    EXPECT_FALSE(tail->Authorize(&request).has_value());
    return tail;
  }

  static v1::ErrorReason ReasonOf(const std::optional<CallError>& error) {
    return error.has_value() ? error->reason() : v1::ERROR_REASON_UNSPECIFIED;
  }

  // Offers ten times the rate for ten seconds, and returns the bytes that are let in.
  uint64_t Offer(const MethodRules& rules, uint64_t rate, size_t request, size_t response) {
    uint64_t taken = 0;
    const uint64_t cost = access::CostOfCall(request + response);
    for (uint64_t offered = 0; offered < 100 * rate; offered += cost) {
      clock_.passed +=
          Duration(seconds(1)) * static_cast<int64_t>(cost) / static_cast<int64_t>(10 * rate);
      CallAuthorizer caller(authorizer_, rules, call_);
      if (ReasonOf(caller.Admit()) == v1::ERROR_REASON_THROTTLED) continue;
      caller.NoteRequest(request);
      caller.NoteResponse(response);
      caller.End(grpc::Status::OK);
      taken += cost;
    }
    return taken;
  }

  static AuditEntry Refusal(std::string topic, int port = 1) {
    return {"cn:x", absl::StrCat("host:", port), "method", {std::move(topic)}, Decision::kDeny,
            "NO"};
  }

  uint64_t SumOf(const char* member) const {
    uint64_t sum = 0;
    for (const nlohmann::json& line : lines_) sum += line.value(member, uint64_t{0});
    return sum;
  }

  void TakeLine(const std::string& line) {
    EXPECT_EQ(line.substr(0, 6), "AUDIT ");
    EXPECT_EQ(line.find('\n'), std::string::npos);
    // The limit of glog.
    EXPECT_LT(line.size(), 29'000U);
    lines_.push_back(nlohmann::json::parse(line.substr(6)));
  }

  const std::string token_ = access::MakeStaticToken(std::array<char, 32>{});
  const SecurityConfig config_{};
  const MethodRules tail_{MethodAt("/quorum.v1.LogService/Tail")};
  MovedClock clock_;
  access::Entries entries_;
  access::CurrentTable tables_;
  ArrivedCall call_{token_};
  std::vector<nlohmann::json> lines_;
  AuthorizerState authorizer_{{config_, NodeId(1), tables_, clock_, nullptr,
                               [this](const std::string& line) { TakeLine(line); }}};
};

TEST_F(AuthorizerTest, AServiceWithoutTheAuthorizerServesNoCallOverTls) {
  struct Unguarded : Service {
    Unguarded() : Service("quorum.v1.LogService") {
      AddResponseStream<v1::TailRequest>("Tail", [](ServerCall&, const auto&) {});
    }
  };
  Unguarded().handlers().begin()->second(call_);
  EXPECT_EQ(call_.code, grpc::StatusCode::INTERNAL);
}

TEST_F(AuthorizerTest, AStreamEndsInTheFirstRoundAfterARevocation) {
  EXPECT_LE(kStreamRecheckInterval, milliseconds(500));
  const auto tail = OpenTail();
  Publish();
  EXPECT_FALSE(tail->RecheckStream().has_value());
  entries_.grants.erase(entries_.grants.begin());
  Publish();
  EXPECT_EQ(ReasonOf(tail->RecheckStream()), v1::ERROR_REASON_ACCESS_DENIED);
}

class TenantTest : public AuthorizerTest {
 protected:
  TenantTest() { GrantPrefixes(); }

  void GrantPrefixes() {
    entries_.grants = {{"token:a", access::Role::kRead, "t/acme/*"},
                       {"token:a", access::Role::kRead, "t/shared/*"},
                       {"token:a", access::Role::kWrite, "t/acme/*"}};
    Publish();
  }

  // Returns null if the request is denied.
  template <typename Request>
  std::unique_ptr<CallAuthorizer> Send(const std::string& text) {
    auto caller = std::make_unique<CallAuthorizer>(
        authorizer_, rules_.emplace_back(MethodAt(PathOf<Request>())), call_);
    auto request = MessageOfText<Request>(text);
    if (caller->Admit().has_value() || caller->Authorize(&request).has_value()) return nullptr;
    return caller;
  }

  static void ExpectOnlyWith(Plant plant, const std::function<bool()>& is_broken) {
    EXPECT_FALSE(is_broken());
    plants::SetPlant(plant);
    EXPECT_TRUE(is_broken());
    plants::SetPlant(Plant::kNone);
  }

  std::deque<MethodRules> rules_;
};

TEST_F(TenantTest, AConditionNeedsReadOnItsKeyAndThatOfAnOwnerNothing) {
  const auto passes = [this](const char* conditions) {
    return Send<v1::TxnRequest>(
               absl::StrCat(R"(topic: "t" puts { key: "acme/k" } )", conditions)) != nullptr;
  };
  EXPECT_TRUE(passes("conditions { if_owner {} }"));
  EXPECT_TRUE(
      passes(R"(conditions { key: "shared/k" if_absent: true } conditions { if_owner {} })"));
  ExpectOnlyWith(Plant::kConditionKeyIsUnchecked,
                 [&] { return passes(R"(conditions { key: "beta/k" if_value: "guess" })"); });
}

TEST_F(TenantTest, APrefixIsCheckedAsTextAndAsBytes) {
  EXPECT_NE(Send<v1::ListRequest>(R"(topic: "t" binary_prefix: "acme/\377")"), nullptr);
  EXPECT_EQ(Send<v1::ListRequest>(R"(topic: "t" prefix: "acme")"), nullptr);
  ExpectOnlyWith(Plant::kBinaryPrefixIsUnchecked, [this] {
    return Send<v1::ListRequest>(R"(topic: "t" binary_prefix: "acme")") != nullptr;
  });
}

TEST_F(TenantTest, OnlyARoleOnTheWholeTopicLiftsTheConfinement) {
  const auto is_confined = [this] {
    const auto caller = Send<v1::CommitRequest>(R"(txn { topic: "t" forwarded_by: 2
        puts { key: "acme/k" } conditions { key: "acme/k" if_absent: true } })");
    return CHECK_NOTNULL(caller.get())->IsConfined();
  };
  ExpectOnlyWith(Plant::kTenantsStampIsAccepted, [&] { return !is_confined(); });
  entries_.grants.insert({"token:a", access::Role::kWrite, "t"});
  Publish();
  EXPECT_FALSE(is_confined());
}

TEST_F(TenantTest, AWatchEndsWithTheEntryForItsPrefix) {
  const auto outlives = [this](const char* revoked) {
    GrantPrefixes();
    const auto watch = Send<v1::WatchRequest>(R"(topic: "t" prefix: "acme/")");
    entries_.grants.erase({"token:a", access::Role::kRead, revoked});
    Publish();
    return !CHECK_NOTNULL(watch.get())->RecheckStream().has_value();
  };
  EXPECT_TRUE(outlives("t/shared/*"));
  ExpectOnlyWith(Plant::kWatchOutlivesItsPrefix, [&] { return outlives("t/acme/*"); });
}

TEST_F(AuthorizerTest, AStreamOutlivesTheLoadingOfTheCatalogButNotItsToken) {
  const auto tail = OpenTail();
  tables_.Set(nullptr);
  clock_.passed += milliseconds(59'999);
  EXPECT_FALSE(tail->RecheckStream().has_value());
  clock_.passed += milliseconds(1);
  EXPECT_EQ(ReasonOf(tail->RecheckStream()), v1::ERROR_REASON_CREDENTIAL_EXPIRED);
}

TEST_F(AuthorizerTest, AStreamEndsWithTheKeyOfItsJwtWhileTheCatalogLoads) {
  const access::Signer signer;
  const auto trust = [this](const std::string& keys) {
    authorizer_.SetJwts(std::make_shared<const access::JwtVerifier>(
        access::KeySet::Parse(absl::StrCat(R"({"keys":[)", keys, "]}")).value(),
        access::JwtClaims{{"I"}, "A"}));
  };
  trust(signer.Jwk(R"("kid":"k",)"));
  entries_.grants = {{"jwt:a", access::Role::kRead, "orders"}};
  Publish();
  const ArrivedCall call(
      signer.Jwt(R"({"alg":"ES256","kid":"k"})", R"({"iss":"I","aud":"A","sub":"a","exp":2000})"));
  CallAuthorizer tail(authorizer_, tail_, call);
  ASSERT_FALSE(tail.Admit().has_value());
  tables_.Set(nullptr);
  EXPECT_FALSE(tail.RecheckStream().has_value());
  trust("");
  EXPECT_EQ(ReasonOf(tail.RecheckStream()), v1::ERROR_REASON_UNAUTHENTICATED);
}

TEST_F(AuthorizerTest, APrincipalAtTenTimesItsQuotaGetsItsQuota) {
  constexpr uint64_t kRate = 100'000;
  entries_.quotas["anyone"] = {"anyone", kRate, kRate};
  Publish();
  const MethodRules append(MethodAt("/quorum.v1.LogService/Append"));
  const MethodRules read(MethodAt("/quorum.v1.LogService/Read"));
  for (const uint64_t taken : {Offer(append, kRate, 50, 0), Offer(read, kRate, 30, 20'000)}) {
    EXPECT_GE(taken, 8 * kRate);
    EXPECT_LE(taken, 12 * kRate);
  }
}

TEST_F(AuthorizerTest, TheLedgerForgetsOnlyIdlePrincipals) {
  QuotaLedger ledger;
  ASSERT_TRUE(ledger.Open("busy", 1, clock_.Now()));
  ledger.Charge("indebted", Meter::kWrites, 100, 1, clock_.Now());
  for (int i = 0; i < 10'000; ++i) {
    ASSERT_TRUE(ledger.Open(absl::StrCat(i), 1, clock_.Now()));
    ledger.Close(absl::StrCat(i));
  }
  EXPECT_LE(ledger.size(), 1'000U);
  EXPECT_FALSE(ledger.Open("busy", 1, clock_.Now()));
  EXPECT_GT(ledger.Wait("indebted", Meter::kWrites, 1, clock_.Now()), seconds(90));
}

TEST(RecentRefusalsTest, KeepsTheLatestFewForTenMinutes) {
  RecentRefusals refusals;
  MonoTime now;
  for (const char* reason : {"a", "b", "c", "d", "e", "a", "f"}) {
    now += std::chrono::seconds(1);
    refusals.Note(reason, now);
  }
  EXPECT_EQ(refusals.Reasons(now), (std::vector<std::string>{"a", "c", "d", "e", "f"}));
  EXPECT_EQ(refusals.Reasons(now + std::chrono::seconds(599)), std::vector<std::string>{"f"});
}

TEST_F(AuthorizerTest, EqualRefusalsMakeOneLineInTenSeconds) {
  for (int i = 0; i < 35; ++i) {
    if (i < 15) authorizer_.audit.NoteRefusal(Refusal("two\nlines", /*port=*/i));
    clock_.passed += seconds(1);
    authorizer_.audit.Flush();
  }
  std::vector<int> counts;
  for (const nlohmann::json& line : lines_) counts.push_back(line["count"]);
  EXPECT_EQ(counts, (std::vector<int>{1, 9, 5}));
}

TEST_F(AuthorizerTest, AFloodOfRefusalsStaysWithinTheLimitOfLines) {
  for (int i = 0; i < 100'000; ++i) {
    authorizer_.audit.NoteRefusal(Refusal(absl::StrCat(i)));
    clock_.passed += std::chrono::microseconds(50);
  }
  EXPECT_LE(lines_.size(), 5U * 100);
  authorizer_.audit.NoteRefusal(Refusal("last"));
  EXPECT_EQ(SumOf("count") + SumOf("dropped"), 100'001U);
}

TEST_F(AuthorizerTest, ALongChangeLosesNoEntryAndShowsNoToken) {
  v1::AlterAccessRequest request;
  for (int i = 0; i < 999; ++i) request.add_delete_tokens(std::string(400, '\1'));
  request.add_delete_quotas("token:" + token_);
  AuditEntry entry = Refusal("");
  entry.topics.assign(kAuditTopicsMax, std::string(400, '\1'));
  entry.lists["changes"] = DescribeMessage(request);
  authorizer_.audit.Write(entry);
  size_t changes = 0;
  for (const nlohmann::json& line : lines_) changes += line["changes"].size();
  EXPECT_EQ(changes, 1'000U);
  EXPECT_EQ(lines_.back()["changes"].back(), "delete_quota token:...");
}

TEST_F(AuthorizerTest, TheChangesOfTheAccessKeepTheirTexts) {
  const auto request = MessageOfText<v1::AlterAccessRequest>(R"(
      put_grants { principal: "cn:a" role: ACCESS_ROLE_READ topic: "t*" }
      delete_grants { principal: "cn:a" role: ACCESS_ROLE_ADMIN }
      put_tokens { name: "ci" sha256: "hash" expire_time { seconds: 7 } }
      delete_tokens: "old"
      put_quotas { principal: "anyone" write_bytes_per_second: 1 calls_max: 2 }
      put_topic_quotas { topic: "t*" partitions_max: 3 }
      delete_topic_quotas: "u*"
      validate_only: true timeout { seconds: 1 } cluster_id: "c")");
  EXPECT_THAT(DescribeMessage(request),
              testing::ElementsAre("put_grant cn:a read t*", "delete_grant cn:a admin",
                                   "put_token ci expires=7", "delete_token old",
                                   "put_quota anyone write_bytes_per_second=1 calls_max=2",
                                   "put_topic_quota t* partitions_max=3", "delete_topic_quota u*"));
}

TEST_F(AuthorizerTest, ARequestShowsNoBytesAndCountsTheEntriesAboveTheLimit) {
  const auto upload = MessageOfText<v1::UploadSnapshotRequest>(
      R"(header { topic: "t" partition: 0 sha256: "hash" restore: true } data: "state")");
  EXPECT_THAT(DescribeMessage(upload), testing::ElementsAre("header t 0 restore=true"));
  v1::AlterTopicRequest change;
  for (int i = 0; i < 1'002; ++i) change.add_remove_config("a");
  EXPECT_EQ(DescribeMessage(change).back(), "and 2 more");
}

TEST_F(AuthorizerTest, ABatchHasTheOutcomeOfItsFirstFailedEntry) {
  const MethodRules rules(MethodAt("/quorum.v1.AdminService/TrimTopic"));
  CallAuthorizer trim(authorizer_, rules, call_);
  auto request = MessageOfText<v1::TrimTopicRequest>(R"(topics { topic: "orders"
      partitions { partition: 0 before_offset: 1 }
      partitions { partition: 1 before_offset: 9 } })");
  ASSERT_FALSE(trim.Admit().has_value());
  ASSERT_FALSE(trim.Authorize(&request).has_value());
  auto response = MessageOfText<v1::TrimTopicResponse>(R"(topics { topic: "orders"
      partitions { partition: 0 earliest_offset: 1 } partitions { partition: 1 } })");
  *response.mutable_topics(0)->mutable_partitions(1)->mutable_error() =
      CallError(v1::ERROR_REASON_OFFSET_OUT_OF_RANGE, "no").ToRpc();
  const grpc::ByteBuffer wire = Serialized(response);
  trim.End(grpc::Status::OK, &wire);
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_EQ(lines_[0]["outcome"], "OFFSET_OUT_OF_RANGE");
  EXPECT_EQ(lines_[0]["request"].dump(), R"(["topic orders partition 0 before_offset=1",)"
                                         R"("topic orders partition 1 before_offset=9"])");
  EXPECT_EQ(lines_[0]["failed"].dump(),
            R"(["topic orders partition 1 error=OFFSET_OUT_OF_RANGE"])");
}

}  // namespace
}  // namespace quorum::transport
