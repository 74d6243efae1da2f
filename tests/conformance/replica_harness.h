// ReplicaHarness: runs one raft::Replica in a test. The test moves the clock, can hold back the
// disk, and sees every message of the replica. A script reads like this:
//
//   ReplicaHarness replica;                       // Replica 1 ...
//   replica.Voters(3);                            // ... with the voters 1, 2 and 3 ...
//   replica.Recover(Epoch(5), Key(2));            // ... whose disk says that 2 leads epoch 5.
//   replica.Start();
//   const VoteResponse answer = replica.RequestVote(3, Epoch(6), End(0, 0));
//   EXPECT_TRUE(answer.granted);
//
// The disk syncs each write at once, except after HoldWrites(). Then Waiting() and
// LastReplyHasLeft() show which messages wait at a gate (effect.h). Messages that a gate releases
// too late are dropped, as the shard drops them.
//
// In every script, also after a restart, the harness checks three rules: the replica gives one vote
// per epoch (I2), it never leads an epoch in two process lives (I3), and its synced epoch never
// falls (I4).
//
// Thread: the test's. Times are Durations since the start of the script.

#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/raft/config.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/raft/replica.h"

namespace quorum::conformance {

// The replica of node `id` on its usual directory.
ReplicaKey Key(int32_t id);
// The same node with another disk.
ReplicaKey OtherDirectory(int32_t id);
// The voters 1..count.
VoterSet VoterSetOf(int count);
// The voters with these node ids.
VoterSet SetOf(const std::vector<int32_t>& ids);
// A log that ends at `offset` (exclusive) with a record of `epoch`.
OffsetAndEpoch End(int64_t offset, int64_t epoch);
Duration Ms(int64_t milliseconds);
// Makes batches with offsets from `base` on: {{epoch, number of records}, ...}.
raft::FetchedBatches BatchesFrom(int64_t base,
                                 std::initializer_list<std::pair<int64_t, int64_t>> batches);

// A request that has left the replica.
template <typename Message>
struct SentMessage {
  ReplicaKey to;
  Message message;
  raft::Correlation correlation;
  MonoTime at;
};

// The state of a Fetch.
struct FetchResult {
  raft::Token token = 0;
  bool parked = false;
  // Empty while the Fetch is parked.
  std::optional<raft::ReplyFetch> reply;

  bool HasRecords() const;
  std::optional<OffsetAndEpoch> Divergence() const;
  std::optional<OffsetAndEpoch> Snapshot() const;
};

enum class AppendOutcome { kPending, kCommitted, kRefused, kUnknown };

class ReplicaHarness {
 public:
  explicit ReplicaHarness(uint64_t seed = 1, ReplicaKey self = Key(1));

  // The content of the disk. Call these before Start. The voters are the initial set. If there is a
  // log, they are also in a record at its offset 0.
  void Voters(int count);
  void Voters(const VoterSet& set);
  void Recover(Epoch epoch, std::optional<ReplicaKey> leader = std::nullopt,
               std::optional<ReplicaKey> voted = std::nullopt);
  // {{epoch, number of records}, ...}, from offset 0.
  void RecoverLog(std::initializer_list<std::pair<int64_t, int64_t>> epochs);
  void RecoverHighWatermarkBound(int64_t offset);
  // The log begins at `start` instead of 0. Call this after Voters and before RecoverLog.
  void RecoverStart(OffsetAndEpoch start);
  // Call this after Recover.
  void RecoverPromise(OffsetAndEpoch end) { disk_.election.promised_end = end; }
  void RecoverDamage() { disk_.damaged = true; }
  void RecoverDamagedVoters() { disk_.damaged = disk_.voters_damaged = true; }
  // The log has these voters at `offset`, above all other sets.
  void RecoverVoters(int64_t offset, const VoterSet& set) {
    disk_.voters.Append(Offset(offset), set);
  }
  // Only for a new partition: how long the replica waits before it first campaigns.
  void CampaignFirstAfter(Duration wait) { first_campaign_after_ = wait; }
  raft::Config& config() { return config_; }

  void Start();
  // Like kill -9: starts a new process with the synced state. Held writes are lost.
  void Restart();

  // Handles any event.
  void Step(const raft::Event& event);
  // Trims the log on the disk, and tells the replica.
  void MoveStart(int64_t start);
  // Replaces the replica by a blank one, as the shard does after BeginRefill.
  void Refill();
  // Deletes the replica and opens it again, as the shard does if the catalog takes the partition
  // from this node and assigns it again. `assigned` are the replicas that the catalog names.
  void BuryAndReturn(std::vector<ReplicaKey> assigned);
  // Asks the replica to append this voter set. Returns whether it has.
  bool ChangeVoters(const VoterSet& voters);

  // Requests of peers. Each returns the answer, even if the answer still waits at its gate.
  raft::VoteResponse RequestVote(int32_t from, Epoch epoch, OffsetAndEpoch log_end,
                                 bool pre_vote = false);
  raft::VoteResponse RequestPreVote(int32_t from, Epoch epoch, OffsetAndEpoch log_end);
  raft::VoteResponse RequestVote(const raft::VoteRequest& request);
  raft::BeginQuorumEpochResponse Begin(int32_t leader, Epoch epoch);
  raft::BeginQuorumEpochResponse Begin(const raft::BeginQuorumEpochRequest& request);
  raft::EndQuorumEpochResponse End(int32_t leader, Epoch epoch, std::vector<ReplicaKey> successors);
  raft::EndQuorumEpochResponse End(const raft::EndQuorumEpochRequest& request);
  // A Fetch in the current epoch. `known_high_watermark` is the watermark that the fetcher names,
  // if any.
  FetchResult Fetch(int32_t from, int64_t offset, int64_t last_epoch,
                    std::optional<int64_t> known_high_watermark = std::nullopt);
  FetchResult Fetch(const raft::FetchRequest& request);
  raft::FetchRequest MakeFetch(int32_t from, int64_t offset, int64_t last_epoch) const;
  // The state of an earlier Fetch.
  FetchResult ResultOf(raft::Token fetch) const;
  // Whether the last answer of any kind has passed its gate.
  bool LastReplyHasLeft() const;

  // Clients.
  raft::Token Append(int64_t records, std::optional<Epoch> leader_epoch = std::nullopt);
  AppendOutcome OutcomeOf(raft::Token append) const;

  // Answers to this replica's own requests. Each answers the newest request that has left to that
  // peer.
  void AnswerVote(int32_t from, raft::ResponseHeader header, bool granted);
  void Grant(int32_t from);
  void Refuse(int32_t from);
  // Grants every vote request that has left and is not answered yet.
  void GrantAll();
  void RefuseAll();
  void AnswerBegin(int32_t from, raft::ResponseHeader header);
  void AnswerEnd(int32_t from, raft::ResponseHeader header);
  // Answers the last Fetch that has left.
  void AnswerFetch(const raft::FetchResponse& response);
  // A successful answer of the current leader and epoch, with this content.
  void AnswerFetch(decltype(raft::FetchResponse::payload) payload = raft::FetchedNothing{},
                   std::optional<int64_t> high_watermark = std::nullopt);
  template <typename Message>
  void FailRequest(int32_t to) {
    Step(raft::PeerFailed{Newest<Message>(Key(to)).correlation});
  }
  // The header that a peer sends if it has the same epoch and leader as this replica.
  raft::ResponseHeader HeaderNow(raft::RaftError error = raft::RaftError::kNone) const;

  // Common beginnings. They start the replica if it has not started yet. BecomeProspective and
  // BecomeCandidate wait for the timer. BecomeLeader wins `epoch`, which must be the next one.
  void BecomeProspective();
  void BecomeCandidate();
  void BecomeLeader(Epoch epoch);
  // The replica follows `leader`. With FollowAndFetch it has also had one answer to a Fetch.
  void Follow(int32_t leader, Epoch epoch);
  void FollowAndFetch(int32_t leader, Epoch epoch);

  // Time. Advance fires the timer at every deadline that it passes.
  void Advance(Duration duration);
  void AdvanceTo(MonoTime instant);
  // Advances to the next deadline and fires the timer.
  void FireTimer();
  // Fires the timer until the replica has the role `role`. Fails the test after `limit`.
  void AdvanceUntil(raft::RoleKind role, Duration limit = Ms(20'000));
  MonoTime now() const { return now_; }
  Duration Until(MonoTime instant) const { return instant - now_; }
  MonoTime deadline() const { return armed_; }

  // The disk.
  void HoldWrites() { hold_writes_ = true; }
  // Syncs the held writes. New writes are held again.
  void CompleteWrites();
  // Syncs the held writes. New writes are synced at once again.
  void ReleaseWrites();
  // The election state that is synced.
  const ElectionState& synced_election() const { return synced_.election; }
  size_t election_writes() const { return election_writes_; }

  // The requests that have left since the last Forget().
  template <typename Message>
  std::vector<SentMessage<Message>> Sent() const {
    std::vector<SentMessage<Message>> sent;
    for (const Outbound& outbound : outbox_) {
      if (outbound.left && !outbound.forgotten) AppendIf<Message>(outbound, sent);
    }
    return sent;
  }
  // The receivers of those requests.
  template <typename Message>
  std::vector<ReplicaKey> SentTo() const {
    std::vector<ReplicaKey> peers;
    for (const auto& sent : Sent<Message>()) peers.push_back(sent.to);
    return peers;
  }
  // The requests that wait at a gate.
  template <typename Message>
  std::vector<SentMessage<Message>> Waiting() const {
    std::vector<SentMessage<Message>> waiting;
    for (const Outbound& outbound : outbox_) {
      if (outbound.left || outbound.dropped) continue;
      AppendIf<Message>(outbound, waiting);
    }
    return waiting;
  }
  // The effects of that type since the last Forget(), in order.
  template <typename Effect>
  std::vector<Effect> Effects() const {
    std::vector<Effect> found;
    for (size_t i = forgotten_effects_; i < effects_.size(); ++i) {
      if (const auto* match = std::get_if<Effect>(&effects_[i])) found.push_back(*match);
    }
    return found;
  }
  void Forget();

  const raft::Replica& replica() const { return *replica_; }
  raft::RoleKind role() const { return replica_->role(); }
  Epoch epoch() const { return replica_->election().epoch; }
  std::optional<ReplicaKey> leader() const { return replica_->election().leader; }
  std::optional<ReplicaKey> voted() const { return replica_->election().voted; }
  std::optional<Offset> high_watermark() const { return replica_->high_watermark(); }
  Offset log_end() const { return replica_->log().end(); }
  OffsetAndEpoch end_point() const { return replica_->log().EndPoint(); }
  const VoterSet& voters() const { return replica_->voters().Latest(); }
  bool quarantined() const { return replica_->quarantine().has_value(); }

 private:
  // A Send or a Reply, and the number of the write that it waits for.
  struct Outbound {
    raft::Effect effect;
    uint64_t incarnation = 0;
    uint64_t waits_for = 0;
    MonoTime at;
    bool left = false;
    bool dropped = false;
    bool forgotten = false;
  };

  // The state of the disk. There is one for all writes and one for the synced ones.
  struct Disk {
    ElectionState election;
    std::vector<std::pair<Epoch, Offset>> epoch_starts;
    Offset end;
    VoterSetHistory voters;
    OffsetAndEpoch start;
    bool damaged = false;
    bool voters_damaged = false;
  };

  template <typename Message>
  static void AppendIf(const Outbound& outbound, std::vector<SentMessage<Message>>& out) {
    const auto* send = std::get_if<raft::Send>(&outbound.effect);
    if (send == nullptr || !std::holds_alternative<Message>(send->message)) return;
    out.push_back(SentMessage<Message>{send->to, std::get<Message>(send->message),
                                       raft::Correlation{send->to, send->incarnation, send->number},
                                       outbound.at});
  }

  // The newest request that has left to `peer`, forgotten or not.
  template <typename Message>
  SentMessage<Message> Newest(const ReplicaKey& peer) const {
    std::vector<SentMessage<Message>> sent;
    for (const Outbound& outbound : outbox_) {
      if (outbound.left) AppendIf<Message>(outbound, sent);
    }
    while (!sent.empty() && sent.back().to != peer) sent.pop_back();
    CHECK(!sent.empty()) << "nothing of that kind was sent to " << peer;
    return sent.back();
  }

  // Runs one step of the replica and carries out its effects. `event` is null for Start.
  void Run(const raft::Event* event);
  void Carry(const raft::Effect& effect, const raft::Event* event);
  void WriteElection(const ElectionState& election);
  void StartEpoch(Epoch epoch, Offset offset);
  void AppendFetched(const raft::AppendFetchedBatches& effect, const raft::Event& event);
  void TruncateTo(Offset end);
  void Install(const raft::SnapshotLoaded& snapshot);
  // Checks that the log in the replica's memory is equal to the one on the disk.
  void CheckDisk() const;
  void Release();
  // The epoch of the standard vote that the effect grants, if it does.
  std::optional<Epoch> VoteIn(const raft::Effect& effect) const;
  void SyncHeld();
  // I2: checks that every vote that leaves is the only one of its epoch.
  void ObserveVote(const raft::Effect& left);
  void NoteVote(Epoch epoch, const ReplicaKey& candidate);
  // I3: checks that the epoch was not led in an earlier process life.
  void ObserveLeadership();
  void StartNewLife();
  void StartIfNew();
  void AnswerAllVotes(bool granted);
  // The effect of that type with `token`, if there is one yet.
  template <typename Effect>
  const Effect* FindReply(raft::Token token) const {
    for (const raft::Effect& effect : effects_) {
      const auto* match = std::get_if<Effect>(&effect);
      if (match != nullptr && match->token == token) return match;
    }
    return nullptr;
  }
  // Sends a request with a new token and returns its answer.
  template <typename Reply, typename Request>
  Reply Ask(const Request& request) {
    const raft::Token token = ++last_token_;
    Step(raft::Requested<Request>{token, request});
    const Reply* reply = FindReply<Reply>(token);
    CHECK(reply != nullptr) << "every request is answered";
    return *reply;
  }

  const ReplicaKey self_;
  raft::Config config_;
  Prng prng_;
  std::optional<raft::Replica> replica_;
  MonoTime now_{Ms(1'000)};
  MonoTime armed_ = kNever;

  Disk disk_;
  Disk synced_;
  Offset high_watermark_bound_;
  std::optional<Duration> first_campaign_after_;
  size_t election_writes_ = 0;
  bool hold_writes_ = false;
  // Numbers of writes: the present one, the last ones with an election state and with records, and
  // the last synced one.
  uint64_t write_ = 0;
  uint64_t election_write_ = 0;
  uint64_t log_write_ = 0;
  uint64_t synced_write_ = 0;

  raft::Token last_token_ = 0;
  std::map<raft::Token, raft::VoteRequest> vote_requests_;
  std::vector<raft::Effect> effects_;
  std::vector<Outbound> outbox_;
  // Effects before this index are forgotten.
  size_t forgotten_effects_ = 0;

  int life_ = 0;
  std::map<Epoch, ReplicaKey> votes_;
  std::map<Epoch, int> led_in_life_;
};

// Beginnings of scripts. The voters are 1, 2, ... up to `voters`.

// A voter in `epoch` with an empty log.
ReplicaHarness VoterInEpoch(int64_t epoch, int voters = 3, uint64_t seed = 1);
// A voter in epoch 3. Its log has epoch 1 at offsets 0 to 2, and epoch 3 at 3 and 4.
ReplicaHarness VoterWithLog();
// The replica will start in epoch 4. Its log has epoch 1 at offsets 0 to 2, and epoch 3 at 3 to 5.
void RecoverTwoEpochs(ReplicaHarness& replica, int voters = 3);
// The leader of epoch 5 with that log. Its own first record is at 6. Its election is forgotten.
void Lead(ReplicaHarness& replica, int voters = 3);
// The same leader after all voters have fetched its log, so that the watermark is 7.
void LeadAndCommit(ReplicaHarness& replica, int voters = 3);
// One batch of `epoch` with a voter set at `offset`.
raft::FetchedBatches VotersAt(int64_t offset, int64_t epoch, const VoterSet& voters);
// A follower of 2 in `epoch`, with that log.
void Follow(ReplicaHarness& replica, int64_t epoch = 5,
            std::initializer_list<std::pair<int64_t, int64_t>> log = {{1, 3}, {3, 3}});

// The last Fetch that has left since the last Forget().
raft::FetchRequest LastFetch(const ReplicaHarness& replica);
// That Fetch fails.
void FailFetch(ReplicaHarness& replica, raft::PeerFailure failure = raft::PeerFailure::kUnknown);

}  // namespace quorum::conformance
