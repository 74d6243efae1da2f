// Maintains the catalog, which is the applied metadata log: reads this node's own replica of
// `__metadata` and applies the committed records in order.
//
// Two states follow from the reading. `caught_up` allows this node to create and delete replicas.
// `leads` makes it the controller; it is set only after the node has read everything up to its own
// high watermark, because it would otherwise decide changes with an old catalog.
//
// If a record cannot be decoded, the node stops acting on the catalog, because its catalog would
// differ from that of its peers. From then on it also hands over its leadership (resignation.h).
//
// Thread: the controller's thread.

#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "service/controller/follower/following_elsewhere.h"
#include "service/controller/follower/loading.h"
#include "service/controller/follower/loop.h"

namespace quorum::controller {

// Counts the obsolete records of the log above the last loaded snapshot image: tombstones, and
// records whose key has a newer one. A restart replays them needlessly.
struct DeadRecords {
  uint64_t total = 0;
  // The values of `total` when the newest compaction was requested, and at the end of the current
  // snapshot image.
  uint64_t offered = 0;
  uint64_t folded = 0;
  // The offset after the newest record, and when it was read.
  Offset data_end;
  MonoTime changed_at;
};

// Gets the events of a CatalogFollower, in the middle of its work. So it must not call the
// follower.
class CatalogListener {
 public:
  virtual ~CatalogListener() = default;
  // A record of the log was applied.
  virtual void OnRecord(const CatalogRecord& record) = 0;
  // The whole catalog was replaced, as by a snapshot load. `topics` are those of both.
  virtual void OnReplaced(const std::set<TopicId>& topics) = 0;
  // Called after the records of each read, and after each replacement.
  virtual void OnChanged() = 0;
  // A recovery from a lost majority may have discarded applied records, so the catalog is read
  // again.
  virtual void OnRewound() = 0;
  virtual void OnLeadEnded() = 0;
};

class CatalogFollower {
 public:
  CatalogFollower(ControllerLoop& loop, CatalogListener& listener)
      : loop_(loop), config_(loop.config), listener_(listener), source_(loop) {}

  // Begins the next read if that is due.
  void Follow();
  MonoTime NextRead() const { return reading_ || failed_ ? kNever : std::max(read_at_, loop_.now); }
  void ReadNow() { read_at_ = loop_.now; }
  // Sends a heartbeat to the active controller, if that is due. Returns the time of the next one,
  // or kNever.
  MonoTime ReportAlive();
  // Sets CatalogView::CaughtUp. The ACL entries are published only while it is true.
  void ShowCaughtUp(bool caught_up);
  // Sets the nodes to ask for the metadata log while the local replica cannot be read.
  void Introduce(const std::vector<ReplicaKey>& nodes) { source_.set_introduced(nodes); }
  // Updates the leader hint. Only needed after failed(), when no read updates it any more.
  void NoteHint(const shard::LeaderHint& hint) { hint_ = hint; }

  const Catalog& catalog() const { return catalog_; }
  const std::optional<CatalogLoad>& load() const { return load_; }
  const DeadRecords& dead() const { return dead_; }
  const shard::LeaderHint& hint() const { return hint_; }
  // Whether the catalog, as far as it was read, contains exactly this process.
  bool IsRegistered() const;
  // The catalog was read up to a high watermark that a leader has reported since this process
  // started. False again when a snapshot load begins.
  bool caught_up() const { return caught_up_; }
  // A record could not be decoded, so this node no longer acts on the catalog.
  bool failed() const { return failed_; }
  // This node leads `__metadata` in lead_epoch(), and has read everything that was committed
  // before.
  bool leads() const { return leads_; }
  Epoch lead_epoch() const { return lead_epoch_; }

 private:
  absl::Status ApplyRecords(const RecordBatch& batch, std::set<TopicId>* changed);
  bool ApplyBatch(const RecordBatch& batch, std::set<TopicId>* changed);
  void Publish(const std::set<TopicId>& changed);
  void TakeHint(const shard::ReadResult& result);
  void OnRead(const shard::ReadResult& result);
  void StopLeading();
  void StopFollowing(const absl::Status& why);
  void ReplaceCatalog(Catalog complete);
  void ShowMetadataReplicas();
  void LearnStarts();
  void TakeRead(const shard::ReadResult& result);
  bool FitsGeneration(Epoch epoch);
  void Abandon();
  void FinishLoad();
  void TakePiece(shard::SnapshotError error, const std::string& bytes);
  void BeginLoad(const ImageId& image, const std::optional<ReplicaKey>& from);
  void ContinueLoad();
  void FollowElsewhere();
  void OnFetched(const ReplicaKey& asked, const shard::FetchAnswerEntry* entry);
  void OnHead(const ReplicaKey& from, const LogStart* start);

  ControllerLoop& loop_;
  const ControllerConfig& config_;
  CatalogListener& listener_;
  CatalogSource source_;
  Catalog catalog_;
  std::optional<CatalogLoad> load_;
  bool reading_ = false;
  MonoTime read_at_;
  // An epoch of `__metadata` in the generation from which the catalog was read. Each recovery from
  // a lost majority begins a new generation of epochs.
  Epoch read_in_;
  shard::LeaderHint hint_;
  std::optional<Offset> seen_high_watermark_;
  std::optional<Epoch> seen_epoch_;
  DeadRecords dead_;
  // Data directories whose records were read and not yet passed on to `seams.starts` and
  // `seams.link`.
  std::set<DirectoryId> unlearned_;
  // The time of the next heartbeat. Absent while the node reads its own replica.
  std::optional<MonoTime> report_at_;
  bool caught_up_ = false;
  // The published ACL table lacks an applied record.
  bool access_changed_ = false;
  bool failed_ = false;
  bool leads_ = false;
  Epoch lead_epoch_;
};

// The base of each part that acts on the catalog. It only holds short names for the shared objects.
class CatalogUser {
 public:
  CatalogUser(ControllerLoop& loop, CatalogFollower& follower)
      : loop_(loop), config_(loop.config), follower_(follower), catalog_(follower.catalog()) {}

 protected:
  ControllerLoop& loop_;
  const ControllerConfig& config_;
  CatalogFollower& follower_;
  const Catalog& catalog_;
};

}  // namespace quorum::controller
