// The messages of a Tail as bytes. Whole batches are sent as they are stored, as in Fetch.
//
// Thread: any.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <optional>
#include <string>

#include "quorum/v1/log.pb.h"
#include "service/transport/log/image_cursor.h"
#include "service/transport/log/tail_plan.h"

namespace quorum::transport {

grpc::ByteBuffer EncodeTailRecords(const TailRecords& records,
                                   std::optional<Offset> high_watermark);
grpc::ByteBuffer EncodeImagePage(ImagePage page, std::string resume_token);
grpc::ByteBuffer EncodeTailMessage(const v1::TailResponse& message);

}  // namespace quorum::transport
