// ReplicaStatus: the facts about a replica that every read, description and subscription returns.
//
// Thread: plain values.

#pragma once

#include <optional>
#include <tuple>

#include "base/ids.h"
#include "base/log_point.h"
#include "base/time.h"
#include "service/raft/errors.h"
#include "service/raft/replica.h"

namespace quorum::shard {

// The leader and its epoch, as far as the replica that was asked knows them. Empty if a call was
// refused without asking the replica.
struct LeaderHint {
  std::optional<ReplicaKey> leader;
  Epoch epoch;
};

// Why a replica may be stale, so that its readers miss committed records (stall_clock.h).
enum class Stall {
  kNone,
  // The replica has not heard from a leader for longer than an election takes.
  kNoLeader,
  // The leader sends no records, because the disk has no space for them.
  kDiskFull,
  // An fsync hangs, or the replica's shard (its event-loop thread) does not respond.
  kDiskStuck,
  // The replica has lacked committed records for seconds.
  kBehind,
};

struct Freshness {
  Stall stall = Stall::kNone;
  // When the replica will count as stalled, unless it processes another Raft event first.
  MonoTime stalls_at = kNever;
};

struct ReplicaStatus {
  // The facts whose change is reported to a SubscribeCall.
  auto Leadership() const {
    return std::make_tuple(error, hint.leader, hint.epoch, role, ready_leader, hands_over,
                           freshness.stall);
  }
  // A long-polling read (ReadCall::seen) returns when one of these changes.
  auto Version() const {
    return std::make_tuple(exposed, high_watermark.has_value(), hint.epoch, freshness.stall,
                           loading, image.end, image.kind);
  }

  // Whether the image is a compaction of records that were all appended before this time.
  bool IsCompactedBefore(int64_t time_ms) const {
    return image.kind == ImageKind::kFold && complete_since_ms.has_value() &&
           *complete_since_ms <= time_ms;
  }

  raft::RaftError error = raft::RaftError::kNone;
  LeaderHint hint;
  raft::RoleKind role = raft::RoleKind::kUnattached;
  bool ready_leader = false;
  // A leadership transfer is under way; see raft::Replica::hands_over.
  bool hands_over = false;
  // Readers may see the records below this offset: they are committed, and fsynced on this replica.
  Offset exposed;
  std::optional<Offset> high_watermark;
  Offset log_start;
  Offset log_end;
  // The snapshot that the log starts with. Clients get its end as the earliest offset.
  ImageId image = {};
  // The replica loads a snapshot, is being rebuilt after data loss, or waits for restored records.
  // So it is far behind. If it has no records for a read, the error is kBrokerNotAvailable.
  bool loading = false;
  // Staleness bound: the age of the last request whose response confirmed that `exposed` had
  // reached the leader's high watermark. Zero on a leader that has committed in its epoch. Absent
  // if nothing has confirmed it yet.
  std::optional<Duration> as_of = std::nullopt;
  Freshness freshness = {};
  // Only from the leader: when its leadership began.
  std::optional<MonoTime> leads_since = std::nullopt;
  // Only from the leader: it refuses appends for lack of disk space.
  bool storage_full = false;
  // The offset after the last committed record of a client.
  Offset data_end = Offset(0);
  // Every record that was appended from this time on lies above the image. 0 for a whole log, and
  // absent if the replica does not know it yet.
  std::optional<int64_t> complete_since_ms = std::nullopt;
};

}  // namespace quorum::shard
