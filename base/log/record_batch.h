// RecordBatch: one batch of records in the format that is sent and stored (quorum.v1.RecordBatch).
// It holds immutable, shared bytes and the parsed header. The leader seals a batch once. After that
// the same bytes are cached, stored and sent. To copy a RecordBatch only copies a pointer.
//
// Layout: `fixed32 crc` (field 1), `fixed64 base_offset` (2), `fixed64 leader_epoch` (3), then
// record_count (4), base_timestamp_ms (5), max_timestamp_ms (6), producer fields (7-9), control
// (10) and the records (11) or control records (12). The crc is CRC-32C over the topic id (8 bytes,
// big endian), the partition index (4 bytes, big endian) and every byte behind the crc field, so
// that a batch of another partition or at another offset never passes for this one.
//
// Guarantees of a RecordBatch:
//   1. its crc matched when it was made, for the partition that it was made for;
//   2. record_count >= 1, base_offset >= 0, last_offset() < kOffsetLimit, 1 <= epoch < kEpochLimit;
//   3. the number of its records, counted as fields 11 or 12, is record_count;
//   4. if control() is true, all of them are control records, otherwise none;
//   5. each of the fields 1 to 10 occurs once at most, so that all readers of the bytes, protobuf
//      included, see the same header. Unknown fields are kept;
//   6. its producer stamp is complete and in range, or absent; a control batch has none.
//
// A batch may also hold a *compressed form* (compressed_form.h), which disks and replicas get
// instead of the plain bytes. Replicas may differ in form, so only the plain bytes identify a
// batch.
//
// The content of the records is not checked here. The code that reads the records checks it
// (record_check.h).
//
// Thread: immutable, any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/ids.h"

namespace quorum {

// The fields of quorum.v1.RecordBatch that hold records, one field a record.
inline constexpr uint32_t kRecordsField = 11;
inline constexpr uint32_t kControlRecordsField = 12;

// No record has a sequence number at or above this one. A producer that reaches it must raise its
// epoch.
inline constexpr int64_t kSequenceLimit = int64_t{1} << 62;

// The producer that made a batch, and the place of the batch among its batches (KIP-98).
struct ProducerStamp {
  // At least 0.
  int64_t id = 0;
  // At least 0.
  int32_t epoch = 0;
  // The sequence number of the first record. Each further record has the next number. At least 0,
  // and base_sequence + record_count <= kSequenceLimit.
  int64_t base_sequence = 0;

  bool operator==(const ProducerStamp&) const = default;
};

// The content of a batch that has no place in a log yet.
struct BatchDraft {
  uint32_t record_count = 0;
  int64_t base_timestamp_ms = 0;
  int64_t max_timestamp_ms = 0;
  bool control = false;
  // Encoded fields 11 (records) or 12 (control records), tags included.
  std::string records;
  std::optional<ProducerStamp> producer;
};

class RecordBatch {
 public:
  // Gives a draft its place in a log. CHECK-fails if the draft breaks a guarantee (empty, wrong
  // count), or if the offset or the epoch is out of range. The caller must refuse such input
  // earlier.
  static RecordBatch Seal(PartitionId partition, Offset base_offset, Epoch epoch,
                          const BatchDraft& draft);

  // Reads one batch that came from a peer or from the disk, in either form, and copies its bytes.
  // Returns DATA_LOSS if the crc does not match or the compressed form is broken, and
  // INVALID_ARGUMENT if the bytes are not a batch. For a batch that was cut short, the result is
  // DATA_LOSS, or INVALID_ARGUMENT if not even the first field is complete.
  static absl::StatusOr<RecordBatch> Parse(PartitionId partition, absl::string_view bytes);

  Offset base_offset() const { return header_.base_offset; }
  // The offset of the last record in the batch.
  Offset last_offset() const { return header_.base_offset + (header_.record_count - 1); }
  // The offset after the last record.
  Offset next_offset() const { return header_.base_offset + header_.record_count; }
  Epoch epoch() const { return header_.epoch; }
  uint32_t record_count() const { return header_.record_count; }
  int64_t base_timestamp_ms() const { return header_.base_timestamp_ms; }
  int64_t max_timestamp_ms() const { return header_.max_timestamp_ms; }
  bool control() const { return header_.control; }
  const std::optional<ProducerStamp>& producer() const { return header_.producer; }

  // The serialised quorum.v1.RecordBatch. Valid as long as this batch, or a copy of it, lives.
  absl::string_view bytes() const { return absl::string_view(*bytes_); }
  size_t size() const { return bytes_->size(); }
  uint32_t crc() const;

  // The same batch with a compressed form, if that is worth it.
  RecordBatch Compressed() const;
  // The same batch without one.
  RecordBatch Plain() const { return {header_, bytes_}; }
  bool is_compressed() const { return compressed_ != nullptr; }
  // The compressed form, or else bytes().
  absl::string_view stored_bytes() const { return is_compressed() ? *compressed_ : *bytes_; }
  // The bytes of both forms.
  size_t memory_size() const { return size() + (is_compressed() ? compressed_->size() : 0); }

 private:
  struct Header {
    Offset base_offset;
    Epoch epoch;
    uint32_t record_count = 0;
    int64_t base_timestamp_ms = 0;
    int64_t max_timestamp_ms = 0;
    bool control = false;
    std::optional<ProducerStamp> producer;
  };

  RecordBatch(Header header, std::shared_ptr<const std::string> bytes);

  // The header of a plain batch whose crc matches.
  static absl::StatusOr<Header> Verify(PartitionId partition, absl::string_view bytes);
  // Fills `header` from the fields of `bytes`, which start at the crc field.
  static absl::Status ParseHeader(absl::string_view bytes, Header* header);

  Header header_;
  std::shared_ptr<const std::string> bytes_;
  std::shared_ptr<const std::string> compressed_;
};

}  // namespace quorum
