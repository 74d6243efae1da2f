// The token file, and the client's answers to a node that refuses its credentials. Real TLS is in
// tests/integration/security/secure_quorumctl_test.py.

#include "client/credentials.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdio>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "client/cpp/calls/metadata_cache.h"
#include "client/cpp/calls/retry_policy.h"
#include "client/cpp/calls/token_file.h"
#include "tests/client/producer_fixture.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client {
namespace {

struct TokenClock : Clock {
  MonoTime Now() const override { return now; }
  int64_t WallTimeMs() const override { return 0; }

  MonoTime now;
};

class TokenFileTest : public testing::Test {
 protected:
  ~TokenFileTest() override { std::remove(path_.c_str()); }

  void Write(const std::string& content) const { std::ofstream(path_) << content; }

  const std::string path_ =
      testing::TempDir() + testing::UnitTest::GetInstance()->current_test_info()->name();
  TokenClock clock_;
};

TEST_F(TokenFileTest, TakesWhatEditorsWrite) {
  for (const char* content : {"abc", "abc\n", "abc\r\n", "\xEF\xBB\xBF abc \r\n\r\n", "\nabc\t"}) {
    Write(content);
    const auto file = TokenFile::Open(path_, clock_);
    ASSERT_TRUE(file.ok()) << file.status();
    EXPECT_EQ((*file)->Token(), "abc");
  }
}

TEST_F(TokenFileTest, NamesTheFaultButNotTheContent) {
  const std::vector<std::pair<std::string, std::string>> faults = {
      {" \n", "is empty"},
      {"secret\nsecret\n", "more than one line"},
      {"Bearer secret", "only the token"},
      {"secret\x01", "printable ASCII"},
      {"secret" + std::string(20'000, 'x'), "longer than"},
      {std::string("\xFF\xFEs\0e\0", 6), "UTF-16"}};
  for (const auto& [content, fault] : faults) {
    Write(content);
    const std::string message(TokenFile::Open(path_, clock_).status().message());
    EXPECT_TRUE(absl::StrContains(message, fault) && absl::StrContains(message, path_)) << message;
    EXPECT_FALSE(absl::StrContains(message, "secret")) << message;
  }
  EXPECT_FALSE(
      absl::StrContains(TokenFile::Open("qrm_secret", clock_).status().message(), "secret"));
}

TEST_F(TokenFileTest, IsReadEachMinuteAndKeepsTheLastGoodToken) {
  Write("first");
  const auto file = *TokenFile::Open(path_, clock_);
  Write("second");
  clock_.now += std::chrono::seconds(59);
  EXPECT_EQ(file->Token(), "first");
  clock_.now += std::chrono::seconds(1);
  EXPECT_EQ(file->Token(), "second");
  Write("");
  file->Renew();
  EXPECT_EQ(file->Token(), "second");
  Write("third");
  file->Renew();
  EXPECT_EQ(file->Token(), "third");
}

TEST_F(TokenFileTest, NeverGoesWithPlaintext) {
  Write("abc");
  CredentialOptions options;
  EXPECT_EQ(*Credentials::Load(options), nullptr);
  options.token_file = path_;
  EXPECT_FALSE(Credentials::Load(options).ok());
  options.tls = true;
  EXPECT_TRUE(Credentials::Load(options).ok());
}

TEST(NewTokenTest, IsWorthOneAttemptUntilTheCallProgresses) {
  RetryPolicy policy(CallKind::kRead, RetrySettings(), Prng(1));
  EXPECT_TRUE(policy.AfterNewToken(std::chrono::seconds(9)).has_value());
  EXPECT_FALSE(policy.AfterNewToken(std::chrono::seconds(9)).has_value());
  policy.Reset();
  EXPECT_TRUE(policy.AfterNewToken(std::chrono::seconds(9)).has_value());
}

TEST(DirectCacheTest, OffersOnlyTheBootstrapAddresses) {
  MetadataCache cache({"a:1", "b:1"}, /*direct=*/true);
  cache.NoteNode(NodeId(3), "c:1");
  cache.NoteLeader(kOrders, NodeId(3), Epoch(1), "c:1");
  EXPECT_EQ(cache.Candidates(kOrders, MonoTime()), (std::vector<std::string>{"a:1", "b:1"}));
  cache.NoteLeader(kOrders, NodeId(2), Epoch(2), "b:1");
  EXPECT_EQ(cache.Candidates(kOrders, MonoTime()), (std::vector<std::string>{"b:1", "a:1"}));
}

FakeError DenialOf(const std::string& role, const std::string& topic) {
  return AsRefused({google::rpc::PERMISSION_DENIED,
                    "ACCESS_DENIED",
                    "scripted",
                    {{"principal", "cn:a b"}, {"role", role}, {"topic", topic}}});
}

using DeniedVerbTest = quorumctl::QuorumctlTest;
using quorumctl::ExitCode;

TEST_F(DeniedVerbTest, AnAppendStaysUnknownAfterAnUnknownAttempt) {
  node_.append.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  Fail(node_.append, DenialOf("write", "orders"));
  const quorumctl::Output unknown = Run({"append", "orders:0", "v"});
  EXPECT_EQ(unknown.code, ExitCode::kUnknown) << unknown.err;
  EXPECT_TRUE(absl::StrContains(unknown.err, "check the outcome")) << unknown.err;
  const quorumctl::Output denied = Run({"append", "orders:0", "v"});
  EXPECT_EQ(denied.code, ExitCode::kDenied) << denied.err;
  EXPECT_EQ(node_.append.requests().size(), 3u);
}

TEST_F(DeniedVerbTest, TheAdviceIsTheGrantForTheWholeVerb) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> verbs = {
      {{"append", "orders:0", "v"}, "write orders"},
      {{"append", "orders:0", "v", "--producer=p"}, "fence orders"},
      {{"tail", "orders"}, "read orders"},
      {{"tail", "__metadata"}, "admin"},
      {{"status", "--watch"}, "observe"},
      {{"quorum", "alter", "orders", "--nodes=1"}, "operate"}};
  Fail(node_.init_producer, DenialOf("write", ""));
  Fail(node_.describe_topic, DenialOf("observe", ""));
  Fail(node_.describe_cluster, DenialOf("", ""));
  Fail(node_.list_offsets, DenialOf("observe", ""));
  Fail(node_.tail, DenialOf("read", ""));
  for (const auto& [words, grant] : verbs) {
    const quorumctl::Output output = Run(words);
    EXPECT_EQ(output.code, ExitCode::kDenied) << output.err;
    EXPECT_TRUE(
        absl::StrContains(output.err, "do:  quorumctl access grant 'cn:a b' " + grant + "\n"))
        << output.err;
  }
}

}  // namespace
}  // namespace quorum::client
