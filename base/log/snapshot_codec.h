// The bytes of point states and log starts, on disk and in FetchSnapshot. Equal values always have
// equal bytes.
//
// The *snapshot* of a start is one string of bytes: a head, and then the image. The head is its own
// size as 8 bytes, lowest first, followed by the encoded LogStart. The head names the digest of the
// image, so the digest of the head covers the whole snapshot.
//
// The decoders accept any bytes. They return DATA_LOSS unless every value is in its range, so that
// no peer can reach a CHECK through them.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/grant.h"
#include "base/log/log_start.h"

namespace quorum {

inline constexpr size_t kSnapshotSizeBytes = 8;
// No head is larger.
inline constexpr size_t kSnapshotHeadMax = size_t{16} << 20;

std::string EncodePointState(const PointState& state);
absl::StatusOr<PointState> DecodePointState(absl::string_view bytes);

std::string EncodeLogStart(const LogStart& start);
absl::StatusOr<LogStart> DecodeLogStart(absl::string_view bytes);

// The size in the first bytes of the result counts these bytes too.
std::string EncodeSnapshotHead(const LogStart& start);

std::string EncodeImageId(const ImageId& image);
absl::StatusOr<ImageId> DecodeImageId(absl::string_view bytes);

// quorum.storage.v1.StoredGrant. Decoding gives nothing if the bytes are malformed.
std::string EncodeGrant(const OwnershipGrant& grant);
std::optional<OwnershipGrant> DecodeGrant(absl::string_view bytes);

}  // namespace quorum
