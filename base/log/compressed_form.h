// The compressed form of a batch: a quorum.v1.RecordBatch whose only field is `zstd`, one frame of
// the whole plain batch. The frame has no checksum, because the plain bytes have theirs.
//
// Thread: any. Each thread keeps its own zstd contexts.

#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorum {

// No flag changes this bound, so that every node can read what any leader has compressed.
inline constexpr size_t kUncompressedBytesMax = size_t{32} << 20;

// A plain batch begins with another tag, that of its crc.
bool IsCompressedForm(absl::string_view bytes);

// Absent unless the form saves an eighth of the bytes, and gives them back.
std::optional<std::string> CompressedFormOf(absl::string_view plain);

// Returns DATA_LOSS unless `form` is exactly one sound frame that declares its size.
absl::StatusOr<std::string> PlainFormOf(absl::string_view form);

}  // namespace quorum
