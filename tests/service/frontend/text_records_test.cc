// Records as text over a real connection: the records that the log and a reader get, and the
// warning for a tool that sends text where base64 is expected.

#include "service/frontend/read/text_records.h"

#include <grpcpp/create_channel.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {
namespace {

constexpr char kTyped[] = "\xb5\xeb\x2d";

class TextRecordsTest : public testing::Test {
 protected:
  TextRecordsTest() {
    node_.shards.on_call = [this](shard::ShardCall call) {
      auto append = std::get<shard::AppendCall>(std::move(call));
      EXPECT_TRUE(appended_.ParseFromString(append.draft.records));
      ++appends_;
      append.done(Committed(7, 1));
    };
  }

  // Returns a client with this user agent.
  std::unique_ptr<v1::LogService::Stub> Caller(const std::string& agent) const {
    grpc::ChannelArguments arguments;
    arguments.SetUserAgentPrefix(agent);
    return v1::LogService::NewStub(
        grpc::CreateCustomChannel(node_.Address(), grpc::InsecureChannelCredentials(), arguments));
  }

  static v1::AppendRequest Request() {
    v1::AppendRequest request;
    request.set_topic("orders");
    request.set_partition(0);
    return request;
  }

  grpc::Status Append(v1::LogService::Stub* stub, const v1::AppendRequest& request,
                      const std::string& quorum_bytes = "") {
    grpc::ClientContext context;
    if (!quorum_bytes.empty()) context.AddMetadata("quorum-bytes", quorum_bytes);
    return stub->Append(&context, request, &response_);
  }

  // The answer to the last Append.
  v1::AppendResponse response_;
  ClientNode node_{1};
  // The records of the last append, as the shard got them.
  v1::RecordBatch appended_;
  int appends_ = 0;
};

TEST_F(TextRecordsTest, TheLogGetsTheSameRecords) {
  v1::AppendRequest request = Request();
  v1::TextRecord* text = request.add_text_records();
  text->set_key("k1");
  text->set_value("Grüße");
  text->set_timestamp_ms(5);
  text->set_offset(99);
  text->add_headers()->set_name("h");
  text->mutable_headers(0)->set_value("1");
  request.add_text_records()->set_binary_value("\xff");
  request.add_text_records()->set_key("gone");
  ASSERT_TRUE(Append(&node_.log(), request).ok());
  ASSERT_EQ(appended_.records_size(), 3);
  EXPECT_EQ(appended_.records(0).key(), "k1");
  EXPECT_EQ(appended_.records(0).value(), "Grüße");
  EXPECT_EQ(appended_.records(0).timestamp_ms(), 5);
  EXPECT_EQ(appended_.records(0).headers(0).name(), "h");
  EXPECT_EQ(appended_.records(0).headers(0).value(), "1");
  EXPECT_FALSE(appended_.records(1).has_key());
  EXPECT_EQ(appended_.records(1).value(), "\xff");
  EXPECT_FALSE(appended_.records(2).has_value()) << "a tombstone";
}

TEST_F(TextRecordsTest, BothKindsAreRefused) {
  v1::AppendRequest request = Request();
  request.add_text_records()->set_value("a");
  request.add_records()->set_value("b");
  const google::rpc::Status error = RpcStatusOf(Append(&node_.log(), request));
  EXPECT_TRUE(HasReason(error, v1::ERROR_REASON_INVALID_REQUEST));
  EXPECT_TRUE(IsRefused(error));
  EXPECT_EQ(appends_, 0);
}

TEST_F(TextRecordsTest, EachEntryOfABatchHasItsOwnKind) {
  v1::AppendBatchRequest request;
  auto* topic = request.add_topics();
  topic->set_topic("orders");
  for (uint32_t index = 0; index < 3; ++index) topic->add_partitions()->set_partition(index);
  topic->mutable_partitions(0)->add_text_records()->set_value("text");
  topic->mutable_partitions(1)->add_records()->set_value(kTyped);
  topic->mutable_partitions(2)->add_records()->set_value("bytes");
  grpc::ClientContext context;
  v1::AppendBatchResponse response;
  ASSERT_TRUE(Caller("grpcurl/v1.9.3")->AppendBatch(&context, request, &response).ok());
  EXPECT_TRUE(response.topics(0).partitions(0).has_committed());
  EXPECT_TRUE(response.topics(0).partitions(1).has_committed());
  EXPECT_TRUE(response.topics(0).partitions(1).has_warning());
  EXPECT_TRUE(response.topics(0).partitions(2).has_committed());
  EXPECT_FALSE(response.topics(0).partitions(2).has_warning());
}

TEST_F(TextRecordsTest, ToolsThatTakeJsonAreWarnedOfUnencodedText) {
  v1::AppendRequest request = Request();
  request.add_records()->set_value(kTyped);
  for (const char* tool :
       {"grpcurl/v1.9.3", "grpcui/1", "grpc-go-connect/1.1 (go1.21; buf/1.50.0)"}) {
    const auto caller = Caller(tool);
    ASSERT_TRUE(Append(caller.get(), request).ok()) << tool;
    EXPECT_EQ(appended_.records(0).value(), kTyped);
    EXPECT_NE(response_.warning().find("b5eb2d"), std::string::npos) << tool;
    EXPECT_NE(response_.warning().find("text_records"), std::string::npos) << tool;
  }
  EXPECT_EQ(appends_, 3);
}

TEST_F(TextRecordsTest, TheSameBytesGetNoWarningWhenTheyAreMeant) {
  v1::AppendRequest request = Request();
  request.add_records()->set_value(kTyped);
  EXPECT_TRUE(Append(&node_.log(), request).ok());
  EXPECT_FALSE(response_.has_warning()) << "from a program";
  EXPECT_TRUE(Append(Caller("grpcurl/v1.9.3").get(), request, "base64").ok());
  EXPECT_FALSE(response_.has_warning());
  EXPECT_TRUE(Append(Caller("grpcurl/v1.9.3").get(), request, "yes").ok());
  EXPECT_TRUE(response_.has_warning());
}

TEST(TextRecordOfTest, BytesThatAreNoTextStayBytes) {
  v1::RecordBatch batch;
  batch.set_base_offset(10);
  batch.set_leader_epoch(3);
  batch.set_base_timestamp_ms(1000);
  v1::Record record;
  record.set_key("k\xff");
  record.set_value("v");
  record.set_offset_delta(2);
  record.add_headers()->set_name("bare");
  record.add_headers()->set_name("h");
  record.mutable_headers(1)->set_value("\xfe");
  const v1::TextRecord text = TextRecordOf(batch, record);
  EXPECT_EQ(text.binary_key(), "k\xff");
  EXPECT_EQ(text.value(), "v");
  EXPECT_EQ(text.offset(), 12);
  EXPECT_EQ(text.leader_epoch(), 3);
  EXPECT_EQ(text.timestamp_ms(), 1000);
  EXPECT_EQ(text.headers(0).value_kind_case(), v1::TextHeader::VALUE_KIND_NOT_SET);
  EXPECT_EQ(text.headers(1).binary_value(), "\xfe");
  EXPECT_EQ(TextRecordOf(batch, v1::Record()).value_kind_case(),
            v1::TextRecord::VALUE_KIND_NOT_SET);
}

}  // namespace
}  // namespace quorum::frontend
