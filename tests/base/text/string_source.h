// StringSource: the input of parser tests and fuzz targets.

#pragma once

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/text/byte_source.h"

namespace quorum::text {

// Reads a string, which must outlive the source. Small pieces imitate a slow pipe.
class StringSource : public ByteSource {
 public:
  explicit StringSource(absl::string_view bytes, size_t piece_bytes = kPieceBytesMax);

  absl::StatusOr<Got> Read(absl::Duration wait_max, std::string* bytes) override;

 private:
  absl::string_view rest_;
  const size_t piece_bytes_;
};

}  // namespace quorum::text
