#include "service/rpc/wire_rope.h"

#include <google/protobuf/io/coded_stream.h>

#include <string>

#include "base/check.h"

namespace quorum {
namespace {

// Smaller batches are copied. A reference needs its own slice, its own reference count, and its own
// entry in the system call that writes the message, which costs more than a small copy.
constexpr size_t kReferredSizeMin = 4096;

void Release(void* batch) { delete static_cast<RecordBatch*>(batch); }

}  // namespace

size_t DelimitedSize(size_t content) {
  return 1 + google::protobuf::io::CodedOutputStream::VarintSize64(content) + content;
}

void CopyField(const wire::Field& field, std::string* out) {
  switch (field.type) {
    case wire::Type::kVarint:
      return wire::AddVarint(field.number, field.value, out);
    case wire::Type::kFixed64:
      return wire::AddFixed64(field.number, field.value, out);
    case wire::Type::kLengthDelimited:
      return wire::AddBytes(field.number, field.content, out);
    case wire::Type::kFixed32:
      return wire::AddFixed32(field.number, static_cast<uint32_t>(field.value), out);
  }
}

void WireRope::AddPrefix(uint32_t number, size_t size) {
  CHECK_LT(number, 16u);
  wire::AddBytesPrefix(number, size, &gathered_);
}

void WireRope::AddBytes(absl::string_view bytes) { gathered_.append(bytes.data(), bytes.size()); }

void WireRope::AddBatch(const RecordBatch& batch, absl::string_view bytes) {
  if (bytes.size() < kReferredSizeMin) {
    AddBytes(bytes);
    return;
  }
  CloseGathered();
  // The copy shares the bytes and keeps them alive. gRPC does not write to a slice.
  slices_.emplace_back(const_cast<char*>(bytes.data()), bytes.size(), Release,
                       new RecordBatch(batch));
}

grpc::ByteBuffer WireRope::Finish() {
  CloseGathered();
  // gRPC takes a buffer without slices for no message, so an empty message needs an empty slice.
  if (slices_.empty()) slices_.emplace_back();
  grpc::ByteBuffer buffer(slices_.data(), slices_.size());
  slices_.clear();
  return buffer;
}

void WireRope::CloseGathered() {
  if (gathered_.empty()) return;
  slices_.emplace_back(gathered_);
  gathered_.clear();
}

}  // namespace quorum
