// Appends: serves the Append and InitProducer calls of clients, and the bindings of Lead
// (grants.cc). It judges whether a batch may be appended, and tells the caller the outcome.
//
// The core chooses the offsets, and knows about leadership and epochs. Producers and conditions are
// judged here, against everything in the log, before the core is asked. A batch that is in the log
// already, or that must not be appended, never reaches the core.
//
// The caller is not told such a judgement at once:
//   1. the records that it rests on must be committed first. Otherwise it would be a dirty read,
//      because these records may still be truncated;
//   2. for a refusal, it must also be proven that this replica still led when the call came in
//      (read_rounds.h). Otherwise the refusal could come from a leader that was replaced, and an
//      honest producer would give up.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/calls/commit_pace.h"
#include "service/shard/calls/key_windows.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/read_rounds.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/deadline_set.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Appends {
 public:
  Appends(const ShardContext& context, const ReplicaTable& replicas, const DiskRooms& rooms,
          LeaderSessions* sessions, RoundWriter* writer)
      : context_(context),
        replicas_(replicas),
        rooms_(rooms),
        sessions_(*sessions),
        writer_(*writer),
        key_windows_(context.config.key_writes_max) {}

  // `posted_at` is the time at which the call was handed to the shard.
  void OnCall(AppendCall call, MonoTime posted_at, Steps& steps);
  void OnCall(BindProducerCall call, Steps& steps);
  void OnCall(BindIfCall call, Steps& steps);
  void OnCall(WhoIsBoundCall call);

  // Takes the outcome of an append from the replica. The caller gets it when the election state of
  // the replica is synced, even if the replica has changed its role by then, because the outcome is
  // a fact.
  void Settle(const HostedReplica& hosted, raft::Token token, AppendResult result);
  // Call this when the replica appends the draft of a call.
  void NoteAppended(PartitionId partition, const OffsetAndEpoch& base, const BatchDraft& draft);
  // Call this after each step of the replica. It tells the callers the judgements that have become
  // certain.
  void Conclude(const HostedReplica& hosted);
  // Call this at the end of a round. It tells the callers the judgements that were proven, and asks
  // for the answers that the other proofs need.
  void ConcludeProven();
  // Ends the appends whose deadline has passed. Their outcome is unknown, except for those that
  // were refused already.
  void Expire();

  // The appends that wait for a replica. Fail ends one of them, because the replica is about to be
  // removed. It returns false if the token belongs to another part.
  std::vector<raft::Token> WaitingFor(PartitionId partition) const {
    return TokensOf(partition, waiting_);
  }
  bool Fail(raft::Token token);
  // Call this when the replica is removed and all its appends have failed.
  void Forget(PartitionId partition);
  size_t waiting() const { return waiting_.size(); }
  MonoTime next_deadline() const { return deadlines_.next(); }

 private:
  struct Waiting {
    PartitionId partition;
    // The size of the records. The caller keeps them in memory until it is answered.
    size_t bytes = 0;
    // The deadline under which the append is filed.
    MonoTime deadline = kNever;
    std::function<void(AppendResult)> done;
    // The append was refused already, and waits only until its reason is certain.
    bool refused = false;
    // Absent for a call that is no Append, which the meter is not told of.
    std::optional<MonoTime> posted_at;
    MonoTime taken_at;
  };

  // The judgement about a batch that is in the log already, or that must not be appended.
  struct Judged {
    raft::Token token = 0;
    // The epoch that this replica leads.
    Epoch epoch;
    // Everything below this offset must be committed first.
    Offset rests_on;
    // Only for a refusal: the proof that it needs.
    std::optional<ReadRound> round;
    AppendResult if_committed;
  };

  // Why the call is refused at once; absent if it is admitted.
  std::optional<AppendResult> WhyRefused(PartitionId partition, size_t bytes,
                                         MonoTime deadline) const;
  // The limit of the whole shard that has no room for these bytes, if any.
  std::optional<ThrottleCause> FindFullLimit(Caller caller, size_t bytes) const;
  raft::Token Await(PartitionId partition, size_t bytes, MonoTime deadline,
                    std::optional<MonoTime> posted_at, std::function<void(AppendResult)> done);
  // Answers the caller of the token, if it still waits.
  void Answer(raft::Token token, AppendResult result);
  void Measure(const Waiting& waiting, const AppendResult& result) const;

  std::optional<Judged> Judge(const HostedReplica& hosted, const AppendCall& call);
  ProducerVerdict JudgeProducer(const HostedReplica& hosted, const BatchDraft& draft) const;
  static Judged JudgedAt(const HostedReplica& hosted, Offset rests_on, AppendRefusal refusal);
  static Judged Duplicate(const HostedReplica& hosted, const ProducerVerdict& verdict);
  static Judged RefusedBy(const HostedReplica& hosted, const ProducerVerdict& verdict);
  static Judged Mismatch(const HostedReplica& hosted, Offset rests_on);
  // Absent if the call has no `owner`, or if that is still bound.
  static std::optional<Judged> JudgeOwner(const HostedReplica& hosted, const AppendCall& call,
                                          Offset new_since);
  static Judged EpochIsOver(const HostedReplica& hosted, const ProducerVerdict& verdict);

  // The replica, if it leads and may take the call. Otherwise `done` has got the refusal.
  const HostedReplica* AdmitBinding(PartitionId partition, MonoTime deadline,
                                    const std::function<void(BindingResult)>& done);
  void TellHolder(const HostedReplica& hosted, const std::string& name, MonoTime deadline,
                  std::function<void(BindingResult)> done);

  // Tells the caller the judgement, now or when it has become certain.
  void Add(const HostedReplica& hosted, Judged judged);
  bool IsCertain(const HostedReplica& hosted, Judged* judged) const;
  void Tell(const HostedReplica& hosted, const Judged& judged, bool lost);
  bool AskVotersOf(const HostedReplica& hosted);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  const DiskRooms& rooms_;
  LeaderSessions& sessions_;
  RoundWriter& writer_;

  KeyWindows key_windows_;
  CommitPace pace_;
  // Whether the last call that was judged had a condition on keys. Only a planted bug reads it.
  bool judged_same_keys_ = false;
  std::map<raft::Token, Waiting> waiting_;
  DeadlineSet<raft::Token> deadlines_;
  // Those of all `waiting_`.
  size_t unanswered_bytes_ = 0;
  // Partitions that have judgements which are not certain yet. Each is bounded by
  // raft::Config::appends_in_flight_max.
  std::map<PartitionId, std::vector<Judged>> judged_;
  // The partitions with judgements that wait for a proof. The value is the number of session
  // requests at the last check; 0 if there is a new judgement since.
  std::map<PartitionId, uint64_t> open_rounds_;
};

}  // namespace quorum::shard
