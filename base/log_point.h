// LogPoint: the control record by which a leader moves the start of a log
// (docs/internals/snapshots.md).
//
// A *point* is the offset after such a record, and a log can begin only at a point. An *image*
// stands for the records below its end. The leader first *offers* an image, so that the replicas
// build or load it. When a majority holds it, a second record *adopts* it.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>
#include <tuple>

#include "base/digest.h"
#include "base/ids.h"

namespace quorum {

enum class ImageKind {
  // The records were deleted. The image has no bytes.
  kEmpty,
  // The last record of each key, in the format of record_image.h.
  kFold,
  // Bytes of a client, which Quorum does not interpret.
  kUpload,
  // The content of a backup, in the format of record_image.h.
  kRestored,
};

struct ImageId {
  ImageKind kind = ImageKind::kEmpty;
  // The image stands for the records below this offset. Range [0, kOffsetLimit).
  Offset end = {};
  // In bytes, below 2^62. A fold or an upload may have none.
  uint64_t size = 0;
  // Of the bytes. All zero for kEmpty, and while the bytes are not known.
  Digest digest = {};

  // Whether the id names bytes that a replica can store.
  bool IsStored() const { return digest != Digest(); }
  // True for the image with which a restored partition is born. The real one has not come yet.
  bool IsAwaited() const { return kind == ImageKind::kRestored && !IsStored(); }

  bool operator==(const ImageId&) const = default;
  friend bool operator<(const ImageId& a, const ImageId& b) {
    return std::tie(a.end, a.kind, a.size, a.digest) < std::tie(b.end, b.kind, b.size, b.digest);
  }
};

struct ImageOffer {
  // Never kEmpty. A fold ends at the point of its offer, and has no size and no digest yet.
  ImageId image;
  // Only for a fold: its rules (format_level.h).
  uint32_t fold_version = 0;

  bool operator==(const ImageOffer&) const = default;
};

struct Adoption {
  // The point at which the log begins from now on, or 0. No record of a client lies between the end
  // of the image and this point.
  Offset start;
  ImageId image;

  bool operator==(const Adoption&) const = default;
};

// A LogPoint is always the only record of its batch.
struct LogPoint {
  // Milliseconds since the Unix epoch, at least 0. Absent unless a majority of the voters agrees
  // with the leader's clock.
  std::optional<int64_t> time_ms;
  std::optional<ImageOffer> offer;
  std::optional<Adoption> adopt;
  // Only in the first LogPoint of a log: the leader's estimate of the bytes before it, below 2^62.
  // All replicas count on from there.
  uint64_t bytes_before = 0;

  bool operator==(const LogPoint&) const = default;
};

}  // namespace quorum
