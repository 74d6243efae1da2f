// TailSpec: the part of a partition that a tail reads.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "base/ids.h"
#include "base/time.h"
#include "client/partition_name.h"

namespace quorum::client {

struct TailFromEarliest {};
struct TailFromLatest {};
// Begins at the first batch that a leader appended at or after this time.
struct TailFromTime {
  // Milliseconds since 1970 UTC; at least 0.
  int64_t timestamp_ms = 0;
};
// Begins at this offset, at the first offset that the log still has, at the high watermark, or at a
// time.
using TailStart = std::variant<Offset, TailFromEarliest, TailFromLatest, TailFromTime>;

// A place in a log: the next offset, and the epoch of the record before it.
struct TailPosition {
  Offset offset;
  std::optional<Epoch> epoch = {};
};

struct TailSpec {
  PartitionName partition;
  // An offset is in the range [0, 2^62). If it is beyond the log's end, the tail waits until the
  // log reaches it.
  TailStart start = TailFromEarliest{};
  // The number of records after which the tail ends. At least 1; empty: no such end.
  std::optional<int64_t> max_records = {};
  // True: end at the high watermark that was current at the start.
  bool until_high_watermark = false;
  // True: deliver TailReplayed when the replay is complete. This costs a request to the leader.
  bool tell_replayed = true;
  // How often the server sends a message while there are no new records. At least 100 ms.
  Duration progress_interval = std::chrono::seconds(5);
  // The id of the topic that a stored offset belongs to. If the topic has another id, the tail
  // fails with TOPIC_REPLACED. Empty: the id that the topic has when the tail begins.
  std::optional<uint64_t> topic_id = {};
  // True: the high watermark at the start covers every append that was acknowledged before. This
  // needs a leader. A tail with TailFromLatest or `until_high_watermark` has that guarantee anyway,
  // unless it has `stale_ok` or `min_offset`.
  bool linearizable = false;
  // The tail begins only when its node has all records below this offset. Empty: at once.
  std::optional<Offset> min_offset = {};
  // The epoch that was stored with the offset in `start`. If a recovery from a lost majority has
  // given up records below that offset, the tail fails with RECORDS_LOST. Empty: only the records
  // that this tail delivers are protected so.
  std::optional<Epoch> last_epoch = {};
  // True: the tail begins without a leader, and stays at a node that cannot vouch for being
  // current. TailProgress::stalled then says that committed records may be missing.
  bool stale_ok = false;
  // The position behind the last record that the reader has used, if that is below the offset in
  // `start`. If a recovery has given up only the records between the two, such as those of
  // elections, the tail goes on from here instead of failing.
  std::optional<TailPosition> last_used = {};
  // True: records that a restore has brought back have positions, unless the topic is compacted.
  // They then follow an empty snapshot that ends at the first of them. To start at one of them,
  // `topic_id` must name the restored topic. False: they are only a snapshot.
  bool restored_offsets = true;
};

}  // namespace quorum::client
