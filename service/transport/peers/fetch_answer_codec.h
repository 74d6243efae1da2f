// Writes and reads the answers of Fetch (quorum.v1.FetchResponse) without parsing their record
// batches (docs/adr/0007).
//
// A leader sends the same bytes of a batch to each follower. The generated classes of protobuf
// would parse and copy each record each time, and would compute new bytes that need not match the
// checksum. So this codec sends a batch as the bytes that its leader has stored, and reads it with
// RecordBatch::Parse, which checks the checksum once. The generated classes write and read all
// other fields.
//
// Thread: any.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::transport {

// `addresses` are the addresses of the leaders that the entries name.
grpc::ByteBuffer EncodeFetchAnswer(const shard::PeerIdentity& responder,
                                   const shard::FetchAnswer& answer,
                                   const std::vector<KnownAddress>& addresses = {});

// Fails with INVALID_ARGUMENT if the answer is malformed. No part of it may be used then. If a
// batch is damaged, or belongs to another partition, its entry ends with the batch before it.
absl::StatusOr<shard::LaneResponse> DecodeFetchAnswer(const grpc::ByteBuffer& buffer);
absl::StatusOr<shard::LaneResponse> DecodeFetchAnswer(absl::string_view bytes);

// Reads only the field `more`.
bool FetchAnswerHasMore(const grpc::ByteBuffer& buffer);

}  // namespace quorum::transport
