// Fetches: serves the Fetch requests of followers, observers and anonymous readers.
//
// Most requests belong to *sessions* (leader_session.h), which answer for many partitions at once.
// The others are *loose*: one request with one answer, as in KIP-595. In both cases each replica
// answers for itself, as soon as its state allows. The records are read when an answer has room for
// them.
//
// The router runs the entries of a request one after the other: ExecuteEntry, then the steps that
// it has asked for, then the next entry. Otherwise an entry that is refused at once would overtake
// those that were stepped.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/leader_session.h"
#include "service/shard/peers/replica_timers.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/caller.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/log_cache.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Fetches {
 public:
  Fetches(const ShardContext& context, const ReplicaTable& replicas, const LogCache& cache,
          const DiskRooms& rooms, LeaderSessions* sessions, ReplicaTimers* timers,
          RoundWriter* writer)
      : context_(context),
        replicas_(replicas),
        cache_(cache),
        rooms_(rooms),
        sessions_(*sessions),
        timers_(*timers),
        writer_(*writer) {}

  // --- A request of a session (session_fetches.cc).

  // A request whose turn has come.
  struct SessionRequest {
    Envelope envelope;
    FetchBatch batch;
    PeerReply reply;
    LeaderSession* session = nullptr;
    // How often the request names each partition.
    std::map<PartitionId, int> named = {};
  };

  // Returns the request if it may be executed now. Otherwise it was refused, or is held until the
  // request before it has come.
  std::optional<SessionRequest> Admit(const Envelope& envelope, FetchBatch batch, PeerReply reply,
                                      Steps& steps);
  // From now on, this request waits to carry the answers of the session.
  void Begin(SessionRequest* request);
  // Returns true if the entry has reached its replica. Then call WithdrawUnlessLed after the steps.
  [[nodiscard]] bool ExecuteEntry(const SessionRequest& request, const FetchEntry& entry,
                                  Steps& steps);
  // Withdraws the partition if this replica does not lead it in the epoch of the entry. The real
  // answer may have to wait for a sync, and until then no other answer may claim that this replica
  // leads.
  void WithdrawUnlessLed(const SessionRequest& request, const FetchEntry& entry);
  // Returns the request that was held, if it is the next one now.
  std::optional<SessionRequest> TakeHeld(const SessionRequest& request);
  // Refuses a request whose session does not exist, or no longer exists.
  void RefuseSession(const SessionRequestPlace& place, const PeerReply& reply,
                     SessionError error) const;

  // --- A loose request (loose_fetches.cc).

  // Returns the number of the request. Absent if it was refused.
  std::optional<uint64_t> OpenLoose(const FetchBatch& batch, PeerReply reply);
  void ExecuteLooseEntry(uint64_t fetch, const Envelope& envelope, const FetchBatch& batch,
                         const FetchEntry& entry, const std::map<PartitionId, int>& named,
                         Steps& steps);

  // --- Both.

  // Takes a replica's answer to a Fetch.
  void Answer(const HostedReplica& hosted, const raft::ReplyFetch& reply);

  // The end of a round, in this order; the router runs the steps after each call.
  void EndBrokenSessions(Steps& steps);
  // Returns false if no standing Fetch had to be parked again. FlushSessions may cause more.
  bool ParkAgain(Steps& steps);
  void FlushSessions();
  // The loose requests that are open.
  std::vector<uint64_t> Loose() const;
  // Reads records for the loose request. If its answer has to leave, asks the replicas that it
  // still waits for to answer as they are.
  void EndWait(uint64_t fetch, Steps& steps);
  // Sends the answer if nothing is waited for any longer.
  void FinishLoose(uint64_t fetch);

  // When FlushSessions or EndWait has something to do.
  MonoTime next_deadline() const;

  // The entries that wait for a replica. Fail answers one of them, because the replica is about to
  // be removed. It returns false if the token belongs to another part.
  std::vector<raft::Token> WaitingFor(PartitionId partition) const {
    return TokensOf(partition, waiting_);
  }
  bool Fail(raft::Token token);
  size_t waiting() const { return waiting_.size(); }

 private:
  using Ready = LeaderSession::Ready;

  struct InLoose {
    uint64_t fetch = 0;
  };
  struct InSession {
    SessionKey session;
    uint64_t session_id = 0;
  };
  // An entry that waits for its replica, or for its records.
  struct Waiting {
    PartitionId partition;
    std::variant<InLoose, InSession> request;
  };

  // The total of all loose requests of one kind of caller.
  struct LooseUse {
    size_t count = 0;
    size_t bytes = 0;
  };
  struct LooseFetch {
    PeerReply reply;
    FetchAnswer answer;
    std::map<PartitionId, raft::Token> waiting;
    Caller caller = Caller::kClient;
    // Its part of LooseUse::bytes, and what is left of it.
    size_t bytes = 0;
    size_t bytes_left = 0;
    bool has_records = false;
    bool accepts_compressed = false;
    // Answers whose records have not been read yet, in the order in which they came: that of the
    // request, unless a replica had to wait. Bounded by the request.
    std::deque<Ready> offers;
    // The partition whose records are being read from the disk. There is only one at a time, so
    // that no more is read than fits into the answer.
    std::optional<PartitionId> reading;
    // At this time no further records are read, if the answer has some.
    MonoTime reads_until = kNever;
    // kNever once the replicas were asked to answer as they are.
    MonoTime deadline;
  };

  // Records that were sent, and whose acknowledgement the meter waits for.
  struct TimedRecords {
    PartitionId partition;
    Epoch epoch;
    Offset end;
    MonoTime sent_at;
  };
  // The newest session of each follower, so that a delayed request cannot replace it by an older
  // one. A follower that has been silent for minutes is forgotten, and its session with it.
  struct NewestSession {
    PeerIdentity follower;
    uint64_t session_id = 0;
    MonoTime heard_at;
    std::optional<TimedRecords> timed = std::nullopt;
  };

  // Why an entry cannot reach its replica; kNone if it can.
  raft::RaftError JudgeEntry(const std::set<Lane>& lanes, const FetchEntry& entry,
                             const std::map<PartitionId, int>& named) const;

  LeaderSession* FindSession(const Envelope& envelope, const SessionRequestPlace& place,
                             const PeerReply& reply, Steps& steps);
  SessionError JudgeOpening(const Envelope& envelope, const SessionRequestPlace& place,
                            const SessionKey& key) const;
  bool HasRoomFor(const SessionKey& stranger) const;
  void EndSession(const SessionKey& key, SessionError error, Steps& steps);
  void Cancel(PartitionId partition, raft::Token token, Steps& steps);
  LeaderSession::ReadCache CacheReader(const LeaderSession& session) const;
  void Send(LeaderSession::Released released) const;
  void BeginTiming(const SessionKey& key, const FetchAnswer& answer);
  void EndTiming(const SessionKey& key, const FetchBatch& request);

  void AnswerLoose(uint64_t fetch, FetchAnswerEntry entry);
  void ServeOffers(uint64_t fetch);
  void ServeOffer(uint64_t id, LooseFetch* fetch, Ready ready);
  bool IsFull(const LooseFetch& fetch) const;

  // The replica's answer must wait for a sync.
  void NoteUnsynced(raft::Token token);
  // The replica's answer may leave. `current` is false if its role incarnation has changed since.
  void Deliver(PartitionId partition, uint64_t incarnation, bool current,
               const raft::ReplyFetch& reply);
  // Passes an answer, with its records, to the request that waits for it.
  void HandOver(const Waiting& waiting, raft::Token token, Ready ready);
  // Whether the replica is still in the role incarnation in which it has offered the records.
  bool StandsBy(const Waiting& waiting, const Ready& ready) const;
  void ReadFromDisk(const Waiting& waiting, raft::Token token, Ready ready, size_t max_bytes);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  const LogCache& cache_;
  const DiskRooms& rooms_;
  LeaderSessions& sessions_;
  ReplicaTimers& timers_;
  RoundWriter& writer_;

  std::map<raft::Token, Waiting> waiting_;
  std::map<SessionKey, NewestSession> newest_sessions_;
  std::map<uint64_t, LooseFetch> loose_;
  uint64_t last_loose_ = 0;
  LooseUse reader_use_;
  LooseUse replica_use_;
};

}  // namespace quorum::shard
