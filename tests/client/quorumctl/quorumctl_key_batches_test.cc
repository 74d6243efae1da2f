// The Txns that delete --prefix and import keep in flight. Undo shares their code.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::HasSubstr;

class KeyBatchesTest : public QuorumctlTest {
 protected:
  KeyBatchesTest() {
    v1::DescribeTopicResponse described;
    described.mutable_topic()->set_name("cfg");
    described.mutable_topic()->set_topic_id(7);
    described.mutable_topic()->set_partition_count(3);
    SetAnswer(node_.describe_topic, described);
  }

  void ListKeys(int count, size_t key_bytes = 8) {
    v1::ListResponse page;
    page.set_topic_id(7);
    for (int i = 0; i < count; ++i) {
      std::string key = absl::StrCat(10'000 + i);
      key.resize(key_bytes, 'k');
      page.add_entries()->set_key(key);
    }
    SetAnswer(node_.list, page);
  }

  // Answers no Txn before `together` have arrived. Those whose first key is in `errors` fail.
  void ServeCommits(size_t together, const std::map<std::string, FakeError>& errors = {}) {
    node_.commit.Always([this, together, errors](auto*, const v1::CommitRequest& request,
                                                 v1::CommitResponse* response) {
      const v1::TxnRequest& txn = request.txn();
      NoteOpen(txn.partition(), 1);
      EXPECT_TRUE(node_.commit.Await(together));
      NoteOpen(txn.partition(), -1);
      const auto error =
          errors.find(txn.puts().empty() ? txn.deletes(0).binary_key() : txn.puts(0).binary_key());
      if (error != errors.end()) return ToStatus(error->second);
      for (int i = 0; i < txn.puts_size() + txn.deletes_size(); ++i) {
        response->mutable_txn()->add_entries();
      }
      return grpc::Status::OK;
    });
  }

  // Deletes `txns` full Txns, which are all in flight together. The last one is throttled once, for
  // longer than its timeout.
  Output DeleteWithLastThrottled(int txns, bool refused) {
    ListKeys(txns * 128);
    FakeError error{google::rpc::RESOURCE_EXHAUSTED, "THROTTLED", "over the quota"};
    error.retry_delay_ms = 3'600'000;
    if (refused) error = AsRefused(error);
    const std::string last = absl::StrCat(10'000 + (txns - 1) * 128, "kkk");
    node_.commit.Always([this, txns, error, last](auto*, const v1::CommitRequest& request,
                                                  v1::CommitResponse* response) {
      EXPECT_TRUE(node_.commit.Await(static_cast<size_t>(txns)));
      if (request.txn().deletes(0).binary_key() == last && !throttled_.exchange(true)) {
        return ToStatus(error);
      }
      for (int i = 0; i < request.txn().deletes_size(); ++i) response->mutable_txn()->add_entries();
      return grpc::Status::OK;
    });
    return Run({"delete", "cfg", "--all"});
  }

  void NoteOpen(uint32_t partition, int change) {
    MutexLock lock(&mutex_);
    open_max_ = std::max(open_max_, open_ += change);
    open_of_one_max_ = std::max(open_of_one_max_, open_by_partition_[partition] += change);
  }

  // The keys PARTITION/NUMBER, sorted by partition.
  static std::string Lines(int each) {
    std::string lines;
    for (int i = 0; i < 3 * each; ++i) {
      absl::StrAppend(&lines, R"({"keyText": ")", i / each, "/", i % each,
                      R"(", "valueText": "v", "partition": )", i / each, "}\n");
    }
    return lines;
  }

  const FakeError full_ = AsRefused({google::rpc::FAILED_PRECONDITION, "QUOTA_EXCEEDED", "full"});
  const FakeError lost_{google::rpc::UNAVAILABLE, "COMMIT_UNKNOWN", "lost", {{"final", "true"}}};
  std::atomic<bool> throttled_ = false;
  Mutex mutex_;
  int open_ = 0;
  int open_max_ = 0;
  int open_of_one_max_ = 0;
  std::map<uint32_t, int> open_by_partition_;
};

TEST_F(KeyBatchesTest, Delete_KeepsSixteenTxnsInFlight) {
  ListKeys(20 * 128);
  ServeCommits(16);
  const Output output = Run({"delete", "cfg", "--all"});
  EXPECT_THAT(output.out + output.err, HasSubstr("deleted 2560"));
  EXPECT_EQ(node_.commit.requests().size(), 20u);
  EXPECT_LE(open_max_, 16);
}

TEST_F(KeyBatchesTest, LargeKeys_KeepHalfAMegabyteInFlight) {
  ListKeys(6 * 128, 1'500);
  ServeCommits(2);
  EXPECT_EQ(Run({"delete", "cfg", "--all"}).code, ExitCode::kDone);
  EXPECT_LE(open_max_, 2);
}

TEST_F(KeyBatchesTest, AfterAFailure_TheOthersAreAwaitedAndCounted) {
  ListKeys(3 * 128);
  ServeCommits(3, {{"10000kkk", full_}});
  const Output output = Run({"delete", "cfg", "--all"});
  EXPECT_EQ(output.code, ExitCode::kUnknown);
  EXPECT_THAT(output.err, HasSubstr("stopped after 256 keys"));
}

TEST_F(KeyBatchesTest, FirstFailure_IsNamedButAnUnknownOutcomeDecidesTheExitCode) {
  ListKeys(2 * 128);
  ServeCommits(2, {{"10000kkk", full_}, {"10128kkk", lost_}});
  const Output output = Run({"delete", "cfg", "--all"});
  EXPECT_EQ(output.code, ExitCode::kUnknown);
  EXPECT_LT(output.err.find("full"), output.err.find("lost"));
  ServeCommits(4, {{"10000kkk", full_}, {"10128kkk", full_}});
  EXPECT_NE(Run({"delete", "cfg", "--all"}).code, ExitCode::kUnknown);
}

TEST_F(KeyBatchesTest, Import_HasOneTxnForEachPartitionAndSendsNoneAfterItsFailedOne) {
  ServeCommits(3, {{"1/0", full_}});
  const Output output = Run({"import", "cfg"}, Lines(3 * 64));
  EXPECT_EQ(open_of_one_max_, 1);
  const std::vector<v1::CommitRequest> sent = node_.commit.requests();
  const auto count = [&sent](uint32_t partition) {
    return std::count_if(sent.begin(), sent.end(),
                         [&](const auto& one) { return one.txn().partition() == partition; });
  };
  EXPECT_EQ(count(1), 1);
  // The named line is the first one that is not done.
  EXPECT_THAT(output.err, HasSubstr(absl::StrCat("from line ", 1 + 64 * count(0), " on")));
}

TEST_F(KeyBatchesTest, Import_CountsTheKeysThatItHasWrittenAfterTheFailedLine) {
  ServeCommits(3, {{"1/0", full_}});
  const Output output = Run({"import", "cfg"}, Lines(64));
  EXPECT_EQ(output.code, ExitCode::kRefused);
  EXPECT_THAT(output.err, HasSubstr("from line 65 on: failed, but 64 of the later keys were"));
  EXPECT_THAT(output.err, testing::Not(HasSubstr("nothing was changed")));
}

TEST_F(KeyBatchesTest, TxnThatIsThrottledBesideACommit_IsSentAgain) {
  const Output output = DeleteWithLastThrottled(2, /*refused=*/true);
  EXPECT_EQ(output.code, ExitCode::kDone) << output.err;
  EXPECT_THAT(output.out, HasSubstr("deleted 256"));
  EXPECT_EQ(node_.commit.requests().size(), 3u);
}

TEST_F(KeyBatchesTest, TxnThatIsThrottledAlone_Fails) {
  EXPECT_EQ(DeleteWithLastThrottled(1, /*refused=*/true).code, ExitCode::kRefused);
}

TEST_F(KeyBatchesTest, TxnThatIsThrottledWithoutProof_IsNotSentAgain) {
  EXPECT_EQ(DeleteWithLastThrottled(2, /*refused=*/false).code, ExitCode::kUnknown);
  EXPECT_EQ(node_.commit.requests().size(), 2u);
}

TEST_F(KeyBatchesTest, ImportThatOverwrites_SendsNothingAfterAFailure) {
  ServeCommits(1, {{"1/0", full_}});
  const Output output = Run({"import", "cfg", "--overwrite"}, Lines(2 * 128));
  EXPECT_EQ(open_max_, 1);
  EXPECT_EQ(node_.commit.requests().size(), 3u);
  EXPECT_THAT(output.err, HasSubstr("from line 257 on"));
}

}  // namespace
}  // namespace quorum::client::quorumctl
