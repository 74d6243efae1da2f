// ImageCursor: the position of one reader inside an image (docs/internals/snapshots.md). It turns
// the bytes of the image into pages, each of which becomes one message.
//
// An offset alone cannot continue a reader inside an image. A newer image lacks the keys that were
// deleted since, and the reader would keep them. So the reader gets a token, which names the image
// by its digest, and a position in its bytes. These bytes are equal on all replicas.
//
// Thread: one at a time.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log/record_image.h"
#include "base/log_point.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/message_budget.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

// The content of a resume token.
struct ImagePlace {
  PartitionId partition;
  ImageId image;
  // In the bytes of the image. In an image of records, an entry begins here.
  uint64_t position = 0;
  // The reader has so many records of that entry already.
  uint32_t records_taken = 0;
  // The same for an entry with bytes of an application.
  uint32_t bytes_taken = 0;
};

std::string EncodeResumeToken(const ImagePlace& place);
// Accepts any bytes. Returns nothing unless they are a token.
std::optional<ImagePlace> DecodeResumeToken(absl::string_view token);

// Returns a serialized v1::RecordBatch with `count` of its records from the index `first` on, and
// without the field `crc`.
std::string CutBatch(absl::string_view batch, int64_t first, int64_t count);

// Holds a piece or batches, never both. Holds neither if more bytes must be read first.
struct ImagePage {
  // Bytes of an application.
  std::optional<std::string> piece;
  // Serialized v1::RecordBatch messages, and the number of their records.
  std::vector<std::string> batches;
  int64_t records = 0;
  // The offset after the last of these records, with that record's epoch.
  OffsetAndEpoch next = {};
  // The next record lies at or above the cursor's end.
  bool reaches_end = false;
  // The bytes at the position of the reader are not an entry.
  bool malformed = false;

  bool empty() const { return !piece.has_value() && batches.empty(); }
};

class ImageCursor {
 public:
  // The cursor takes no record at or above `end`.
  explicit ImageCursor(const ImagePlace& place, Offset end = kOffsetLimit)
      : place_(place), end_(end) {}

  // Returns the call that reads the next bytes, without its `done`.
  shard::ReadImageCall NextRead(size_t max_bytes) const;
  // Takes the bytes of that call, and moves the position behind the returned page. The page has at
  // most `records_max` records, which must be at least 1, and fits into `room`.
  ImagePage Take(std::string bytes, int64_t records_max, MessageBudget room);

  // Whether the reader has the whole image.
  bool done() const { return place_.position >= place_.image.size; }
  const ImagePlace& place() const { return place_; }
  // Whether the cursor has passed bytes of an application.
  bool met_application() const { return met_application_; }
  // The bytes of an unfinished entry that the cursor holds.
  size_t pending_bytes() const { return pending_bytes_; }

 private:
  // Both return true if the page has room for another entry.
  bool TakePiece(const ImageEntry& entry, MessageBudget* room, ImagePage* page);
  bool TakeEntry(const ImageEntry& entry, int64_t records_max, MessageBudget* room,
                 ImagePage* page);

  ImagePlace place_;
  Offset end_;
  bool met_application_ = false;
  // Exists only until a page is complete, so that a slow reader holds nothing except its message.
  std::optional<RecordImageParser> parser_;
  size_t pending_bytes_ = 0;
};

// Returns the message that announces the image to a reader.
v1::TailResponse::Reset AnnounceImage(const ImageId& image);

}  // namespace quorum::frontend
