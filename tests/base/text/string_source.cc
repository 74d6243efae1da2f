#include "tests/base/text/string_source.h"

#include <algorithm>

namespace quorum::text {

StringSource::StringSource(absl::string_view bytes, size_t piece_bytes)
    : rest_(bytes), piece_bytes_(std::clamp<size_t>(piece_bytes, 1, kPieceBytesMax)) {}

absl::StatusOr<ByteSource::Got> StringSource::Read(absl::Duration, std::string* bytes) {
  if (rest_.empty()) return Got::kEnd;
  const absl::string_view piece = rest_.substr(0, piece_bytes_);
  bytes->append(piece.data(), piece.size());
  rest_.remove_prefix(piece.size());
  return Got::kBytes;
}

}  // namespace quorum::text
