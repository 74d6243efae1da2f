// Helpers for grpc::ByteBuffer, the serialized form in which gRPC carries a message.
//
// Thread: any.

#pragma once

#include <google/protobuf/message_lite.h>
#include <grpc/byte_buffer.h>
#include <grpcpp/support/byte_buffer.h>

#include <type_traits>

namespace quorum {

// Returns the bytes of `message`.
grpc::ByteBuffer Serialized(const google::protobuf::MessageLite& message);

// Returns the bytes of a valid, uncompressed buffer in one piece.
grpc::Slice Flattened(const grpc::ByteBuffer& buffer);

// The C structure of a buffer, which is null if the buffer is not valid. ByteBuffer has no getter
// for it, but it is its only member.
inline grpc_byte_buffer*& CoreOf(grpc::ByteBuffer& buffer) {
  static_assert(std::is_standard_layout_v<grpc::ByteBuffer>);
  static_assert(sizeof(grpc::ByteBuffer) == sizeof(void*));
  return *reinterpret_cast<grpc_byte_buffer**>(&buffer);
}

}  // namespace quorum
