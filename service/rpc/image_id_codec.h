// Converts the id of an image to quorum.v1.ImageId and back.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/digest.h"
#include "base/ids.h"
#include "base/log_point.h"
#include "quorum/v1/record.pb.h"

namespace quorum {

// The kinds have the same order in both forms, and the wire keeps 0 for "unspecified".
static_assert(static_cast<int>(ImageKind::kEmpty) + 1 == v1::IMAGE_KIND_EMPTY);
static_assert(static_cast<int>(ImageKind::kFold) + 1 == v1::IMAGE_KIND_FOLD);
static_assert(static_cast<int>(ImageKind::kUpload) + 1 == v1::IMAGE_KIND_UPLOAD);
static_assert(static_cast<int>(ImageKind::kRestored) + 1 == v1::IMAGE_KIND_RESTORED);

inline void EncodeImage(const ImageId& image, v1::ImageId* message) {
  message->set_kind(static_cast<v1::ImageKind>(static_cast<int>(image.kind) + 1));
  message->set_end_offset(image.end.value());
  message->set_size(image.size);
  if (image.IsStored()) message->set_digest(std::string(image.digest.bytes()));
}

// Empty unless all fields are in range and the id names bytes that a replica can hold.
inline std::optional<ImageId> DecodeStoredImage(const v1::ImageId& message) {
  if (message.kind() < v1::IMAGE_KIND_FOLD || message.kind() > v1::IMAGE_KIND_RESTORED) {
    return std::nullopt;
  }
  const ImageId image{static_cast<ImageKind>(message.kind() - 1), Offset(message.end_offset()),
                      message.size(), Digest::FromBytes(message.digest()).value_or(Digest())};
  if (image.end < Offset(0) || image.end >= kOffsetLimit) return std::nullopt;
  if (image.size >= uint64_t{1} << 62 || !image.IsStored()) return std::nullopt;
  return image;
}

}  // namespace quorum
