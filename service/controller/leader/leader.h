// Changes the catalog (the applied metadata log), on the leader of `__metadata`.
//
// Each change is checked against the catalog; a new topic needs a free name, for example. The check
// is worthless if it misses an earlier change that is already committed. Two rules prevent that.
// First, there is one change at a time: it is appended, committed and read back (applied to the
// catalog) before the next one is checked. Second, its records are appended under the epoch in
// which this node led when it checked them. If another node has become the leader meanwhile, the
// append is refused.
//
// The caller is answered after the change was read back. An answer without records has no commit
// that confirms the leadership: a newer leader may have deleted the topic that "already exists".
// Such an answer waits for a ReadIndex round.
//
// Thread: the controller's thread.

#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/controller/leader/creations.h"
#include "service/controller/leader/liveness.h"
#include "service/controller/leader/planning.h"
#include "service/controller/local/settings.h"

namespace quorum::controller {

// A change of the catalog that a caller waits for.
struct Change {
  ChangeRequest request;
  MonoTime deadline = kNever;
  ControllerDone done;
};

// The change that is being made now. Its records are being appended, or are committed and not yet
// read back.
struct ChangeUnderWay {
  Change change;
  // The offset of its first record; absent until that is committed.
  std::optional<Offset> offset;
  // The answer for the caller after the change was read back. It is a refusal if the catalog
  // records a refused node registration.
  ControllerResult result;
  TopicId topic;
};

class CatalogLeader : CatalogUser {
 public:
  CatalogLeader(const CatalogUser& user, const NodeReplicas& replicas,
                const ShardSettings& settings)
      : CatalogUser(user),
        settings_(settings),
        liveness_(user),
        planning_(user, liveness_.nodes(),
                  [this](ChangeRequest request, ControllerDone done) {
                    AddChange(Change{std::move(request), kNever, std::move(done)});
                  }),
        creations_(user, replicas) {}

  // The format levels (versions of the record formats) of the data directory, and for a new
  // catalog.
  void Open(uint32_t stored_level, uint32_t founding_level) {
    stored_level_ = stored_level;
    founding_level_ = founding_level;
  }
  void AddChange(Change change);
  void NoteAlive(const ReplicaKey& from) { liveness_.NoteAlive(from); }
  void NoteFinished(const std::vector<FinishedPlan>& finished) { planning_.NoteFinished(finished); }
  void OnLeadEnded();
  void Run();
  MonoTime NextDeadline() const;

 private:
  ControllerResult Refusal(ControllerError error, std::string message = "") const;
  void FinishUnderWay(ControllerResult result);
  void OnAppended(const shard::AppendResult& appended);
  void ConfirmLeadershipAndFinish();
  void Decide(const shard::PartitionDescription& metadata);
  void Begin();
  void Conclude();
  std::optional<ControllerResult> FindHold(const Change& change) const;
  void Expire();
  void RepairIfDue();
  void BootstrapIfDue();
  void SweepIfIdle();
  void RunChanges();
  Facts MakeFacts() const;
  bool CountLive(const shard::PartitionDescription& metadata);
  void WatchLive();

  const ShardSettings& settings_;
  Liveness liveness_;
  Planning planning_;
  Creations creations_;
  uint32_t stored_level_ = 0;
  uint32_t founding_level_ = 0;
  std::deque<Change> changes_;
  std::optional<ChangeUnderWay> under_way_;
  MonoTime sweep_at_;
  MonoTime bootstrap_at_;
  // When to check whether a CatalogRepair is needed, and the catalog position that needs none.
  MonoTime repair_at_;
  std::optional<Offset> repaired_at_;
  // Whether a liveness check is in flight, and when the next one is due.
  bool looking_ = false;
  MonoTime look_at_;
};

}  // namespace quorum::controller
