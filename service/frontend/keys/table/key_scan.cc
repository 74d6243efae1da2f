#include "service/frontend/keys/table/key_scan.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/tail_codec.h"

namespace quorum::frontend {

std::optional<CallError> KeyScan::Take(absl::string_view message) {
  scanned_bytes_ += message.size();
  if (scanned_bytes_ > bytes_max_) {
    return CallError(v1::ERROR_REASON_SCAN_LIMIT_EXCEEDED,
                     absl::StrCat("Get scans at most ", bytes_max_,
                                  " bytes (--scan-bytes-max), and the partition has more: raise "
                                  "--table-memory. If most records are outdated, lower "
                                  "segment.bytes and any history.ms, or "
                                  "set max.compaction.lag.ms"))
        .With("limit", absl::StrCat(bytes_max_));
  }
  if (OutlineOf(message).has_reset()) {
    for (auto& [key, match] : matches_) match.reset();
  }
  // Only the last record of a key in the message is copied, because a hot key may have thousands.
  std::map<absl::string_view, RecordView> last;
  const auto note = [&](const RecordView& record, bool /*begins_batch*/) {
    if (matches_.count(*record.key) > 0) last[*record.key] = record;
  };
  if (auto error = VisitKeys(message, note)) return error;
  for (const auto& [key, record] : last) {
    std::optional<Match>& match = matches_.find(key)->second;
    match.reset();
    if (!record.value.has_value()) continue;
    match = Match{{}, TakeForResponse(parts_, record.bytes.size())};
    if (!match->charge) return NoMemoryForReaders();
    match->record.Assign(record);
  }
  return std::nullopt;
}

std::optional<RecordView> KeyScan::Find(const std::string& key) const {
  const auto& [own_key, match] = *matches_.find(key);
  return match.has_value() ? std::optional(match->record.View(own_key)) : std::nullopt;
}

}  // namespace quorum::frontend
