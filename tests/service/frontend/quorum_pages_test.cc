// The pages of DescribeQuorum, read by a stub with the default limit of 4 MiB.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {
namespace {

using transport::KeyOf;

class QuorumPagesTest : public testing::Test {
 protected:
  QuorumPagesTest() {
    node_.shards.on_call = [this](shard::ShardCall call) {
      const auto& describe = std::get<shard::DescribeCall>(call);
      shard::PartitionDescription own;
      own.partition = describe.partition;
      own.role = raft::RoleKind::kLeader;
      own.hint = {KeyOf(1), Epoch(3)};
      own.alarm = std::string(alarm_bytes_.load(), 'a');
      time_given_ = describe.deadline - SystemClock().Now();
      describe.done(own);
    };
    request_.add_topics()->set_topic("orders");
    request_.add_topics()->set_topic("nothing");
    v1::DescribeQuorumRequest::Topic* some = request_.add_topics();
    some->set_topic("orders");
    some->add_partitions(2);
    some->add_partitions(0);
  }

  grpc::Status Ask(v1::DescribeQuorumResponse* page) {
    grpc::ClientContext context;
    return node_.admin().DescribeQuorum(&context, request_, page);
  }

  // Returns each entry as the index of its topic and its partition. A bar ends each page.
  std::string Pages() {
    std::string story;
    do {
      v1::DescribeQuorumResponse page;
      const grpc::Status status = Ask(&page);
      EXPECT_TRUE(status.ok()) << status.error_message();
      EXPECT_EQ(page.has_first_topic_index(), request_.page_size() > 0);
      auto index = page.first_topic_index();
      for (const v1::DescribeQuorumResponse::Topic& topic : page.topics()) {
        if (topic.has_error()) absl::StrAppend(&story, index, ":error ");
        for (const auto& entry : topic.partitions()) {
          absl::StrAppend(&story, index, ":", entry.partition(), " ");
        }
        ++index;
      }
      story += "|";
      request_.set_page_token(page.next_page_token());
    } while (!request_.page_token().empty() && story.size() < 200);
    return story;
  }

  std::atomic<size_t> alarm_bytes_{0};
  std::atomic<Duration> time_given_{Duration::max()};
  ClientNode node_{1};
  v1::DescribeQuorumRequest request_;
};

TEST_F(QuorumPagesTest, WithoutAPageSizeTheAnswerIsWhole) {
  EXPECT_EQ(Pages(), "0:0 0:1 0:2 1:error 2:2 2:0 |");
}

TEST_F(QuorumPagesTest, EachEntryComesOnce) {
  request_.set_page_size(2);
  EXPECT_EQ(Pages(), "0:0 0:1 |0:2 1:error |2:2 2:0 |");
  request_.set_page_size(5);
  EXPECT_EQ(Pages(), "0:0 0:1 0:2 1:error 2:2 |2:0 |");
}

TEST_F(QuorumPagesTest, APageEndsBeforeItExceedsTheLimitOfAMessage) {
  request_.set_page_size(100);
  alarm_bytes_ = size_t{3} << 19;
  EXPECT_EQ(Pages(), "0:0 0:1 |0:2 1:error 2:2 |2:0 |");
  alarm_bytes_ = size_t{3} << 20;
  EXPECT_EQ(Pages(), "0:0 |0:1 |0:2 1:error |2:2 |2:0 |");
}

TEST_F(QuorumPagesTest, ManyEntriesStopWaitingInTimeForTheResponse) {
  for (int i = 0; i < 16'000; ++i) request_.mutable_topics(2)->add_partitions(0);
  grpc::ClientContext context;
  context.set_deadline(gpr_time_from_seconds(30, GPR_TIMESPAN));
  v1::DescribeQuorumResponse response;
  ASSERT_TRUE(node_.admin().DescribeQuorum(&context, request_, &response).ok());
  EXPECT_LT(time_given_.load(), std::chrono::seconds(27));
}

TEST_F(QuorumPagesTest, AWrongSizeOrTokenIsRefused) {
  v1::DescribeQuorumResponse page;
  request_.set_page_size(-1);
  EXPECT_EQ(Ask(&page).error_code(), grpc::StatusCode::INVALID_ARGUMENT);
  request_.set_page_size(0);
  request_.set_page_token("0:1");
  EXPECT_EQ(Ask(&page).error_code(), grpc::StatusCode::INVALID_ARGUMENT);
  request_.set_page_size(2);
  for (const char* token : {"orders", "3:0", "-1:0", "0:-1", "0:", "0:1:2", "0:99999999999"}) {
    request_.set_page_token(token);
    EXPECT_EQ(Ask(&page).error_code(), grpc::StatusCode::INVALID_ARGUMENT) << token;
  }
}

}  // namespace
}  // namespace quorum::frontend
