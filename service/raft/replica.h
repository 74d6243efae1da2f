// Replica: the pull-based Raft protocol (KIP-595, KIP-996, KIP-1166) for one replica of one
// partition, as a value. Step takes an event and appends effects to a list, and does nothing else.
// It has no thread, clock, random source, file or socket of its own, so a test or the simulator can
// repeat every run exactly.
//
//   std::vector<Effect> effects;
//   StepContext context{clock.Now(), prng, write_number, effects};
//   replica.Step(VoteRequested{token, request}, context);
//   // Now carry out `effects`, in order. Their gates say when a message may leave (effect.h).
//
// Lifecycle: the shard makes a replica from what the disk holds, calls Start once, and then Step
// until the process ends or the partition is removed from this node. DESIGN.md has the transition
// graph and the reasons for the rules.
//
// Thread: the shard thread of its partition.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "service/raft/config.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/raft/soundness.h"
#include "service/raft/state.h"

namespace quorum::raft {

// The stored state of a replica; see storage::RecoveredReplica.
struct RecoveredState {
  ElectionState election;
  Offset log_start;
  Offset log_end;
  std::vector<std::pair<Epoch, Offset>> leader_epochs;
  VoterSetHistory voters;
  Offset high_watermark_bound;
  // Why the stored state must not be used; null if it is sound.
  const char* damage = nullptr;
  // With `damage`: it lies below the end of the log, so `log_end` is right.
  bool end_is_sound = false;
  // With `damage`: it may have hidden sets of `voters`.
  bool voters_unknown = false;
  // Only for a partition that has just been created: how long this replica waits before it first
  // campaigns. The replicas wait for different times, in the order in which the catalog lists them,
  // so that the first one leads without a competition.
  std::optional<Duration> first_campaign_after;
  // The first role incarnation. It is higher than all incarnations of earlier replicas of this
  // partition in the same process, so that a late answer to one of those is never taken for an
  // answer to this one.
  uint64_t first_incarnation = 1;
  // If the process of a leader ends, the voters campaign in turns. This number decides who comes
  // first. All replicas of a partition must have the same number, and different partitions should
  // have different ones, so that the leaderships are spread over the nodes.
  uint64_t first_successor = 0;
  // The epoch of the record before log_start; 0 if the log begins at 0.
  Epoch start_epoch = {};
};

// One row of DescribeQuorum (KIP-836).
struct ReplicaDescription {
  ReplicaKey key;
  bool voter = false;
  // Unknown until the replica's first Fetch of this epoch.
  std::optional<Offset> log_end;
  std::optional<MonoTime> last_fetch;
  std::optional<MonoTime> last_caught_up;
  std::optional<Offset> high_watermark;
  // The start whose snapshot the replica is loading.
  std::optional<OffsetAndEpoch> loading = std::nullopt;
  // The replica is below its promised end.
  bool refilling = false;
  // The shard adds this, because the core knows nothing of disks and connections.
  std::optional<Soundness> soundness = std::nullopt;
};

class Replica {
 public:
  // `config` must be valid (config.h).
  Replica(ReplicaKey self, const Config& config, RecoveredState recovered);

  // Takes the first role (docs/internals/protocol.md, "Start of a replica"). A former leader
  // becomes Resigned. A vote of the replica for itself is kept, but the replica does not continue
  // that campaign. A sole voter leads at once. A damaged replica takes no role, because it could
  // write over the records that it has lost: it is quarantined.
  void Start(StepContext& context);

  void Step(const Event& event, StepContext& context);

  // For an idle replica while fetch sessions prove that its peers are alive (on_timer.h). MayRest
  // tells whether the replica needs no timer. Renew updates the deadlines from the sessions and
  // returns the next one. Neither is a step.
  bool MayRest(const TimerFired& fired, MonoTime now) const;
  MonoTime Renew(const std::vector<PeerSeen>& seen, MonoTime now);

  RoleKind role() const { return KindOf(state_.role); }
  const ElectionState& election() const { return state_.election; }
  const LogShape& log() const { return state_.log; }
  const VoterSetHistory& voters() const { return state_.voters; }
  std::optional<Offset> high_watermark() const { return state_.HighWatermark(); }
  // The highest watermark that was ever known. It is stored as a lower bound.
  Offset committed() const { return state_.committed.value_or(Offset(0)); }
  Offset exposed() const { return state_.exposed; }
  // True if a leader has named the watermark since the process started; false if it comes from the
  // disk.
  bool watermark_named() const { return state_.watermark_named; }
  // Since the process opened this replica, its log has once reached the watermark of its leader, or
  // it has committed as a leader.
  bool was_in_step() const { return state_.was_in_step; }
  // How long the leader's watermark has been above the end of this log; zero if it is not, or if
  // this replica is no follower.
  Duration Lag(MonoTime now) const;
  uint64_t incarnation() const { return state_.incarnation; }
  const std::optional<std::string>& quarantine() const { return state_.quarantine; }
  bool is_voter() const { return state_.IsVoter(); }
  // Whether an answer may still leave after the write behind it is synced. `given_in` is the role
  // incarnation that gave the answer. The answer may leave if the replica is still in that
  // incarnation. A vote granted in epoch `vote` may also leave later in that epoch, because it
  // binds the replica for the whole epoch and the candidate may need it.
  bool StandsBy(uint64_t given_in, std::optional<Epoch> vote) const;
  // True if this replica leads and has committed a record of its epoch.
  bool is_ready_leader() const;
  // True if this replica leads, and refuses appends because of HandOverRequested.
  bool hands_over() const;
  // True if this replica leads, or if its leader has answered it and no Fetch has failed since.
  bool HearsLeader() const;
  // The start whose snapshot the present leader has offered, while this follower needs it.
  std::optional<OffsetAndEpoch> loading() const;
  // The election state that must stay if this replica gives up its log: the present one with a
  // promised end.
  ElectionState ElectionWithPromise() const;
  // After ShutdownRequested: true if the replica has nothing left to wait for
  // (docs/internals/protocol.md, "Events in each role").
  bool ShutdownFinished() const;

  // This replica first, then the other voters, then the observers that fetch. Empty unless this
  // replica leads.
  std::vector<ReplicaDescription> Describe(MonoTime now) const;

  // The whole state, for tests, invariant checks and debug pages.
  const State& state() const { return state_; }

 private:
  void Dispatch(const Event& event, StepContext& context);
  // Sends the messages that are due.
  void Finish(StepContext& context);
  // Emits ArmTimer if the next deadline has changed, or is due already.
  void Arm(StepContext& context);

  State state_;
  std::optional<Duration> first_campaign_after_;
  const char* damage_;
};

}  // namespace quorum::raft
