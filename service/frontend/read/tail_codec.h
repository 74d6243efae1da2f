// The messages of a Tail as bytes. Whole batches are sent as they are stored, as in Fetch.
//
// Thread: any.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/slice.h>

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/image_cursor.h"
#include "service/frontend/read/tail_plan.h"

namespace quorum::frontend {

grpc::ByteBuffer EncodeTailRecords(const TailRecords& records,
                                   std::optional<Offset> high_watermark);
// `position` and `high_watermark` are only for restored records.
grpc::ByteBuffer EncodeImagePage(ImagePage page, std::string resume_token,
                                 std::optional<OffsetAndEpoch> position = std::nullopt,
                                 std::optional<Offset> high_watermark = std::nullopt);

std::string FlatBytes(const grpc::ByteBuffer& message);
// Parses an encoded v1::TailResponse without its batches, text records or snapshot data. The result
// is empty if the message is malformed.
v1::TailResponse OutlineOf(absl::string_view message);

// Adds an entry to the bytes of a v1::TailManyResponse. `response` is the encoded field of that
// name, which is not copied; null if `entry` is whole.
void AddTailEntry(const v1::TailManyResponse::Entry& entry, const grpc::ByteBuffer* response,
                  std::vector<grpc::Slice>* message);

}  // namespace quorum::frontend
