// WireRope builds the bytes of a message without a copy of its large record batches. It copies
// small parts into one buffer. For a large batch it only keeps a reference, which keeps the batch
// alive until gRPC has sent it.
//
// Thread: one; the ByteBuffer it gives may go anywhere.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/slice.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/log/record_batch.h"
#include "base/wire.h"

namespace quorum {

// Returns the size of a length-delimited field of `content` bytes. Its number must be below 16.
size_t DelimitedSize(size_t content);

// Appends a field to `out` in the form in which it was read.
void CopyField(const wire::Field& field, std::string* out);

class WireRope {
 public:
  WireRope() = default;
  WireRope(const WireRope&) = delete;
  WireRope& operator=(const WireRope&) = delete;

  // Adds the tag and the length of the field `number`, which must be below 16. The caller must add
  // `size` bytes of content next.
  void AddPrefix(uint32_t number, size_t size);
  void AddBytes(absl::string_view bytes);
  // Adds `bytes`, which must be one of the batch's forms. Small batches are copied, because that
  // costs less than a reference.
  void AddBatch(const RecordBatch& batch, absl::string_view bytes);

  // Returns everything that was added, and leaves the rope empty.
  grpc::ByteBuffer Finish();

 private:
  void CloseGathered();

  std::string gathered_;
  std::vector<grpc::Slice> slices_;
};

}  // namespace quorum
