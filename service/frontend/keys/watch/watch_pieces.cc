#include "service/frontend/keys/watch/watch_pieces.h"

#include <string>
#include <utility>

#include "base/wire.h"
#include "quorum/v1/key.pb.h"

namespace quorum::frontend {

std::optional<OffsetAndEpoch> PositionAfter(const v1::TailResponse& outline) {
  const auto at = [&outline](int64_t offset) {
    return OffsetAndEpoch{Offset(offset), Epoch(outline.last_epoch())};
  };
  if (outline.has_snapshot_end()) return at(outline.snapshot_end().next_offset());
  if (!outline.resume_token().empty()) return std::nullopt;
  if (outline.records().has_next_offset()) return at(outline.records().next_offset());
  const v1::TailResponse::Progress& progress = outline.progress();
  if (progress.caught_up() && progress.has_next_offset() && !progress.has_stalled()) {
    return at(progress.next_offset());
  }
  return std::nullopt;
}

std::vector<WatchPiece> MakePieces(const std::vector<WatchedRecord>& records,
                                   const EntryMaker& maker, size_t entries_max,
                                   WatchMemory* memory) {
  // A batch is split only here. That is above a page and a whole Txn, and below gRPC's 4 MiB.
  constexpr size_t kMessageBytesMax = size_t{7} << 19;
  std::vector<WatchPiece> pieces;
  std::string bytes;
  size_t count = 0;
  for (auto next = records.begin(); next != records.end();) {
    const WatchedRecord& record = *next++;
    wire::AddBytes(v1::WatchResponse::kEntriesFieldNumber,
                   maker.Make(record.view).SerializeAsString(), &bytes);
    const bool is_page = ++count >= entries_max || bytes.size() >= kKeyPageBytes;
    if (next == records.end() || (is_page && next->batch != record.batch) ||
        bytes.size() + next->view.bytes.size() > kMessageBytesMax) {
      pieces.push_back({memory->Keep(bytes, std::exchange(count, 0)),
                        OffsetAndEpoch{record.view.offset + 1, record.view.epoch}});
      bytes.clear();
    }
  }
  return pieces;
}

}  // namespace quorum::frontend
