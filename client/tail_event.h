// The events of a tail. They come in the order of the log.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "client/error.h"
#include "quorum/v1/log.pb.h"
#include "quorum/v1/record.pb.h"

namespace quorum::client {

// A committed record with its position.
struct TailRecord {
  Offset offset;
  Epoch leader_epoch;
  // The record's own timestamp, or its batch's if it has none; milliseconds since 1970 UTC.
  int64_t timestamp_ms = 0;
  v1::Record record;
};

// At least one record. They follow the records that were delivered before.
struct TailRecords {
  std::vector<TailRecord> records;
  // Store this, not the last record's offset + 1, because the log also holds records of the system.
  Offset next_offset;
  // Store it with the offset, for TailSpec::topic_id. Empty if no server has told it.
  std::optional<uint64_t> topic_id = {};
  // True: the records are a part of a snapshot. `next_offset` is then 0, here and in all other
  // events, because a reader that starts again needs the whole snapshot.
  bool in_snapshot = false;
  // Store it with the offset, for TailSpec::last_epoch. Empty if no server has told it.
  std::optional<Epoch> last_epoch = {};
  // The indexes of the records that certainly begin a batch. A batch is committed as a whole.
  std::vector<size_t> batch_starts = {};
  // True: the last batch exceeds one message, and may go on in the next event.
  bool cut = false;
};

// The progress of the log and of the reader.
struct TailProgress {
  std::optional<Offset> high_watermark;
  std::optional<Epoch> leader_epoch;
  // True if all committed records were delivered, as far as the serving node knows.
  bool caught_up = false;
  std::optional<Offset> next_offset;
  // The reason why new records may not come from the serving node; empty if no problem is known.
  std::string stalled;
  // Store it with the offset, for TailSpec::topic_id. Empty if no server has told it.
  std::optional<uint64_t> topic_id = {};
  // Store it with the offset, for TailSpec::last_epoch. Empty if no server has told it.
  std::optional<Epoch> last_epoch = {};
};

// The replay is complete: all records whose append was acknowledged before the tail began were
// delivered, as far as the partition's leader knew. Comes once.
struct TailReplayed {
  // The high watermark that the leader told after the tail had begun.
  Offset end;
  // The position of the tail; at least `end`.
  Offset next_offset;
};

// The records at the reader's position were removed.
struct TailReset {
  // True: the events up to TailSnapshotEnd are a snapshot of the log below `offset`. Discard all
  // state that was derived from earlier events. Another reset may come before the snapshot is
  // complete. False: the stream continues at `offset`.
  bool snapshot = false;
  Offset offset;
  // The content of the snapshot, and its size as the replicas store it.
  v1::SnapshotKind kind = v1::SNAPSHOT_KIND_UNSPECIFIED;
  uint64_t size_bytes = 0;
  // Without a snapshot: store it with `offset`, for TailSpec::last_epoch.
  std::optional<Epoch> last_epoch = {};
};

// The next two events derive from TailProgress, so that a visitor without a case for them takes
// them as progress. Every further alternative of TailEvent must derive from an older one too,
// because otherwise the visitors of existing programs no longer compile.

// The next bytes of a snapshot that an application has uploaded.
struct TailSnapshotPiece : TailProgress {
  TailSnapshotPiece() = default;
  explicit TailSnapshotPiece(std::string bytes) : data(std::move(bytes)) {}

  std::string data;
};

// The snapshot is complete. The reader has the state of the log below `next_offset`.
struct TailSnapshotEnd : TailProgress {
  TailSnapshotEnd() = default;
  explicit TailSnapshotEnd(Offset end, std::optional<uint64_t> topic = {},
                           std::optional<Epoch> epoch = {})
      : next_offset(end) {
    TailProgress::next_offset = end;
    topic_id = topic;
    last_epoch = epoch;
  }

  // Store it with `topic_id` and `last_epoch`.
  Offset next_offset;
};

// The tail has reached the end that was asked for. The last event.
struct TailEnd {
  // The offset at which another tail would continue; empty if no stream has told an offset.
  std::optional<Offset> next_offset;
  // Store it with the offset, for TailSpec::topic_id. Empty if no server has told it.
  std::optional<uint64_t> topic_id = {};
  // Store it with the offset, for TailSpec::last_epoch. Empty if no server has told it.
  std::optional<Epoch> last_epoch = {};
};

// The tail cannot go on. The last event.
struct TailFailure {
  Error error;
  std::optional<Offset> next_offset;
  // Store it with the offset, for TailSpec::topic_id. Empty if no server has told it.
  std::optional<uint64_t> topic_id = {};
  // Store it with the offset, for TailSpec::last_epoch. Empty if no server has told it.
  std::optional<Epoch> last_epoch = {};
};

using TailEvent = std::variant<TailRecords, TailProgress, TailReplayed, TailReset,
                               TailSnapshotPiece, TailSnapshotEnd, TailEnd, TailFailure>;

}  // namespace quorum::client
