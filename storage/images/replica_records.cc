#include "storage/images/replica_records.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status_macros.h"
#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "storage/images/stored_image.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/read_batches.h"

namespace quorum::storage {
namespace {

constexpr size_t kVisitedPieceBytes = size_t{1} << 20;

absl::Status VisitEntries(RecordImageParser* parser, const RecordVisitor& visitor) {
  while (const ImageEntry* entry = parser->Next()) {
    if (entry->application) ABSL_RETURN_IF_ERROR(visitor.application(entry->bytes));
    for (const RecordView& record : entry->records) ABSL_RETURN_IF_ERROR(visitor.record(record));
  }
  return parser->status();
}

}  // namespace

absl::Status VisitImage(const Image& database, const ImageFiles& files,
                        const RecoveredReplica& replica, const RecordVisitor& visitor) {
  const ImageId& image = replica.start.image;
  if (image.kind == ImageKind::kEmpty) return absl::OkStatus();
  if (image.IsAwaited()) return absl::DataLossError("Its restore has not finished.");
  const bool uploaded = image.kind == ImageKind::kUpload;
  if (uploaded && image.size == 0) return visitor.application("");
  RecordImageParser parser(image.end);
  Sha256 hash;
  for (uint64_t position = 0; position < image.size; position += kVisitedPieceBytes) {
    ABSL_ASSIGN_OR_RETURN(const std::string piece, ReadHeld(database, files, replica.partition,
                                                            image, position, kVisitedPieceBytes));
    hash.Add(piece);
    if (!uploaded) parser.Feed(piece);
    ABSL_RETURN_IF_ERROR(uploaded ? visitor.application(piece) : VisitEntries(&parser, visitor));
  }
  if (hash.Finish() != image.digest) return absl::DataLossError("Its snapshot has another digest.");
  return parser.Finish();
}

absl::Status VisitLog(const Image& database, const RecoveredReplica& replica, Offset end,
                      const RecordVisitor& visitor, Offset* reached) {
  *reached = std::max(replica.start.image.end, replica.log_start);
  const std::unique_ptr<Cursor> cursor = CursorOf(database, ColumnFamily::kLog, replica.partition);
  std::vector<RecordView> records;
  // An image may end inside a batch.
  cursor->SeekForPrev(OffsetKey(replica.partition, *reached));
  for (; *reached < end && AtPartition(*cursor, replica.partition); cursor->Next()) {
    ABSL_ASSIGN_OR_RETURN(const RecordBatch batch, BatchAt(*cursor, replica.partition));
    if (batch.base_offset() > *reached) break;
    ABSL_RETURN_IF_ERROR(ViewRecords(batch.bytes(), &records));
    for (const RecordView& record : records) {
      if (record.offset >= *reached) ABSL_RETURN_IF_ERROR(visitor.record(record));
    }
    *reached = std::max(*reached, batch.next_offset());
  }
  ABSL_RETURN_IF_ERROR(cursor->status());
  const bool has_gap = *reached < end && AtPartition(*cursor, replica.partition);
  if (!has_gap && *reached >= std::min(end, replica.log_end)) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("Its batch at ", reached->value(), " is missing."));
}

}  // namespace quorum::storage
