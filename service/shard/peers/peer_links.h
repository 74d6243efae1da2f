// PeerLinks: sends the requests of this shard's replicas to peers, and brings back the answers.
//
// Each replica decides for itself what to send. To keep the number of messages small, Votes and the
// like are gathered into one request per destination and round (peer_outbox.h). Fetches go through
// sessions (follower_session.h), in which idle partitions cost nothing.
//
// Thread: the shard thread.

#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/shard/api/disk_room.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/peers/agreement.h"
#include "service/shard/peers/follower_session.h"
#include "service/shard/peers/peer_outbox.h"
#include "service/shard/peers/replica_timers.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/shared/peer_windows.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/log_cache.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class PeerLinks {
 public:
  PeerLinks(const ShardContext& context, const ReplicaTable& replicas, const LogCache& cache,
            const RoundWriter& writer, FollowerSessions* sessions, ReplicaTimers* timers)
      : context_(context),
        replicas_(replicas),
        cache_(cache),
        writer_(writer),
        sessions_(*sessions),
        timers_(*timers) {}

  // Sends a message of a replica. `has_readers` means that somebody reads the partition here, so
  // the leader should announce each rise of the watermark at once.
  void Send(const HostedReplica& hosted, const raft::Send& send, bool has_readers);
  // Call this when the replica has left its role or epoch, or is about to be removed. The next
  // request of its session says so.
  void Withdraw(const HostedReplica& hosted);
  // Call this when a reader begins to wait for records here. The leader should then announce the
  // next watermark at once.
  void HurryWatermark(const HostedReplica& hosted);
  // Call this when HostedReplica::report has changed.
  void Report(const HostedReplica& hosted);
  // Makes all sessions send a request soon, for example to tell the leaders that this disk is full.
  void AskAll();

  // The end of a round: first the silent leaders, then the requests. The router runs the steps
  // after each call of GiveUp.
  struct SilentLeader {
    LinkKey link;
    MonoTime heard;
  };
  // Lets one idle session ask each leader that has been silent for a while. Returns the sessions
  // whose leader has been silent for as long as an ordinary Fetch may take.
  std::vector<SilentLeader> FindSilentLeaders();
  // Ends the session of a silent leader, because its requests may be lost. An idle request would
  // time out only much later.
  void GiveUp(const SilentLeader& leader, Steps& steps);
  // Unless `may_vote` is true, Vote requests fail without leaving the node (witnesses.h).
  void SendRequests(DiskRoom disk_room, bool may_vote);

  // When FindSilentLeaders or SendRequests has something to do.
  MonoTime next_deadline() const { return std::min(ask_leaders_at_, send_at_); }
  const VoteClocks& vote_clocks() const { return vote_clocks_; }

 private:
  // A Fetch that has no final answer yet.
  struct SentFetch {
    LinkKey link;
    SessionRequestPlace place;
    PeerWindows::Budget grant;
    // The leader may hold the request for long, or has answered it before. So the time to its next
    // answer says nothing about the link.
    bool may_wait = false;
    // FollowerSession::credit_used when it was sent.
    uint64_t credit_used = 0;
  };

  void SendFetch(const LinkKey& link, FollowerSession& session, FetchBatch batch,
                 DiskRoom disk_room);
  void SendBatch(PeerOutbox::Batch batch, bool may_vote);
  Envelope MakeEnvelope(const ReplicaKey& to, Lane lane,
                        std::optional<Incarnation> to_incarnation) const;
  size_t RoomForFetched() const;
  bool GrantsCredit(const ReplicaKey& leader) const;

  PeerResult Judge(const ReplicaKey& asked, PeerResult result) const;
  void MeasureLink(SentFetch* sent, const PeerResult& result);
  void OnFetchResult(const SentFetch& sent, const PeerResult& result, Steps& steps);
  void DeliverAll(const std::vector<FollowerSession::Delivery>& deliveries, MonoTime heard,
                  raft::PeerFailure failure, Steps& steps);
  void Deliver(const HostedReplica& hosted, const FollowerSession::Delivery& delivery,
               raft::PeerFailure failure, Steps& steps);
  void StepAnswer(const FollowerSession::Delivery& delivery, std::optional<Offset> border,
                  Steps& steps);
  void AskForBorder(const HostedReplica& hosted, Offset cut,
                    const FollowerSession::Delivery& delivery);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  const LogCache& cache_;
  const RoundWriter& writer_;
  FollowerSessions& sessions_;
  ReplicaTimers& timers_;

  PeerOutbox outbox_;
  // The peer to which the last Fetch of each partition goes.
  absl::flat_hash_map<PartitionId, ReplicaKey> fetch_peers_;
  // When FindSilentLeaders must look for silent leaders next.
  MonoTime ask_leaders_at_ = kNever;
  // When the first session sends a request that it has delayed.
  MonoTime send_at_ = kNever;
  // One for each node that was asked for a vote, so the size of the cluster bounds it.
  VoteClocks vote_clocks_;
};

}  // namespace quorum::shard
