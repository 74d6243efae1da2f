// In JSON, protobuf writes bytes as base64, which is hard to read and write for people. So a caller
// may append records as text, and may ask for text when it reads. These functions turn records into
// text, on the node that reads them, because that node must know how many fit into a message.
// wire_records.h reads the text of an append.
//
// Thread: pure functions.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <optional>

#include "quorum/v1/log.pb.h"

namespace quorum::frontend {

// Returns the record as text, with its offset and its leader epoch. Keys and values that are not
// UTF-8 stay bytes.
v1::TextRecord TextRecordOf(const v1::RecordBatch& batch, v1::Record record);

// Returns a message of a Tail with its records as text. A message without records stays as it is.
// Returns nothing if the message cannot be parsed.
std::optional<grpc::ByteBuffer> TailMessageAsText(grpc::ByteBuffer message);

}  // namespace quorum::frontend
