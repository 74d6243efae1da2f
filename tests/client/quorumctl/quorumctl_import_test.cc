// `quorumctl append` with inputs that fail, pause, or go to several partitions.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/text/byte_source.h"
#include "client/partitioner.h"
#include "tests/client/fake_log.h"
#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

class ImportTest : public QuorumctlTest {
 protected:
  ImportTest() { log_.Serve(&node_); }
  ~ImportTest() override { node_.Kill(); }

  // Gives the topic 1,000 partitions, whose appends are all committed.
  void ServeTopic() {
    node_.describe_topic.Always([](auto*, const auto&, v1::DescribeTopicResponse* answer) {
      answer->mutable_topic()->set_topic_id(77);
      answer->mutable_topic()->set_partition_count(1000);
      return grpc::Status::OK;
    });
    node_.append.Always(CommitAt(0, 2, 4));
  }

  FakeLog log_;
};

TEST_F(ImportTest, RefusedLine_IsNamedAndEndsTheLog) {
  log_.RefuseValues("wrong");
  std::string lines;
  for (int i = 1; i <= 3000; ++i) absl::StrAppend(&lines, i == 40 ? "wrong" : "", i, "\n");
  const Output output = Run({"append", "orders:0"}, lines);
  EXPECT_EQ(output.code, ExitCode::kRefused);
  ASSERT_EQ(log_.values().size(), 39u);
  EXPECT_EQ(log_.values().back(), "39");
  EXPECT_THAT(output.err, HasSubstr("append to orders:0: line 40: refused\n"));
  EXPECT_THAT(output.err,
              HasSubstr("and no other; the rest of the input is: tail -n +40 FILE\n39 "));
  EXPECT_THAT(output.err, Not(HasSubstr("nothing was changed")));
}

TEST_F(ImportTest, RefusedBatch_IsNamedByItsLinesAndHidesALaterFault) {
  log_.RefuseValues("wrong");
  const Output output =
      Run({"append", "orders:0", "-K", "=", "--batch=2"}, "a=1\nb=2\n\nc=3\nd=wrong\nno key\n");
  EXPECT_THAT(log_.values(), ElementsAre("1", "2"));
  EXPECT_THAT(output.err, HasSubstr("the batch from line 4 to line 5: refused"));
  EXPECT_THAT(output.err, Not(HasSubstr("line 6")));
}

TEST_F(ImportTest, LargeRecord_HasABatchOfItsOwn) {
  log_.RefuseValues("xxx");
  const Output output =
      Run({"append", "orders:0", "--batch=9"}, "a\nb\n" + std::string(1 << 20, 'x') + "\nc\n");
  EXPECT_THAT(log_.values(), ElementsAre("a", "b"));
  EXPECT_THAT(output.err, HasSubstr("line 3: refused"));
}

TEST_F(ImportTest, Batch_EndsOnlyBeforeItIsTooLarge) {
  std::string lines;
  for (int i = 0; i < 6; ++i) lines += std::string(1'000'000, 'v') + "\n";
  EXPECT_EQ(Run({"append", "orders:0", "--batch=6", "-v"}, lines).out,
            "committed orders:0 offsets 0-3 epoch 3\ncommitted orders:0 offsets 4-5 epoch 3\n");
}

TEST_F(ImportTest, FailedRead_IsAFailureAndDropsThePartOfALine) {
  class Failing : public text::ByteSource {
    absl::StatusOr<Got> Read(absl::Duration, std::string* bytes) override {
      if (std::exchange(read_, true)) return absl::UnavailableError("Input/output error");
      bytes->append("whole\npa");
      return Got::kBytes;
    }
    bool read_ = false;
  } source;
  std::istringstream unused;
  std::ostringstream out;
  std::ostringstream err;
  Streams streams{unused, out, err};
  streams.in_source = &source;
  EXPECT_EQ(RunQuorumctl({"append", "orders:0", "--bootstrap=" + node_.address()}, streams), 1);
  EXPECT_THAT(err.str(), HasSubstr("why: Input/output error\n"));
  EXPECT_THAT(err.str(), HasSubstr("from line 2 on"));
  EXPECT_THAT(log_.values(), ElementsAre("whole"));
}

TEST_F(ImportTest, ValueFile_IsOneRecordWithAllItsBytes) {
  const std::string bytes("\xFF\xFEx\0\r\0\n\0", 8);
  const std::string path = ::testing::TempDir() + "value";
  std::ofstream(path, std::ios::binary) << bytes;
  EXPECT_EQ(Run({"append", "orders:0", "--value-file", path}).code, ExitCode::kDone);
  EXPECT_EQ(Run({"append", "orders:0", "--value-file=-"}, "a\nb\n").code, ExitCode::kDone);
  EXPECT_EQ(Run({"append", "orders:0", "--value-file=-", "--expected-offset=2"}).code,
            ExitCode::kDone);
  EXPECT_EQ(Run({"append", "orders:0", "--value-file=/dev/zero"}).code, ExitCode::kRefused);
  const Output missing = Run({"append", "orders:0", "--value-file", path + "-missing"});
  EXPECT_EQ(missing.code, ExitCode::kFailed);
  EXPECT_THAT(missing.err, HasSubstr("No such file or directory"));
  EXPECT_THAT(log_.values(), ElementsAre(bytes, "a\nb\n", ""));
}

TEST_F(ImportTest, Options_MakeTombstones) {
  for (const char* option : {"-Z", "--null-marker="}) {
    ASSERT_EQ(Run({"append", "orders:0", "-K:", option}, "k:\n").code, ExitCode::kDone);
    EXPECT_FALSE(node_.append.requests().back().records(0).has_value()) << option;
  }
}

TEST_F(ImportTest, Options_ThatContradictEachOtherAreUsageErrors) {
  const std::vector<std::vector<std::string>> commands = {
      {"append", "orders", "v"},
      {"append", "orders:0", "-Z"},
      {"append", "orders:0", "-Z", "--null-marker=x", "-K:"},
      {"append", "orders:0", "-Z", "--input=json"},
      {"append", "orders:0", "-Z", "--key=k", "v"},
      {"append", "orders:0", "--value-file=f", "v"},
      {"append", "orders:0", "--value-file=f", "--key=k", "--tombstone"},
      {"append", "orders:0", "--value-file=-", "-K:"},
  };
  for (const std::vector<std::string>& words : commands) {
    EXPECT_EQ(Run(words).code, ExitCode::kUsage) << ::testing::PrintToString(words);
  }
}

TEST_F(ImportTest, Topic_TheKeysChooseThePartitions) {
  ServeTopic();
  const Output output = Run({"append", "orders", "-K:", "--batch=3"}, "21:a\nabc:b\n21:c\n");
  EXPECT_EQ(output.out,
            "committed orders:107 offset 0 epoch 4\ncommitted orders:340 offsets 0-1 epoch 4\n");
  for (const v1::AppendRequest& request : node_.append.requests()) {
    EXPECT_EQ(request.topic_id(), 77u);
    EXPECT_EQ(request.partition(), PartitionOfKey(request.records(0).key(), 1000));
  }
  EXPECT_EQ(Run({"append", "orders", "--key=abc", "v"}).out,
            "committed orders:107 offset 0 epoch 4\n");
}

TEST_F(ImportTest, Topic_ALineWithoutAKeyEndsTheInput) {
  ServeTopic();
  const Output output = Run({"append", "orders", "--input=json"}, "{\"keyText\":\"\"}\n{}\n");
  EXPECT_EQ(output.code, ExitCode::kRefused);
  EXPECT_THAT(output.err, HasSubstr("line 2: it has no key"));
  EXPECT_EQ(node_.append.requests().size(), 1u);
}

TEST_F(ImportTest, Topic_AFailedPartitionIsNotCalledAnExactEnd) {
  ServeTopic();
  node_.append.Always([](auto* context, const v1::AppendRequest& request, auto* answer) {
    if (request.partition() != 340) return CommitAt(0)(context, request, answer);
    return ToStatus(AsRefused({google::rpc::FAILED_PRECONDITION, "RESTORING", "no"}));
  });
  const Output output = Run({"append", "orders", "-K:", "--batch=3"}, "abc:a\n21:b\nabc:c\n");
  EXPECT_EQ(output.code, ExitCode::kRefused);
  EXPECT_THAT(output.err, HasSubstr("append to orders:340: line 2: refused"));
  EXPECT_THAT(output.err, HasSubstr("tail -n +2 FILE repeats those"));
}

TEST_F(ImportTest, Topic_MustExist) {
  Fail(node_.describe_topic, {google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION", "no"});
  EXPECT_EQ(Run({"append", "orders", "--key=k", "v"}).code, ExitCode::kNotFound);
}

}  // namespace
}  // namespace quorum::client::quorumctl
