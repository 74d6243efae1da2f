// `quorumctl append` against a scripted node.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <sstream>
#include <string>
#include <vector>

#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::HasSubstr;

TEST_F(QuorumctlTest, Append_FromWordsIsOneBatch) {
  node_.append.Always(CommitAt(17, 2, 4));
  const Output one = Run({"append", "orders:0", "v1", "--key=k1"});
  EXPECT_EQ(one.code, ExitCode::kDone);
  EXPECT_EQ(one.out, "committed orders:0 offset 17 epoch 4\n");
  EXPECT_EQ(one.err, "1 committed, 0 refused, 0 unknown\n");
  EXPECT_EQ(Run({"append", "orders:0", "v1", "v2", "v3"}).out,
            "committed orders:0 offsets 17-19 epoch 4\n");
  EXPECT_EQ(Run({"append", "orders:0", "v1", "-o", "json"}).out,
            "{\"topic\":\"orders\",\"partition\":0,\"outcome\":\"committed\",\"baseOffset\":\"17\","
            "\"recordCount\":1,\"leaderEpoch\":\"4\",\"leaderId\":2,\"duplicate\":false,"
            "\"lastOffset\":\"17\"}\n");
  const auto requests = node_.append.requests();
  ASSERT_EQ(requests.size(), 3u);
  EXPECT_EQ(requests[0].records(0).key(), "k1");
  EXPECT_FALSE(requests[1].records(0).has_key());
  EXPECT_EQ(requests[1].records_size(), 3);
}

TEST_F(QuorumctlTest, Append_Tombstone) {
  node_.append.Always(CommitAt(1));
  EXPECT_EQ(Run({"append", "orders:0", "--key=k", "--tombstone"}).code, ExitCode::kDone);
  const auto requests = node_.append.requests();
  ASSERT_EQ(requests.size(), 1u);
  ASSERT_EQ(requests[0].records_size(), 1);
  EXPECT_FALSE(requests[0].records(0).has_value());
}

TEST_F(QuorumctlTest, Append_FromLines) {
  node_.append.Then(CommitAt(0, 2, 4));
  node_.append.Then(CommitAt(2, 2, 4));
  const Output output = Run({"append", "orders:0", "--batch=2", "--verbose"}, "a\n\nc");
  EXPECT_EQ(output.code, ExitCode::kDone);
  EXPECT_EQ(output.out,
            "committed orders:0 offsets 0-1 epoch 4\n"
            "committed orders:0 offset 2 epoch 4\n");
  EXPECT_EQ(output.err, "3 committed, 0 refused, 0 unknown\n");
  // The producer decides into how many calls it puts the records.
  std::vector<std::string> values;
  for (const v1::AppendRequest& request : node_.append.requests()) {
    for (const v1::Record& record : request.records()) {
      EXPECT_TRUE(record.has_value()) << "an empty line is an empty value";
      values.push_back(record.value());
    }
  }
  EXPECT_THAT(values, ::testing::ElementsAre("a", "", "c"));
}

TEST_F(QuorumctlTest, Append_OfManyLinesPrintsOneLine) {
  node_.append.Then(CommitAt(17, 2, 4));
  node_.append.Then(CommitAt(30, 2, 5));
  // Two such lines do not fit into one batch.
  const std::string line = std::string(300'000, 'v') + "\n";
  const Output output = Run({"append", "orders:0"}, line + line);
  EXPECT_EQ(output.code, ExitCode::kDone);
  EXPECT_EQ(output.out, "committed orders:0 offsets 17-30 (2 records) epochs 4-5\n");
  EXPECT_EQ(output.err, "2 committed, 0 refused, 0 unknown\n");
}

TEST_F(QuorumctlTest, Append_OfManyLinesAsJsonPrintsOneObjectPerBatch) {
  node_.append.Then(CommitAt(17, 2, 4));
  node_.append.Then(CommitAt(19, 2, 4));
  EXPECT_EQ(Run({"append", "orders:0", "--batch=2", "-o", "json"}, "a\nb\nc\n").out,
            R"({"topic":"orders","partition":0,"outcome":"committed","baseOffset":"17",)"
            R"("recordCount":2,"leaderEpoch":"4","leaderId":2,"duplicate":false,"lastOffset":"18"})"
            "\n"
            R"({"topic":"orders","partition":0,"outcome":"committed","baseOffset":"19",)"
            R"("recordCount":1,"leaderEpoch":"4","leaderId":2,"duplicate":false,"lastOffset":"19"})"
            "\n");
}

TEST_F(QuorumctlTest, Append_TheEnvironmentCanAskForTheSummary) {
  node_.append.Then(CommitAt(17, 2, 4));
  node_.append.Then(CommitAt(19, 2, 4));
  setenv("QUORUM_APPEND_SUMMARY", "1", /*overwrite=*/1);
  const Output output = Run({"append", "orders:0", "--batch=2", "-o", "json"}, "a\nb\nc\n");
  unsetenv("QUORUM_APPEND_SUMMARY");
  EXPECT_EQ(output.out,
            R"({"topic":"orders","partition":0,"outcome":"committed","baseOffset":"17",)"
            R"("recordCount":3,"leaderEpoch":"4","lastOffset":"19"})"
            "\n");
}

TEST_F(QuorumctlTest, Append_SummaryAsJsonHasOneObjectPerOutcome) {
  node_.append.Always(CommitAt(17, 2, 4));
  EXPECT_EQ(Run({"append", "orders:0", "--batch=10", "--summary", "-o", "json"}, "a\nb\n").out,
            "{\"topic\":\"orders\",\"partition\":0,\"outcome\":\"committed\",\"baseOffset\":\"17\","
            "\"recordCount\":2,\"leaderEpoch\":\"4\",\"lastOffset\":\"18\"}\n");
  Fail(node_.append, AsRefused({google::rpc::INVALID_ARGUMENT, "INVALID_REQUEST", "no"}));
  EXPECT_EQ(Run({"append", "orders:0", "--batch=10", "--summary", "-o", "json"}, "a\nb\n").out,
            "{\"topic\":\"orders\",\"partition\":0,\"outcome\":\"refused\","
            "\"code\":\"INVALID_ARGUMENT\",\"reason\":\"INVALID_REQUEST\",\"message\":\"no\","
            "\"recordCount\":2}\n");
}

TEST_F(QuorumctlTest, Append_KeyOfEachLine) {
  node_.append.Always(CommitAt(0));
  EXPECT_EQ(
      Run({"append", "orders:0", "-K", ":", "-H", "h=1", "--batch=9"}, "k1:a:b\n:c\nk3:\n").code,
      ExitCode::kDone);
  const auto requests = node_.append.requests();
  ASSERT_EQ(requests.size(), 1u);
  ASSERT_EQ(requests[0].records_size(), 3);
  EXPECT_EQ(requests[0].records(0).key(), "k1");
  EXPECT_EQ(requests[0].records(0).value(), "a:b");
  EXPECT_EQ(requests[0].records(0).headers(0).name(), "h");
  EXPECT_EQ(requests[0].records(0).headers(0).value(), "1");
  EXPECT_TRUE(requests[0].records(1).has_key());
  EXPECT_EQ(requests[0].records(2).key(), "k3");
  EXPECT_TRUE(requests[0].records(2).has_value());
}

TEST_F(QuorumctlTest, Append_EndsTheInputAtALineThatIsNoRecord) {
  node_.append.Always(CommitAt(0));
  const Output output = Run({"append", "orders:0", "-K", ":"}, "k1:a\nno key\nk3:c\n");
  EXPECT_EQ(output.code, ExitCode::kRefused);
  EXPECT_EQ(
      output.err,
      "quorumctl: append to orders:0: invalid input\n"
      "  why: line 2: it has no key, because the separator \":\" is missing\n"
      "  do:  correct that line, then append it and the lines after it; the lines before it are "
      "counted below\n"
      "1 committed, 0 refused, 0 unknown\n");
}

TEST_F(QuorumctlTest, Append_ReadsTheOutputOfTail) {
  v1::TailResponse message = RecordsMessage(5, 7, 8);
  auto* batch = message.mutable_records()->mutable_batches(0);
  batch->mutable_records(0)->set_key(std::string("\0\xff", 2));
  batch->mutable_records(0)->add_headers()->set_name("bare");
  v1::Header* header = batch->mutable_records(0)->add_headers();
  header->set_name("h");
  header->set_value("1");
  batch->mutable_records(1)->set_value("");
  batch->mutable_records(2)->set_key("gone");
  batch->mutable_records(2)->clear_value();
  node_.tail.Always([message](grpc::ServerContext*, const v1::TailRequest&, TailWriter writer) {
    writer->Write(message);
    return grpc::Status::OK;
  });
  const std::string printed = Run({"tail", "orders:0", "--until-end", "-o", "json"}).out;
  node_.append.Always(CommitAt(0));
  ASSERT_EQ(Run({"append", "copy:0", "--input=json", "--batch=3"}, printed).code, ExitCode::kDone);
  const auto requests = node_.append.requests();
  ASSERT_EQ(requests.size(), 1u);
  ASSERT_EQ(requests[0].records_size(), 3);
  for (int i = 0; i < 3; ++i) {
    v1::Record wanted = batch->records(i);
    wanted.clear_offset_delta();
    wanted.set_timestamp_ms(1'700'000'000'000);
    EXPECT_EQ(requests[0].records(i).SerializeAsString(), wanted.SerializeAsString()) << i;
  }
}

TEST_F(QuorumctlTest, Append_RefusesJsonThatIsNoRecord) {
  const std::vector<std::pair<std::string, std::string>> lines = {
      {"hello", "it is not a JSON object"},
      {"[1]", "it is not a JSON object"},
      {R"({"vlaue":"djE="})", "a record has no member \"vlaue\""},
      {R"({"value":"hello"})", "\"value\" is not base64"},
      {R"({"value":7})", "\"value\" is not base64"},
      {R"({"key":"a b="})", "\"key\" is not base64"},
      {R"({"timestampMs":"soon"})", "\"timestampMs\" is not a number"},
      {R"({"headers":[{"value":"djE="}]})", "a header has no \"name\""},
  };
  for (const auto& [line, why] : lines) {
    const Output output = Run({"append", "orders:0", "--input=json"}, line + "\n");
    EXPECT_EQ(output.code, ExitCode::kRefused) << line;
    EXPECT_THAT(output.err, HasSubstr("line 1: " + why)) << line;
  }
  EXPECT_TRUE(node_.append.requests().empty());
}

// A pipe whose reader waits until the node has received so many records.
class SlowPipe : public std::stringbuf {
 public:
  SlowPipe(FakeNode& node, int records) : node_(node), records_(records) {}

 protected:
  std::streamsize xsputn(const char* text, std::streamsize count) override {
    for (size_t calls = 1; Records() < records_ && node_.append.Await(calls); ++calls) {
    }
    EXPECT_GE(Records(), records_) << "appends must not wait for the reader of the output";
    return std::stringbuf::xsputn(text, count);
  }

 private:
  int Records() {
    int records = 0;
    for (const v1::AppendRequest& request : node_.append.requests()) {
      records += request.records_size();
    }
    return records;
  }

  FakeNode& node_;
  const int records_;
};

TEST_F(QuorumctlTest, Append_DoesNotWaitForTheReaderOfItsOutput) {
  node_.append.Always(CommitAt(0, 2, 4));
  std::string lines;
  for (int i = 0; i < 300; ++i) lines += "a line\n";
  std::istringstream input(lines);
  std::ostringstream err;
  SlowPipe pipe(node_, 300);
  std::ostream out(&pipe);
  Streams streams{input, out, err};
  EXPECT_EQ(RunQuorumctl({"append", "orders:0", "-v", "--bootstrap=" + node_.address()}, streams),
            0);
  EXPECT_EQ(err.str(), "300 committed, 0 refused, 0 unknown\n");
  const std::string text = pipe.str();
  EXPECT_EQ(std::count(text.begin(), text.end(), '\n'), 300);
}

TEST_F(QuorumctlTest, Append_RepeatsAfterALostAnswer) {
  node_.append.Then(
      [](auto...) { return grpc::Status(grpc::StatusCode::UNAVAILABLE, "Socket closed"); });
  node_.append.Always(CommitAt(0, 2, 4));
  const Output output = Run({"append", "orders:0"}, "a\n");
  EXPECT_EQ(output.code, ExitCode::kDone);
  EXPECT_EQ(output.out, "committed orders:0 offset 0 epoch 4\n");
  EXPECT_EQ(output.err, "1 committed, 0 refused, 0 unknown\n");
  const auto requests = node_.append.requests();
  ASSERT_EQ(requests.size(), 2u);
  EXPECT_EQ(requests[0].producer().base_sequence(), requests[1].producer().base_sequence());
}

TEST_F(QuorumctlTest, Append_WithoutAnAnswerIsUnknownAtTheTimeout) {
  FakeError unknown{google::rpc::DEADLINE_EXCEEDED, "COMMIT_UNKNOWN", "not known to be committed"};
  unknown.retry_delay_ms = 1000;
  Fail(node_.append, unknown);
  const Output output = Run({"append", "orders:0", "--timeout=1900ms"}, "a\nb\nc\n");
  EXPECT_EQ(output.code, ExitCode::kUnknown);
  EXPECT_EQ(output.out, "");
  EXPECT_THAT(output.err, ::testing::StartsWith(
                              "quorumctl: append to orders:0: line 1: outcome unknown\n"
                              "  why: COMMIT_UNKNOWN: not known to be committed (attempts: "));
  EXPECT_THAT(
      output.err,
      ::testing::EndsWith(
          "\n  do:  check the outcome before you retry: quorumctl tail orders:0 --until-end\n"
          "  log: all lines before line 1 are committed, and perhaps the next ones, in order and "
          "without a gap\n"
          "0 committed, 0 refused, 3 unknown\n"));
}

TEST_F(QuorumctlTest, Append_OneFailureEndsTheInput) {
  Fail(node_.append, AsRefused({google::rpc::INVALID_ARGUMENT, "INVALID_REQUEST", "no"}));
  std::string lines;
  // More than the producer takes before it learns of the first refusal.
  const std::string line(100'000, 'v');
  for (int i = 0; i < 2000; ++i) lines += line + "\n";
  const Output output = Run({"append", "orders:0"}, lines);
  EXPECT_EQ(output.code, ExitCode::kRefused);
  EXPECT_THAT(output.err, HasSubstr("\n0 committed, "));
  EXPECT_THAT(output.err, ::testing::Not(HasSubstr(" 2000 refused")));
}

TEST_F(QuorumctlTest, Append_ExpectedOffset) {
  Fail(node_.append,
       AsRefused(
           {google::rpc::ABORTED, "OFFSET_MISMATCH", "the log ends at 9", {{"log_end", "9"}}}));
  const Output output = Run({"append", "orders:0", "v", "--expected-offset=7"});
  EXPECT_EQ(output.code, ExitCode::kRefused);
  EXPECT_EQ(output.err,
            "quorumctl: append to orders:0: refused, nothing was changed\n"
            "  why: OFFSET_MISMATCH: the log ends at 9\n"
            "  do:  read the new records, then use the new end as --expected-offset: "
            "quorumctl tail orders:0 --until-end\n"
            "0 committed, 1 refused, 0 unknown\n");
  ASSERT_EQ(node_.append.requests().size(), 1u);
  EXPECT_EQ(node_.append.requests()[0].expected_offset(), 7);
}

TEST_F(QuorumctlTest, Append_AsANamedProducer) {
  Fail(node_.append, AsRefused({google::rpc::FAILED_PRECONDITION,
                                "PRODUCER_FENCED",
                                "epoch 3 is the newest",
                                {{"producer_epoch", "3"}}}));
  const Output output = Run({"append", "orders:0", "v", "--producer=controller"});
  EXPECT_EQ(output.code, ExitCode::kRefused);
  EXPECT_THAT(output.err, HasSubstr("a newer producer with this name has fenced it"));
  ASSERT_EQ(node_.init_producer.requests().size(), 1u);
  EXPECT_EQ(node_.init_producer.requests()[0].name(), "controller");
}

TEST_F(QuorumctlTest, Append_NoInputIsDone) {
  const Output output = Run({"append", "orders:0"});
  EXPECT_EQ(output.code, ExitCode::kDone);
  EXPECT_EQ(output.err, "0 committed, 0 refused, 0 unknown\n");
}

TEST_F(QuorumctlTest, Append_RefusedWithLeaderHint) {
  Fail(
      node_.append,
      AsRefused({google::rpc::FAILED_PRECONDITION,
                 "FENCED_LEADER_EPOCH",
                 "epoch 3 is over",
                 {{"leader_id", "2"}, {"leader_epoch", "4"}, {"leader_endpoint", "127.0.0.1:9"}}}));
  const Output output = Run({"append", "orders:0", "v", "-o", "json"});
  EXPECT_EQ(output.code, ExitCode::kRefused);
  EXPECT_EQ(output.out,
            "{\"topic\":\"orders\",\"partition\":0,\"outcome\":\"refused\","
            "\"code\":\"FAILED_PRECONDITION\",\"reason\":\"FENCED_LEADER_EPOCH\","
            "\"message\":\"epoch 3 is over\",\"recordCount\":1}\n");
  EXPECT_EQ(output.err,
            "quorumctl: append to orders:0: refused, nothing was changed\n"
            "  why: FENCED_LEADER_EPOCH: epoch 3 is over "
            "(leader: node 2 at 127.0.0.1:9, epoch 4)\n"
            "  do:  see the current state: quorumctl quorum describe orders:0\n"
            "0 committed, 1 refused, 0 unknown\n");
}

TEST_F(QuorumctlTest, Append_NoSuchPartition) {
  Fail(node_.append, AsRefused({google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION", "no"}));
  EXPECT_EQ(Run({"append", "orders:9", "v"}).code, ExitCode::kNotFound);
}

TEST_F(QuorumctlTest, Append_NoNodeReachable) {
  node_.Kill();
  const Output output = Run({"append", "orders:0", "v", "--timeout=300ms"});
  EXPECT_EQ(output.code, ExitCode::kUnreachable);
  EXPECT_EQ(output.err,
            "quorumctl: append to orders:0: timed out\n"
            "  why: UNAVAILABLE: no node could be reached at " +
                node_.address() +
                "\n  do:  nothing was sent; check --bootstrap, and that the nodes are up\n"
                "0 committed, 1 refused, 0 unknown\n");
}

TEST_F(QuorumctlTest, Append_TriesUntilTheTimeout) {
  FakeError no_leader{google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE", "no leader"};
  no_leader.retry_delay_ms = 1000;
  Fail(node_.append, AsRefused(no_leader));
  const Output output = Run({"append", "orders:0", "v", "--timeout=2900ms"});
  EXPECT_EQ(output.code, ExitCode::kRefused) << output.err;
  EXPECT_THAT(output.err, HasSubstr("  why: LEADER_NOT_AVAILABLE: no leader (attempts: "));
  EXPECT_GT(node_.append.requests().size(), 2u);
}

}  // namespace
}  // namespace quorum::client::quorumctl
