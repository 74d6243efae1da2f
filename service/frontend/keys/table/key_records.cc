#include "service/frontend/keys/table/key_records.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/log/record_check.h"
#include "base/text/shown.h"
#include "base/wire.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/reading.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

using std::chrono::milliseconds;

constexpr char kTtlHeader[] = "quorum.ttl.ms";
constexpr char kRenewalHeader[] = "quorum.renewal";
constexpr char kExpiredHeader[] = "quorum.expired";

// The last field of this number in a serialized message; empty if there is none.
absl::string_view ContentOfField(absl::string_view message, uint32_t number) {
  absl::string_view content;
  wire::Reader reader(message);
  for (wire::Field field; reader.Next(&field);) {
    if (field.number == number) content = field.content;
  }
  return content;
}

CallError NoKeysInUpload() {
  return CallError(v1::ERROR_REASON_WRONG_CLEANUP_POLICY,
                   "the log begins with a snapshot of an application, in which no key can be "
                   "found: use Tail");
}

}  // namespace

LeaseMarks MarksOf(absl::string_view record) {
  LeaseMarks marks;
  wire::Reader reader(record);
  for (wire::Field field; reader.Next(&field);) {
    if (field.number != record_fields::kHeaders) continue;
    ReadMark(ContentOfField(field.content, record_fields::kHeaderName),
             ContentOfField(field.content, record_fields::kHeaderValue), &marks);
  }
  return marks;
}

void ReadMark(absl::string_view name, absl::string_view value, LeaseMarks* marks) {
  marks->renewal |= name == kRenewalHeader;
  marks->expired |= name == kExpiredHeader;
  uint32_t ms = 0;
  if (name == kTtlHeader && absl::SimpleAtoi(value, &ms) && ms > 0 && milliseconds(ms) <= kTtlMax) {
    marks->ttl = milliseconds(ms);
  }
}

void AddMarks(const LeaseMarks& marks, RecordFields* record) {
  if (marks.ttl.has_value()) {
    record->headers.push_back({kTtlHeader, absl::StrCat(*marks.ttl / milliseconds(1))});
  }
  if (marks.renewal) record->headers.push_back({kRenewalHeader, std::nullopt});
  if (marks.expired) record->headers.push_back({kExpiredHeader, std::nullopt});
}

void KeptRecord::Assign(const RecordView& record) {
  // A new string, because the old one would keep the memory of a larger value.
  std::string(record.bytes).swap(bytes);
  offset = record.offset;
  epoch = record.epoch;
  timestamp_ms = record.timestamp_ms;
}

RecordView KeptRecord::View(absl::string_view key) const {
  return {offset, epoch, timestamp_ms, key, ContentOfField(bytes, record_fields::kValue), bytes};
}

std::string VersionOf(TopicId topic, const RecordView& record) {
  return absl::StrCat(topic.value(), "-", record.epoch.value(), "-", record.offset.value());
}

bool IsVersion(absl::string_view text) {
  constexpr size_t kBytesMax = 64;
  if (text.size() > kBytesMax) return false;
  const std::vector<absl::string_view> numbers = absl::StrSplit(text, '-');
  return numbers.size() == 3 && std::all_of(numbers.begin(), numbers.end(), [](auto number) {
           return !number.empty() && std::all_of(number.begin(), number.end(), absl::ascii_isdigit);
         });
}

v1::KeyEntry EntryMaker::Make(const RecordView& record) const {
  return Make(record, leases_keys ? MarksOf(record.bytes) : LeaseMarks());
}

v1::KeyEntry EntryMaker::Make(const RecordView& record, const LeaseMarks& marks) const {
  v1::KeyEntry entry;
  (!binary && text::IsUtf8(*record.key) ? entry.mutable_key() : entry.mutable_binary_key())
      ->assign(record.key->data(), record.key->size());
  if (record.value.has_value() && with_values) {
    (!binary && text::IsUtf8(*record.value) ? entry.mutable_value() : entry.mutable_binary_value())
        ->assign(record.value->data(), record.value->size());
  }
  entry.set_deleted(!record.value.has_value());
  entry.set_version(VersionOf(partition.topic, record));
  entry.set_partition(partition.index);
  entry.set_offset(record.offset.value());
  entry.set_leader_epoch(record.epoch.value());
  if (marks.ttl.has_value()) EncodeDuration(*marks.ttl, entry.mutable_ttl());
  entry.set_expired(marks.expired && entry.deleted());
  return entry;
}

std::optional<CallError> VisitKeys(absl::string_view message, const KeyVisitor& visit) {
  if (!ContentOfField(message, v1::TailResponse::kSnapshotPieceFieldNumber).empty()) {
    return NoKeysInUpload();
  }
  std::vector<RecordView> records;
  wire::Reader reader(ContentOfField(message, v1::TailResponse::kRecordsFieldNumber));
  for (wire::Field batch; reader.Next(&batch);) {
    if (batch.number != v1::TailResponse::Records::kBatchesFieldNumber) continue;
    if (!ViewRecords(batch.content, &records).ok()) return UnreadableImage();
    bool begins_batch = true;
    for (const RecordView& record : records) {
      if (record.key.has_value()) visit(record, std::exchange(begins_batch, false));
    }
  }
  return std::nullopt;
}

std::optional<CallError> VisitPageKeys(const v1::ReadResponse& page, const PageVisitor& visit) {
  if (!page.snapshot_data().empty()) return NoKeysInUpload();
  std::vector<RecordView> records;
  for (const v1::RecordBatch& batch : page.batches()) {
    const std::string bytes = batch.SerializeAsString();
    if (!ViewRecords(bytes, &records).ok()) return UnreadableImage();
    for (const RecordView& record : records) {
      if (record.key.has_value()) visit(record, batch.base_timestamp_ms());
    }
  }
  return std::nullopt;
}

}  // namespace quorum::frontend
