// gRPC can limit decompression too, but its error lacks the promise "refused", so a client could
// not tell that its append is not stored. The server therefore turns that off
// (listener/grpc_server.cc), and messages are decompressed here, up to the limit.

#include <grpc/byte_buffer.h>
#include <zlib.h>

#include <cstddef>
#include <expected>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/rpc/dispatch/request_parser.h"
#include "service/rpc/messages.h"

namespace quorum {
namespace {

// Takes both formats of gRPC, gzip and deflate.
std::expected<std::string, CallError> Decompress(absl::string_view compressed,
                                                 size_t plain_bytes_max) {
  std::string plain;
  constexpr int kEitherFormat = MAX_WBITS + 32;
  z_stream stream{};
  CHECK_EQ(inflateInit2(&stream, kEitherFormat), Z_OK);
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(compressed.data()));
  stream.avail_in = static_cast<uInt>(compressed.size());
  int result = Z_OK;
  while (result == Z_OK && plain.size() <= plain_bytes_max) {
    char piece[16 << 10];
    stream.next_out = reinterpret_cast<Bytef*>(piece);
    stream.avail_out = sizeof(piece);
    result = inflate(&stream, Z_NO_FLUSH);
    plain.append(piece, sizeof(piece) - stream.avail_out);
  }
  const bool whole = result == Z_STREAM_END && stream.avail_in == 0;
  inflateEnd(&stream);
  if (plain.size() > plain_bytes_max) {
    // gRPC gives this code to a long message that is not compressed.
    return std::unexpected(CallError(v1::ERROR_REASON_INVALID_REQUEST,
                                     absl::StrCat("the decompressed message has more than ",
                                                  plain_bytes_max, " bytes: send less in one call"))
                               .WithCode(grpc::StatusCode::RESOURCE_EXHAUSTED)
                               .Refused());
  }
  if (!whole) return std::unexpected(Unparsable());
  return plain;
}

}  // namespace

std::optional<CallError> FlatMessage::Take(grpc::ByteBuffer* message, size_t plain_bytes_max) {
  if (!message->Valid()) return Unparsable();
  const bool compressed = CoreOf(*message)->data.raw.compression != GRPC_COMPRESS_NONE;
  const bool taken =
      message->TrySingleSlice(&slice_).ok() || message->DumpToSingleSlice(&slice_).ok();
  message->Clear();
  if (!taken) return Unparsable();
  if (!compressed) return std::nullopt;
  const auto plain = Decompress(bytes(), plain_bytes_max);
  if (!plain) return plain.error();
  slice_ = grpc::Slice(*plain);
  return std::nullopt;
}

}  // namespace quorum
