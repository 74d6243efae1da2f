// The verbs on keys, against a node that replays its log.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

class KeyVerbsTest : public QuorumctlTest {
 protected:
  // The state is a=new and c=3. The watch then fails.
  KeyVerbsTest() {
    node_.watch.Always([](auto*, const auto&, auto* writer) {
      for (const std::string word : {"a=old", "b=2", "a=new", "b", "c=3"}) {
        v1::WatchResponse message;
        message.set_reset(word == "a=old");
        message.set_synced(word == "c=3");
        v1::KeyEntry& entry = *message.add_entries();
        entry.set_key(word.substr(0, 1));
        if (word.size() == 1) {
          entry.set_deleted(true);
        } else {
          entry.set_value(word.substr(2));
        }
        writer->Write(message);
      }
      return ToStatus({google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION"});
    });
  }
};

TEST_F(KeyVerbsTest, Watch_PrintsNoOldValue) {
  EXPECT_EQ(Run({"watch", "cfg"}).out, "reset\nput a new\nput c 3\nsynced\n");
}

TEST_F(KeyVerbsTest, DryRunThatLosesItsListHalfway_PrintsEachKeyOnce) {
  node_.list.Then([](auto*, const auto&, v1::ListResponse* page) {
    page->add_entries()->set_key("a");
    page->set_next_page_token("more");
    return grpc::Status::OK;
  });
  Fail(node_.list, {google::rpc::FAILED_PRECONDITION, "QUOTA_EXCEEDED"});
  const Output output = Run({"delete", "cfg", "--all", "--dry-run"});
  EXPECT_EQ(output.code, ExitCode::kDone);
  EXPECT_EQ(output.out, "a\nc\n");
  EXPECT_TRUE(node_.txn.requests().empty());
}

TEST_F(KeyVerbsTest, Put_WaitsASecondForAProducerIdOrASixthOfItsTtlIfItHasNoCondition) {
  SetAnswer(node_.get_key, v1::GetKeyResponse());
  v1::TxnResponse written;
  written.add_entries();
  SetAnswer(node_.txn, written);
  SetAnswer(node_.init_producer, v1::InitProducerResponse());
  EXPECT_EQ(Run({"put", "live", "k", "v", "--ttl=3s", "--topic-id=7"}).code, ExitCode::kDone);
  EXPECT_EQ(Run({"put", "live", "k", "v", "--ttl=3s", "--topic-id=7", "--if-absent"}).code,
            ExitCode::kDone);
  const auto asked = node_.init_producer.requests();
  ASSERT_EQ(asked.size(), 2u);
  EXPECT_EQ(asked[0].timeout().seconds(), 0);
  EXPECT_LE(asked[0].timeout().nanos(), 500'000'000);
  EXPECT_EQ(asked[1].timeout().seconds(), 1);
}

TEST_F(KeyVerbsTest, ATooLongTtlIsToldTheRangeOfATtl) {
  EXPECT_THAT(Run({"put", "live", "k", "v", "--ttl=25h"}).err, testing::HasSubstr("1s to 24h"));
  EXPECT_THAT(RunAsGiven({"lock", "live", "a", "--ttl=25h", "--", "true"}).err,
              testing::HasSubstr("1s to 24h"));
}

TEST_F(KeyVerbsTest, Lock_NamesTheHolderOnlyAtATerminal) {
  Fail(node_.key_lock, AsRefused({google::rpc::ABORTED, "CONDITION_FAILED"}));
  v1::GetKeyResponse held;
  held.mutable_entry()->set_value(std::string(32, '0') + "-web1-77");
  SetAnswer(node_.get_key, held);
  const auto lock = [this](const std::string& option) {
    return RunAsGiven(
        {"lock", "live", "a", "--bootstrap=" + node_.address(), option, "--", "true"});
  };
  EXPECT_EQ(lock("--give-up-after=0").err, "");
  err_is_terminal_ = true;
  EXPECT_THAT(lock("--give-up-after=0").err, testing::HasSubstr("held by web1-77\n"));
  // A watch shows the holder while the node lets the calls wait.
  for (int i = 0; i < 2; ++i) {
    node_.key_lock.Then([](auto* call, auto...) { return HangUntilCancelled(call); });
  }
  Fail(node_.key_lock, AsRefused({google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION"}));
  EXPECT_THAT(lock("--ttl=1h").err,
              testing::HasSubstr("waiting for the lock, which is held by new"));
}

}  // namespace
}  // namespace quorum::client::quorumctl
