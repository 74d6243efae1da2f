// Records that are decoded from the bytes of a request equal those that protobuf would parse.

#include "service/frontend/write/wire_records.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "quorum/v1/log.pb.h"
#include "service/rpc/dispatch/methods.h"

namespace quorum::frontend {
namespace {

class WireRecordsTest : public testing::Test {
 protected:
  std::optional<CallError> Parse(const std::string& wire) {
    wire_ = wire;
    records_.clear();
    return ParseAppend(RequestReader(parser_, nullptr), wire_, &parsed_, &records_, nullptr);
  }

  // Decodes the records of one batch into `decoded_`.
  std::optional<CallError> Decode(size_t batch) {
    decoded_.clear();
    return records_.at(batch).ForEach(limits_, [this](const RecordFields& record) {
      decoded_.push_back(record);
      return std::optional<CallError>();
    });
  }

  const RequestParser parser_{MethodAt("/quorum.v1.LogService/AppendBatch"),
                              *v1::AppendBatchRequest::descriptor(), size_t{64} << 20};
  ClientLimits limits_;
  v1::AppendBatchRequest request_;
  std::string wire_;
  v1::AppendBatchRequest parsed_;
  std::vector<WireRecords> records_;
  std::vector<RecordFields> decoded_;
};

TEST_F(WireRecordsTest, OddTagsLengthsAndGroupsAreJudgedAsByProtobuf) {
  using std::string_literals::operator""s;
  for (const std::string& bytes : {
           "\xf8\xff\xff\xff\x7f\x01"s,      // A tag that overflows.
           "\xf8\x80\x80\x80\x80\x00\x01"s,  // A tag of six bytes.
           "\x0a\x80\x80\x80\x80\x80\x00"s,  // A length of six bytes.
           "\x7b\x74"s,                      // A group that ends with another number.
           "\x7b\x73\x74\x7c"s,
       }) {
    const std::string topic = "\x12"s + static_cast<char>(bytes.size() + 2) + "\x12" +
                              static_cast<char>(bytes.size()) + bytes;
    const std::string wire = "\x0a"s + static_cast<char>(topic.size()) + topic;
    EXPECT_EQ(!Parse(wire).has_value() && !Decode(0).has_value(), request_.ParseFromString(wire))
        << testing::PrintToString(bytes);
  }
}

TEST_F(WireRecordsTest, EachBatchGetsItsOwnRecordsOfEitherKind) {
  v1::AppendBatchRequest::Partition* plain = request_.add_topics()->add_partitions();
  plain->set_expected_offset(7);
  plain->add_records();
  v1::Record* record = plain->add_records();
  record->set_key("");
  record->set_value("\xff");
  record->set_timestamp_ms(-1);
  record->add_headers()->set_name("h");
  request_.add_topics()->set_topic("empty");
  v1::TextRecord* text = request_.add_topics()->add_partitions()->add_text_records();
  text->set_key("");
  text->set_binary_value("\xff");
  text->set_timestamp_ms(-1);
  text->add_headers()->set_name("h");
  const RecordFields full{"", "\xff", {{"h", std::nullopt}}, -1};

  ASSERT_FALSE(Parse(request_.SerializeAsString()).has_value());
  EXPECT_EQ(parsed_.topics(0).partitions(0).expected_offset(), 7);
  EXPECT_EQ(parsed_.topics(0).partitions(0).records_size(), 0);
  ASSERT_EQ(records_.size(), 2u);
  ASSERT_FALSE(Decode(0).has_value());
  EXPECT_TRUE(decoded_ == (std::vector<RecordFields>{RecordFields(), full}));
  ASSERT_FALSE(Decode(1).has_value());
  EXPECT_TRUE(decoded_ == std::vector<RecordFields>(1, full));

  std::string forwarded;
  records_[0].AppendTo(&forwarded);
  plain->clear_expected_offset();
  EXPECT_EQ(forwarded, plain->SerializeAsString());
}

TEST_F(WireRecordsTest, TextThatIsNotUtf8IsRefused) {
  request_.add_topics()->add_partitions()->add_text_records()->set_value("?");
  std::string wire = request_.SerializeAsString();
  wire.back() = '\xff';
  ASSERT_FALSE(Parse(wire).has_value());
  EXPECT_TRUE(Decode(0).has_value());
}

TEST_F(WireRecordsTest, HeadersAreNotDecodedBeyondTheSizeOfARecordOrOfTheMemory) {
  v1::Record* record = request_.add_topics()->add_partitions()->add_records();
  for (int i = 0; i < 1'000; ++i) record->add_headers()->set_name("h");
  ASSERT_FALSE(Parse(request_.SerializeAsString()).has_value());
  EXPECT_FALSE(Decode(0).has_value());
  limits_.memory_max = 100'000;
  EXPECT_TRUE(Decode(0).has_value());
  limits_.record_bytes_max = 1'000;
  const std::optional<CallError> error = Decode(0);
  ASSERT_TRUE(error.has_value());
  EXPECT_EQ(error->reason(), v1::ERROR_REASON_RECORD_TOO_LARGE);
}

}  // namespace
}  // namespace quorum::frontend
