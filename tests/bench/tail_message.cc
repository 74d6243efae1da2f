#include "tests/bench/tail_message.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>
#include <grpcpp/support/proto_buffer_reader.h>

#include "quorum/v1/log.pb.h"
#include "quorum/v1/record.pb.h"

namespace quorum::bench {
namespace {

using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;

// Moves to the value of the next field with this number.
bool SeekField(CodedInputStream* input, int number) {
  for (uint32_t tag = input->ReadTag(); tag != 0; tag = input->ReadTag()) {
    if (WireFormatLite::GetTagFieldNumber(tag) == number) return true;
    if (!WireFormatLite::SkipField(input, tag)) return false;
  }
  return false;
}

// Moves into the message in the next field with this number.
bool EnterField(CodedInputStream* input, int number) {
  if (!SeekField(input, number)) return false;
  // The caller never leaves the field, so it needs no earlier limit.
  static_cast<void>(input->ReadLengthAndPushLimit());
  return true;
}

}  // namespace

std::optional<int64_t> TimeOfFirstBatch(grpc::ByteBuffer* message) {
  grpc::ProtoBufferReader reader(message);
  CodedInputStream input(&reader);
  uint64_t time_ms = 0;
  if (EnterField(&input, v1::TailResponse::kRecordsFieldNumber) &&
      EnterField(&input, v1::TailResponse::Records::kBatchesFieldNumber) &&
      SeekField(&input, v1::RecordBatch::kBaseTimestampMsFieldNumber) &&
      input.ReadVarint64(&time_ms)) {
    return static_cast<int64_t>(time_ms);
  }
  return std::nullopt;
}

}  // namespace quorum::bench
