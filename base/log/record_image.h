// Builds and parses record images (quorum.v1.RecordImage): the bytes of a fold or of a backup.
//
// An image is a sequence of *entries*. Pieces of an application's snapshot come first, then batches
// with rising offsets, which may have gaps. An image may be larger than the memory, so both classes
// work on a stream.
//
//   RecordImageParser parser(image.end);
//   for (each piece of the image) {
//     parser.Feed(piece);
//     while (const ImageEntry* entry = parser.Next()) Use(entry->records);
//     if (!parser.status().ok()) return parser.status();
//   }
//   return parser.Finish();
//
// Thread: plain values and pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log/record_codec.h"

namespace quorum {

// No entry is larger. This is twice the largest batch that a server can be set to accept.
inline constexpr size_t kImageEntryBytesMax = size_t{16} << 20;
// The records of a built batch take about this much, unless a single one is larger. The value is a
// part of fold version 1.
inline constexpr size_t kImageBatchBytes = size_t{64} << 10;

// A checked record. It points into the bytes of its batch.
struct RecordView {
  Offset offset;
  // Of its batch; 0 if the batch names none.
  Epoch epoch;
  // The record's own timestamp, or that of its batch if it has none.
  int64_t timestamp_ms = 0;
  std::optional<absl::string_view> key;
  // Absent: a tombstone.
  std::optional<absl::string_view> value;
  // The whole quorum.v1.Record.
  absl::string_view bytes;
};

// Replaces `records` by those of a serialised quorum.v1.RecordBatch from a log, a Tail or an image.
// A control batch has none. Accepts any bytes, and does not check the checksum. DATA_LOSS: the
// batch or a record is malformed, or the offsets do not rise.
absl::Status ViewRecords(absl::string_view batch, std::vector<RecordView>* records);

// Copies the record, with its headers. The timestamp is in the result itself, not in its `fields`.
DecodedRecord CopyRecord(const RecordView& record);

// The built bytes depend only on the records, not on the batches that they came in.
class RecordImageBuilder {
 public:
  // Adds the next bytes of an application's snapshot, as entries of at most 1 MiB. No bytes make
  // one empty entry. CHECK-fails after a record.
  void AddApplication(absl::string_view bytes);
  // INVALID_ARGUMENT: the offset is not above the last one, or the record fits in no entry.
  absl::Status Add(const RecordView& record);

  // Returns the entries that were completed since the last call. The caller takes them from time to
  // time, so that the builder stays small.
  [[nodiscard]] std::string Take();
  // As Take, but completes the open batch first. More records may follow.
  [[nodiscard]] std::string Finish();
  // The size of what Take would return.
  size_t ready_bytes() const { return ready_.size(); }

 private:
  void CloseBatch();

  std::string ready_;
  Offset next_offset_;
  // The open batch.
  std::string records_;
  uint32_t record_count_ = 0;
  Offset base_offset_;
  Epoch epoch_;
  int64_t base_timestamp_ms_ = 0;
  int64_t max_timestamp_ms_ = 0;
  // A member, so that its memory is reused.
  std::string scratch_;
};

struct ImageEntry {
  // True for a piece of an application's snapshot, false for a batch.
  bool application = false;
  // The piece, or the serialised quorum.v1.RecordBatch.
  absl::string_view bytes;
  // The records of a batch: at least one.
  std::vector<RecordView> records;
  // Where this entry and the next one begin in the image. A new parser can go on at either.
  uint64_t position = 0;
  uint64_t next_position = 0;
};

// Accepts any bytes from anybody. If the caller takes all entries after each Feed, the parser holds
// at most one entry and one piece.
class RecordImageParser {
 public:
  // All records must lie below `end`. The first fed byte has `position` in the image, and must
  // begin an entry.
  explicit RecordImageParser(Offset end = kOffsetLimit, uint64_t position = 0)
      : end_(end), position_(position) {}

  // Copies the next bytes of the image, which may be cut anywhere.
  void Feed(absl::string_view bytes);
  // The next entry, valid until the next Feed or Next, or a move of the parser. Null if more bytes
  // are needed, and after an error.
  const ImageEntry* Next();

  // DATA_LOSS from the first malformed entry on.
  const absl::Status& status() const { return status_; }
  // For the end of the image, after Next has returned null: as status(), but an unfinished entry is
  // an error too.
  absl::Status Finish() const;
  // Where the entry begins that Next returns next.
  uint64_t position() const { return position_; }

 private:
  const ImageEntry* Fail(absl::string_view why);

  Offset end_;
  uint64_t position_;
  // The offset after the last record; 0 before the first batch.
  Offset next_offset_;
  std::string buffer_;
  // So many bytes of the buffer were returned already.
  size_t used_ = 0;
  ImageEntry entry_;
  absl::Status status_;
};

}  // namespace quorum
