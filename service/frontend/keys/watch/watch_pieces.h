// Turns the records of a tail's message into the pieces from which the messages of a Watch are
// made.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/watch/watch_memory.h"

namespace quorum::frontend {

struct WatchPiece {
  // Null if there are none.
  std::shared_ptr<const WatchEntries> entries = nullptr;
  // The position in the partition after them, which a replica has confirmed.
  std::optional<OffsetAndEpoch> position = std::nullopt;

  size_t bytes() const { return entries == nullptr ? 0 : entries->bytes.size(); }
  size_t count() const { return entries == nullptr ? 0 : entries->count; }
};

struct WatchedRecord {
  RecordView view;
  // Equal for the records of one batch.
  size_t batch = 0;
};

// The position that a replica has confirmed with this message, if any.
std::optional<OffsetAndEpoch> PositionAfter(const v1::TailResponse& outline);

// A piece ends between two batches once it is a page. Its position follows its last record.
std::vector<WatchPiece> MakePieces(const std::vector<WatchedRecord>& records,
                                   const EntryMaker& maker, size_t entries_max,
                                   WatchMemory* memory);

}  // namespace quorum::frontend
