// Machine: one real raft::Replica with a clock and a disk of its own, as a value that can be
// copied. It carries out the effects of the core as a shard would.
//
// The clock moves in two sizes. After each step it moves by a few nanoseconds, which ends the
// back-off after a failure. Expire moves it by an hour, which passes every deadline. So the search
// decides when a timeout happens, and the values of the deadlines have no meaning.
//
// Only a leader's records, and those that it has sent ahead, can be unsynced. Each other write
// holds back all messages that tell of it, so a crash before its sync is equal to a crash before
// the step. The machine checks that the core asks for these gates.
//
// Thread: a plain value.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/raft/replica.h"
#include "tests/explorer/world.h"

namespace quorum::explorer {

using Request = raft::PeerMessage;
using Answer = std::variant<raft::VoteResponse, raft::BeginQuorumEpochResponse,
                            raft::EndQuorumEpochResponse, raft::FetchResponse>;

class Machine {
 public:
  // A follower's unsynced write of records that were sent ahead.
  struct PendingWrite {
    uint64_t number = 0;
    size_t log_end = 0;
    // The newest Fetch that waits for this write; absent once its chain has ended.
    std::optional<raft::Send> fetch;
  };

  // Starts the replica of a new partition. `world` must outlive the machine.
  Machine(const World& world, size_t node);

  // The request for which this replica would accept an answer of `peer`; null if there is none. A
  // plain Fetch may go to any peer, although Send::to names one. Of a chain, this is the newest
  // Fetch that has passed the log gate.
  const raft::Send* CallTo(size_t peer) const;
  // Handles a request, and returns the possible answers. A Fetch that finds records has one for
  // each number of batches, and the last one has all of them.
  std::vector<Answer> Serve(const Request& request);
  // Parks a Fetch of `peer` again at `position`, and returns the possible entries: one for each
  // number of batches sent, and each number of them that arrives intact. Returns none if this
  // leader cannot have sent up to `position`.
  std::vector<Answer> SendAhead(size_t peer, size_t position);
  // Handles a Fetch with `continues` whose position the session remembers.
  void Acknowledge(const Request& request);
  // Ends the call to `peer`, which must exist.
  void Take(size_t peer, const Answer& answer);
  void Fail(size_t peer);

  // Lets `time` pass, and fires the timer if it is due then.
  void Wait(Duration time);
  // Lets all deadlines pass. Without World::polls, a poll that follows is won at once.
  void Expire();
  void Append();
  void ChangeVoters(Nodes voters);
  void Sync();
  // Syncs the oldest pending write, or everything if there is none.
  void SyncNext();
  // Loses the unsynced records and the watermark, and starts again.
  void Crash();
  // Keeps the election state with a promised end, deletes the rest, and starts again.
  void BuryAndReturn();

  const World& world() const { return *world_; }
  size_t node() const { return node_; }
  const raft::Replica& replica() const { return *replica_; }
  const Log& log() const { return log_; }
  size_t synced() const { return synced_; }
  // Oldest first.
  const std::vector<PendingWrite>& pending() const { return pending_; }
  // The start of the process. It rises only if the world has late messages, which it tells apart.
  Incarnation life() const { return life_; }
  // False for a replica that was opened without a voter set.
  bool is_founder() const { return founder_; }

 private:
  void Start(const ElectionState& election);
  // Runs one step, syncs what the messages wait for, and repeats failed requests.
  std::vector<raft::Effect> Step(const raft::Event& event);
  // `event` is null for the start.
  std::vector<raft::Effect> Run(const raft::Event* event);
  void Carry(const raft::Effect& effect, const raft::Event* event);
  void AddBatch(Epoch epoch, int64_t records, Nodes voters);
  void NoteCall(raft::Send send);
  void ReleaseFetch(const raft::Send& send);
  void DropEndedCalls();
  void OfferAnnouncements();
  bool Awaits(const raft::Send& send, size_t peer) const;
  std::vector<Answer> AnswersOf(const raft::ReplyFetch& reply) const;

  const World* world_;
  size_t node_;
  bool founder_;
  Incarnation life_{1};
  MonoTime now_;
  Prng prng_;
  std::optional<raft::Replica> replica_;
  Log log_;
  size_t synced_ = 0;
  uint64_t write_ = 0;
  std::vector<PendingWrite> pending_;
  // The present step must end with a sync.
  bool must_sync_ = false;
  std::array<std::optional<raft::Send>, kNodesMax> calls_;
};

}  // namespace quorum::explorer
