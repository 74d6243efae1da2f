// Router: steps the replicas of a shard, and passes the effects of each step to the parts that
// carry them out.
//
// The parts never call one another. A part that wants a replica to do something adds a step to
// `Steps`, and the router runs it when the part has returned. So the order of everything is visible
// in one place:
//
//   router.cc     a step and its effects, the end of a write
//   intake.cc     the items of the mailbox
//   describe.cc   the state of a replica, for a caller
//   lifecycle.cc  replicas are opened, created, deleted, and shut down
//   upkeep.cc     the starts of logs, refills, and the plans of voters
//   round.cc      the order of a round, and its timers
//
// The router decides nothing about the protocol.
//
// Rules for the order:
//   1. all effects of one step are carried out, in the order in which the core has emitted them,
//      before anything else is stepped;
//   2. `Steps` is emptied after each call into a part that may add to it;
//   3. no effect adds a step (a CHECK in Steps enforces this);
//   4. after a sync, the replicas of that write are stepped first. Then the messages that have
//      waited for the sync may leave. A message is dropped if its replica has changed its role by
//      then;
//   5. a round ends in this order: deadlines of clients, proofs, upkeep, answers to Fetches,
//      requests to peers, the write. Answers may step replicas, and their steps may send requests
//      and add writes, so requests and the write come last.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/ids.h"
#include "base/mailbox.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/calls/appends.h"
#include "service/shard/calls/proofs.h"
#include "service/shard/calls/reads.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/fetches.h"
#include "service/shard/peers/peer_answers.h"
#include "service/shard/peers/peer_links.h"
#include "service/shard/peers/replica_timers.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/peers/suspicions.h"
#include "service/shard/peers/voter_health.h"
#include "service/shard/peers/witnesses.h"
#include "service/shard/snapshots/cleaner.h"
#include "service/shard/snapshots/downloads.h"
#include "service/shard/snapshots/image_shelf.h"
#include "service/shard/snapshots/point_writer.h"
#include "service/shard/snapshots/refills.h"
#include "service/shard/snapshots/scrubber.h"
#include "service/shard/snapshots/snapshot_pieces.h"
#include "service/shard/snapshots/start_calls.h"
#include "service/shard/snapshots/trimmer.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/caller.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/log_keeper.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"
#include "service/shard/voter_plans.h"
#include "storage/api/recovery.h"

namespace quorum::shard {

class Router {
 public:
  Router(const ShardConfig& config, const ShardSeams& seams, const std::function<void()>& wake,
         ShardMeter* meter);

  // See Shard. Any thread may call Post.
  void Open(const std::vector<storage::RecoveredReplica>& replicas);
  MonoTime RunOnce();
  bool Post(Caller caller, MailboxItem item);

  // For checks and debug pages; Shard describes them.
  const ReplicaTable& replicas() const { return replicas_; }
  const ImageShelf& shelf() const { return shelf_; }
  const DiskRooms& rooms() const { return rooms_; }
  const VoterHealthChecker& soundness() const { return soundness_; }
  const VoterPlans& plans() const { return plans_; }
  const RoundWriter& writer() const { return writer_; }
  const LogKeeper& log() const { return log_; }
  const ReplicaTimers& timers() const { return timers_; }
  uint64_t steps() const { return step_count_; }
  size_t waiting() const {
    return answers_.waiting() + fetches_.waiting() + appends_.waiting() + proofs_.waiting();
  }

 private:
  // --- router.cc

  // `wanted` holds the batches or the log start of an event that has any.
  void Step(HostedReplica& hosted, const raft::Event& event, StepWanted* wanted = nullptr);
  void Start(HostedReplica& hosted);
  void RunSteps();
  void Run(HostedReplica& hosted, StepWanted* wanted);
  void CarryOut(HostedReplica& hosted, const raft::Effect& effect, StepWanted* wanted);
  void CarryOut(HostedReplica& hosted, const raft::Send& send);
  void CarryOut(HostedReplica& hosted, const raft::AppendCommitted& committed);
  void CarryOut(HostedReplica& hosted, const raft::Quarantined& quarantined);
  void OnReadEnded(const ReadEnded& read);
  void OnWriteDurable(uint64_t number);

  // --- intake.cc

  void OnItem(MailboxItem item);
  void OnPeerRequest(PeerItem item);
  bool RefuseStart(const PeerItem& item);
  template <typename Batch>
  void OnBatch(const Envelope& envelope, const Batch& batch, PeerReply reply);
  void OnFetch(const Envelope& envelope, FetchBatch batch, PeerReply reply);
  void OnLooseFetch(const Envelope& envelope, const FetchBatch& batch, PeerReply reply);
  void OnCall(ShardCall call);
  void OnRead(ReadCall call);
  void OnResign(const ResignCall& call);
  void OnResignAll();
  void OnDiskRoom(const DiskRoomCall& call);

  // --- describe.cc

  void OnDescribe(DescribeCall call);
  void Describe(HostedReplica& hosted, const DescribeCall& call);

  // --- lifecycle.cc

  HostedReplica& Open(PartitionId partition, raft::RecoveredState recovered, DerivedState derived);
  void OpenRecovered(const storage::RecoveredReplica& recovered);
  void OnBirth(BirthCall call);
  void OnBury(BuryCall call);
  // Removes the replica from the memory of the shard. The disk does not change.
  void Close(HostedReplica& hosted);
  // Replaces a quarantined replica by a blank one.
  void Refill(HostedReplica& old);
  void FailWaiting(PartitionId partition);
  void OnShutdown(ShutdownCall call);
  void CheckShutdown();

  // --- upkeep.cc
  void OnPolicy(const PolicyCall& call);
  void OnCompact(const CompactCall& call);
  void SetPolicy(HostedReplica& hosted, const CleanupPolicy& policy, bool erase_now);
  void OnPlan(PlanCall call);
  void OnDiscovery(DiscoveryCall call);
  void OnCatalogView(const CatalogViewCall& call);
  // Puts the replica on the agenda, unless it has nothing to do with starts or plans.
  void PlanUpkeep(const HostedReplica& hosted);
  void Upkeep();
  void Look(HostedReplica& hosted);
  void Install(HostedReplica& hosted, const LogStart& start);
  void AnnounceStart(HostedReplica& hosted, StartChange change);

  // --- round.cc

  void FireTimers();
  void FinishRound();
  void FinishFetches();
  void FinishRequests();
  MonoTime NextDeadline() const;

  // `clients_` holds the work of clients, and `mailbox_` the work of other nodes and of this node's
  // own parts. Each round takes items from both. So clients, however many, delay the others by at
  // most one round.
  Mailbox<MailboxItem> mailbox_;
  Mailbox<MailboxItem> clients_;
  std::vector<MailboxItem> items_;
  // When the next round is due at the latest.
  MonoTime due_ = kNever;
  TokenSource tokens_;
  ShardContext context_;
  Prng prng_{context_.config.seed};
  ReplicaTable replicas_;
  Steps steps_;

  // Tools: parts may use them, and they call no part.
  RoundWriter writer_{context_};
  LeaderSessions leader_sessions_{context_};
  FollowerSessions follower_sessions_{context_};
  ReplicaTimers timers_{context_, &replicas_, leader_sessions_, follower_sessions_};
  DiskRooms rooms_{context_, leader_sessions_};
  VoterHealthChecker soundness_{context_, leader_sessions_, rooms_};
  LogKeeper log_{context_, &replicas_, &writer_};
  Agenda agenda_{context_};
  ImageShelf shelf_{context_, &agenda_};
  PointWriter points_{context_, leader_sessions_};

  // Parts: they know the tools, and never each other.
  PeerAnswers answers_{context_, replicas_, &writer_};
  PeerLinks links_{context_, replicas_, log_.cache(), writer_, &follower_sessions_, &timers_};
  Reads reads_{context_, replicas_, log_.cache(), follower_sessions_, rooms_, &writer_};
  Appends appends_{context_, replicas_, rooms_, &leader_sessions_, &writer_};
  Fetches fetches_{context_,          replicas_, log_.cache(), rooms_,
                   &leader_sessions_, &timers_,  &writer_};
  Proofs proofs_{context_, replicas_, &leader_sessions_};
  Cleaner cleaner_{context_, leader_sessions_, rooms_, points_, shelf_, &agenda_};
  StartCalls start_calls_{context_, replicas_, log_.cache(), points_, &shelf_, &agenda_};
  Trimmer trimmer_{context_, replicas_, leader_sessions_, rooms_, &writer_, &shelf_, &agenda_};
  Downloads downloads_{context_, replicas_, &shelf_, &agenda_};
  SnapshotPieces pieces_{context_, replicas_, &shelf_};
  Refills refills_{context_, replicas_, &agenda_};
  Scrubber scrubber_{context_, replicas_, &shelf_};
  VoterPlans plans_{context_, leader_sessions_, shelf_, &agenda_};
  Witnesses witnesses_{context_, &writer_};
  Suspicions suspicions_{context_, replicas_, &follower_sessions_};

  // The effects of the step that runs. They are a member, so that its memory is used again.
  std::vector<raft::Effect> effects_;
  // The step has asked for a truncation at an offset where no batch is known to end.
  bool cut_inside_batch_ = false;
  uint64_t step_count_ = 0;
  // Replicas that were opened since the start of the process.
  uint64_t replica_lives_ = 0;
  // The highest format level that a CatalogViewCall has named.
  uint32_t catalog_level_ = 0;
  // Callers that wait for the shutdown.
  std::vector<std::function<void()>> shutdown_done_;
};

}  // namespace quorum::shard
