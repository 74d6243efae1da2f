// In JSON, protobuf writes bytes as base64, which is hard to read and write for people. So a caller
// may append records as text, and may ask for text when it reads. These functions convert between
// the two forms. Only the node that the client has called converts: other nodes and the log only
// see `records`.
//
// Thread: pure functions.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <optional>

#include "quorum/v1/log.pb.h"
#include "service/transport/common/call_error.h"

namespace quorum::transport {

// Turns `texts` into `records`, and leaves `texts` empty. Returns an error if the append has both
// kinds.
std::optional<CallError> TakeTextRecords(google::protobuf::RepeatedPtrField<v1::TextRecord>* texts,
                                         google::protobuf::RepeatedPtrField<v1::Record>* records);

// Returns the record as text, with its offset and its leader epoch. Keys and values that are not
// UTF-8 stay bytes.
v1::TextRecord TextRecordOf(const v1::RecordBatch& batch, v1::Record record);

// Returns a message of a Tail with its records as text. A message without records stays as it is.
// Returns nothing if the message cannot be parsed.
std::optional<grpc::ByteBuffer> TailMessageAsText(grpc::ByteBuffer message);

}  // namespace quorum::transport
