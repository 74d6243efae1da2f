// A fold first marks the records that stay, with one bit for each record, and then copies them.
//
// To mark, the fold needs the last record of each key, and the keys may not fit into the memory. So
// one pass handles one range of keys. The range is open at first. Whenever the table is full, its
// largest key leaves and becomes the end of the range. Each pass therefore fills the table, however
// the keys are distributed, and no hash can collide.
//
// The keys of a folded base are unique already, so they are only looked up. A large image under a
// log with few keys needs one pass.
//
// Even the bits may not fit: with 64 MiB, from 134 million records on. Then the whole procedure is
// repeated for each window of so many records.

#include "storage/images/fold.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "absl/status/status_macros.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "base/log/record_image.h"
#include "base/plant.h"

namespace quorum::storage {

namespace {

constexpr size_t kPieceBytes = size_t{1} << 20;
// The memory of a key in the table, without its bytes.
constexpr size_t kKeyOverheadBytes = 96;
constexpr uint64_t kWindowRecordsMin = 4096;

// The records of the base are numbered from 0. The offsets of the log get the numbers after them.
using Visit = std::function<absl::Status(uint64_t number, const RecordView&)>;

// Less than the record takes in an image.
uint32_t BytesOf(const RecordView& record) {
  return static_cast<uint32_t>(record.key->size() + record.value.value_or("").size());
}

// The last record of each key of one range.
class KeyTable {
 public:
  struct Last {
    uint64_t number = 0;
    uint32_t bytes = 0;
    bool live = false;
  };

  KeyTable(std::string begin, size_t memory) : begin_(std::move(begin)), memory_(memory) {}

  void Note(uint64_t number, const RecordView& record) {
    if (!Covers(record)) return;
    if (Planted(Plant::kFoldKeepsDeletedValue) && !record.value.has_value()) return;
    const auto [place, added] = keys_.try_emplace(*record.key);
    place->second = Last{number, BytesOf(record), record.value.has_value()};
    if (added) used_ += record.key->size() + kKeyOverheadBytes;
    // One key always stays, so that each pass makes progress.
    while (used_ > memory_ && keys_.size() > 1) {
      const auto largest = std::prev(keys_.end());
      end_ = largest->first;
      used_ -= end_->size() + kKeyOverheadBytes;
      keys_.erase(largest);
    }
  }

  bool Covers(const RecordView& record) const {
    return record.key.has_value() && *record.key >= begin_ &&
           (!end_.has_value() || *record.key < *end_);
  }
  const absl::btree_map<std::string, Last>& keys() const { return keys_; }
  // The first key of the next range; absent if this range is the last one.
  const std::optional<std::string>& end() const { return end_; }

 private:
  const std::string begin_;
  const size_t memory_;
  std::optional<std::string> end_;
  absl::btree_map<std::string, Last> keys_;
  size_t used_ = 0;
};

// The marks of the records with the numbers [begin, end).
struct Window {
  Window(uint64_t from, uint64_t to) : begin(from), end(to), first_marked(to), marks(to - from) {}

  void Mark(uint64_t number, uint32_t size) {
    if (number < begin || number >= end) return;
    marks[number - begin] = true;
    first_marked = std::min(first_marked, number);
    bytes += size;
  }
  bool IsMarked(uint64_t number) const {
    return number >= begin && number < end && marks[number - begin];
  }

  const uint64_t begin;
  const uint64_t end;
  uint64_t first_marked;
  uint64_t bytes = 0;
  std::vector<bool> marks;
};

// Counts records by the power of two above their size.
class RecordSizes {
 public:
  void Add(uint32_t bytes) {
    size_t width = 0;
    while (uint64_t{bytes} >> width != 0) ++width;
    ++counts_.at(width);
    total_ += bytes;
  }

  // Takes the largest records first, and each at the upper limit of its size.
  uint64_t QuarterRecords() const {
    uint64_t records = 0;
    uint64_t lacking = total_ / 4;
    for (size_t width = counts_.size(); width-- > 0 && lacking > 0;) {
      const uint64_t taken = std::min(counts_.at(width), ((lacking - 1) >> width) + 1);
      records += taken;
      lacking -= std::min(lacking, taken << width);
    }
    return records;
  }

 private:
  std::array<uint64_t, 33> counts_ = {};
  uint64_t total_ = 0;
};

class Fold {
 public:
  Fold(const FoldRequest& request, size_t memory, const FoldSeams& seams)
      : request_(request),
        key_memory_(memory - memory / 4),
        window_records_(std::max<uint64_t>(kWindowRecordsMin, memory / 4 * 8)),
        seams_(seams) {}

  absl::Status Run() {
    absl::Status status = ScanBase([this](uint64_t, const RecordView&) {
      ++base_records_;
      return absl::OkStatus();
    });
    const uint64_t end = NumberOf(request_.end);
    for (uint64_t begin = 0; status.ok() && begin < end; begin += window_records_) {
      Window window(begin, std::min(end, begin + window_records_));
      for (std::optional<std::string> key = ""; status.ok() && key.has_value();) {
        KeyTable table(*std::move(key), key_memory_);
        status = MarkRange(&table, &window);
        key = table.end();
      }
      if (status.ok()) status = seams_.expect(window.bytes);
      if (status.ok()) status = Copy(window);
    }
    return status.ok() ? seams_.write(builder_.Finish()) : status;
  }

  const RecordSizes& sizes() const { return sizes_; }

 private:
  uint64_t NumberOf(Offset offset) const {
    return base_records_ + static_cast<uint64_t>(offset - request_.from);
  }
  // The first offset of the log whose number is not below `number`.
  Offset OffsetOf(uint64_t number) const {
    return request_.from + static_cast<int64_t>(number - std::min(number, base_records_));
  }

  absl::Status MarkRange(KeyTable* table, Window* window) const {
    const Visit note = [table](uint64_t number, const RecordView& record) {
      table->Note(number, record);
      return absl::OkStatus();
    };
    const bool in_base = window->begin < base_records_;
    // A restored base holds a part of a log, with repeated keys and tombstones.
    const bool unique = request_.base.kind == ImageKind::kFold;
    if (in_base && !unique) ABSL_RETURN_IF_ERROR(ScanBase(note));
    ABSL_RETURN_IF_ERROR(ScanLog(OffsetOf(window->begin), request_.end, note));
    if (Planted(Plant::kFoldLooksAboveThePoint)) {
      ScanLog(request_.end, kOffsetLimit, note).IgnoreError();
    }
    for (const auto& [key, last] : table->keys()) {
      if (last.live) window->Mark(last.number, last.bytes);
    }
    if (!in_base || !unique) return absl::OkStatus();
    return ScanBase([table, window](uint64_t number, const RecordView& record) {
      if (table->Covers(record) && !table->keys().contains(*record.key)) {
        window->Mark(number, BytesOf(record));
      }
      return absl::OkStatus();
    });
  }

  absl::Status Copy(const Window& window) {
    const Visit copy = [this, &window](uint64_t number, const RecordView& record) {
      if (!window.IsMarked(number)) return absl::OkStatus();
      sizes_.Add(BytesOf(record));
      absl::Status status = builder_.Add(record);
      if (!status.ok() || builder_.ready_bytes() < kPieceBytes) return status;
      return seams_.write(builder_.Take());
    };
    if (window.first_marked < base_records_) ABSL_RETURN_IF_ERROR(ScanBase(copy));
    return ScanLog(OffsetOf(window.first_marked), OffsetOf(window.end), copy);
  }

  absl::Status ScanBase(const Visit& visit) const {
    RecordImageParser parser(request_.base.end);
    uint64_t number = 0;
    for (uint64_t at = 0; at < request_.base.size && parser.status().ok(); at += kPieceBytes) {
      ABSL_ASSIGN_OR_RETURN(const std::string piece, seams_.read_base(at, kPieceBytes));
      parser.Feed(piece);
      while (const ImageEntry* entry = parser.Next()) {
        if (entry->application) {
          return absl::InvalidArgumentError("The snapshot of an application cannot be compacted.");
        }
        for (const RecordView& record : entry->records) {
          if (absl::Status status = visit(number++, record); !status.ok()) return status;
        }
      }
    }
    // The checksums were right, so another copy of the image would not parse either.
    const absl::Status parsed = parser.Finish();
    return parsed.ok() ? parsed : absl::InvalidArgumentError(parsed.message());
  }

  absl::Status ScanLog(Offset from, Offset end, const Visit& visit) const {
    std::vector<RecordView> records;
    for (Offset next = from; next < end;) {
      const ReadResult batches =
          seams_.read_log(ReadRequest{request_.partition, next, end, kPieceBytes, /*cold=*/true});
      if (!batches.ok()) return batches.status();
      if (batches->empty()) {
        return absl::DataLossError(
            absl::StrCat("The batch that holds offset ", next.value(), " is missing."));
      }
      for (const RecordBatch& batch : *batches) {
        // The offsets rise and their count is right, so only the last one needs a check.
        if (!ViewRecords(batch.bytes(), &records).ok() ||
            (!records.empty() && records.back().offset != batch.last_offset())) {
          return absl::InvalidArgumentError(absl::StrCat(
              "A record of the batch at offset ", batch.base_offset().value(), " is malformed."));
        }
        for (const RecordView& record : records) {
          if (record.offset < from || record.offset >= end) continue;
          ABSL_RETURN_IF_ERROR(visit(NumberOf(record.offset), record));
        }
      }
      next = batches->back().next_offset();
    }
    return absl::OkStatus();
  }

  const FoldRequest request_;
  const size_t key_memory_;
  const uint64_t window_records_;
  const FoldSeams& seams_;
  uint64_t base_records_ = 0;
  RecordImageBuilder builder_;
  RecordSizes sizes_;
};

}  // namespace

absl::StatusOr<uint64_t> RunFold(const FoldRequest& request, size_t memory,
                                 const FoldSeams& seams) {
  if (request.version != kFoldVersion) {
    return absl::InvalidArgumentError(absl::StrCat("Compaction version ", request.version,
                                                   " is unknown. This program has version ",
                                                   kFoldVersion, "."));
  }
  if (request.base.kind == ImageKind::kUpload) {
    return absl::InvalidArgumentError("The snapshot of an application cannot be compacted.");
  }
  if (request.from < request.base.end || request.end < request.from) {
    return absl::InvalidArgumentError(
        absl::StrCat("The offsets from ", request.from.value(), " to ", request.end.value(),
                     " do not follow the image, which ends at ", request.base.end.value(), "."));
  }
  if (request.base.IsAwaited()) return absl::NotFoundError("The restored image has not come yet.");
  Fold fold(request, memory, seams);
  ABSL_RETURN_IF_ERROR(fold.Run());
  return fold.sizes().QuarterRecords();
}

}  // namespace quorum::storage
