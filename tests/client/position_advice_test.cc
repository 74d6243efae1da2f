#include "client/cpp/consume/position_advice.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "client/cpp/consume/consumer_group.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"

namespace quorum::client {
namespace {

class PositionAdviceTest : public testing::Test {
 protected:
  static PositionAdvice For(const std::optional<std::string>& stored) {
    return {{"billing", 1}, "orders", stored};
  }

  // The advice up to its command.
  std::string Purpose(const std::string& stored, const Error& error = Error()) const {
    const std::string advice = For(stored).ToGoOn(error, first_);
    return advice.substr(0, advice.find(", run: quorumctl put billing:1 orders '"));
  }

  const GroupPosition first_{7, Offset(40), std::nullopt};
  const std::string repeats_ = "to start at the first retained record, which repeats every record";
};

TEST_F(PositionAdviceTest, Command_IsConditionalOnTheStoredBytes) {
  const std::string put = R"(quorumctl put billing:1 orders '{"topicId":"7","offset":"40"}')";
  EXPECT_EQ(For(R"({"offset": 39})").ToSkip(first_),
            "to skip the record, run: " + put + R"( --if-value='{"offset": 39}')");
  EXPECT_THAT(For(std::nullopt).ToSkip(first_), testing::EndsWith(put + " --if-absent"));
  EXPECT_EQ(PutPositionCommand({"-g", 0}, "orders", first_, "\n").value(),
            R"(quorumctl put --if-value=$'\x0a' -- -g:0 orders '{"topicId":"7","offset":"40"}')");
}

TEST_F(PositionAdviceTest, WithoutASafeCommand_TheManualIsNamed) {
  const auto names_manual = testing::EndsWith("docs/consume.md, \"Start again\"");
  for (const std::string& stored : {std::string(), std::string(1, '\0'), std::string(1025, 'x')}) {
    EXPECT_THAT(For(stored).ToGoOn(Error(), first_), names_manual);
  }
  EXPECT_THAT(For("x").ToGoOn(Error(), std::nullopt), names_manual);
}

TEST_F(PositionAdviceTest, OnlyExpiredRecords_ContinueWithoutRepeats) {
  EXPECT_EQ(Purpose(R"({"topicId":"7","offset":"3"})"), "to continue at the first retained record");
  EXPECT_EQ(Purpose(R"({"topicId":"7","offset":"900"})"), repeats_);
  EXPECT_EQ(Purpose("nonsense"), repeats_);
  EXPECT_THAT(Purpose(R"({"topicId":"6","offset":"3"})"),
              testing::EndsWith("\"Carry a group over a restore\"); otherwise, " + repeats_));
  Error lost;
  lost.reason = v1::ERROR_REASON_RECORDS_LOST;
  EXPECT_EQ(Purpose(R"({"topicId":"7","offset":"3"})", lost), repeats_);
  lost.metadata["restored_end"] = "50";
  EXPECT_THAT(For(R"({"topicId":"7","offset":"60"})").ToGoOn(lost, first_),
              testing::StartsWith("to continue at the restored end, run: quorumctl put billing:1 "
                                  R"(orders '{"topicId":"7","offset":"50"}' --if-value=)"));
}

TEST_F(PositionAdviceTest, FirstRetained_IsInARestoredSnapshotButBehindACompactedOne) {
  FakeNode node;
  ClientOptions options;
  options.bootstrap = {node.address()};
  const QuorumClient client(options);
  v1::ReadResponse page;
  page.set_topic_id(7);
  page.set_resume_token("a");
  page.mutable_snapshot_begin()->mutable_snapshot()->set_end_offset(40);
  *page.add_batches() = RecordsMessage(12, 12, 50).records().batches(0);
  SetAnswer(node.read, page);
  EXPECT_EQ(FindFirstRetained(client, {"orders", 1}, false, {}).value().offset, Offset(12));
  EXPECT_EQ(FindFirstRetained(client, {"orders", 1}, true, {}).value().ToJson(), first_.ToJson());
}

}  // namespace
}  // namespace quorum::client
