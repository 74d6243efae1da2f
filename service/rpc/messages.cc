#include "service/rpc/messages.h"

#include <grpcpp/support/slice.h>

#include "base/check.h"

namespace quorum {

grpc::ByteBuffer Serialized(const google::protobuf::MessageLite& message) {
  grpc_slice bytes = grpc_slice_malloc(message.ByteSizeLong());
  const uint8_t* const end = message.SerializeWithCachedSizesToArray(GRPC_SLICE_START_PTR(bytes));
  CHECK(end == GRPC_SLICE_END_PTR(bytes));
  const grpc::Slice slice(bytes, grpc::Slice::STEAL_REF);
  return grpc::ByteBuffer(&slice, 1);
}

grpc::Slice Flattened(const grpc::ByteBuffer& buffer) {
  grpc::Slice flat;
  CHECK(buffer.TrySingleSlice(&flat).ok() || buffer.DumpToSingleSlice(&flat).ok());
  return flat;
}

}  // namespace quorum
