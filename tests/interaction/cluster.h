// Cluster: several replicas of one partition in one process. Each has a clock, a disk, and
// connections to the others. The test moves all of them, and the cluster writes down each event
// line by line:
//
//   2 <- 1 Vote                                          Node 2 gets this event ...
//     vote_granted epoch=1 peer=1 end=0: vote            ... and its step has these effects.
//     persist epoch=1 leader=- voted=1
//     -> 1 Vote answer NONE epoch=1 leader=- granted [waits for write 3]
//   2 synced write 3                                     The disk of node 2 has synced a write.
//
// The cluster does the work of the shard as effect.h requires. All writes of a step have one
// number. A Send or a Reply leaves when the writes before its gate are synced. It is dropped if the
// role has changed by then. Disks sync after each step, except while they are held.
//
// After each step the cluster checks two rules: each epoch has at most one leader, and each
// committed offset has only one record.
//
// Thread: the test's.

#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/raft/config.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/raft/replica.h"

namespace quorum::interaction {

// The replica of node `id`. Each node has one directory.
ReplicaKey Key(int32_t id);

// The request gets no answer. If only the process was killed, its machine gives the reason. A
// machine that is down gives none.
struct Broken {
  raft::PeerFailure failure = raft::PeerFailure::kUnknown;
};

using Body =
    std::variant<raft::VoteRequest, raft::BeginQuorumEpochRequest, raft::EndQuorumEpochRequest,
                 raft::FetchRequest, raft::VoteResponse, raft::BeginQuorumEpochResponse,
                 raft::EndQuorumEpochResponse, raft::FetchResponse, Broken>;

// A message in the network. An answer carries the correlation of its request.
struct Envelope {
  int32_t from = 0;
  int32_t to = 0;
  Body body;
  raft::Correlation correlation;
  // The number of the process life in which the node sent the request.
  int asker_life = 0;
};

class Cluster {
 public:
  struct Options {
    int voters = 3;
    int observers = 0;
    uint64_t seed = 1;
    bool quiet = false;
    // The largest number of batches in the answer to a Fetch.
    size_t fetch_batches = 1'000;
    // The first content of some disks: (epoch, records) from offset 0, and the epoch that the node
    // has adopted. The first batch of a log holds the voters.
    std::map<int32_t, std::vector<std::pair<int64_t, int64_t>>> logs;
    Epoch epoch;
  };

  explicit Cluster(const Options& options);

  // Lets time pass without moving messages. Timers, waits and time-outs end in their order.
  void Tick(Duration duration);
  // Lets time pass and delivers every message at once.
  void Run(Duration duration);
  // Advances the clock of one node alone until the node starts an election.
  void Campaign(int32_t id);

  // Delivers the messages that are in the network now. `drops` are links that lose their messages.
  void Deliver(const std::set<std::pair<int32_t, int32_t>>& drops);
  // Delivers messages until none is left.
  void Stabilize();
  void Cut(int32_t from, int32_t to) { cuts_.insert({from, to}); }
  void Isolate(int32_t id);
  void Heal() { cuts_.clear(); }

  void Append(int32_t id, int64_t records, std::optional<Epoch> leader_epoch);
  void Resign(int32_t id, std::optional<int32_t> preferred);
  // Asks `id` to add or remove `voter`. Returns false if its voter set does not allow that.
  bool ChangeVoters(int32_t id, int32_t voter, bool add);
  void HandOver(int32_t id, int32_t successor);
  void ShutDown(int32_t id);
  void Hint(int32_t id, int32_t leader, Epoch epoch);

  // Kills the process. With `lose_unsynced`, the whole machine fails.
  void Crash(int32_t id, bool lose_unsynced);
  void Restart(int32_t id);
  void HoldDisk(int32_t id) { nodes_.at(id).held = true; }
  void SyncDisk(int32_t id);

  std::string Status() const;
  std::string Log() const;
  std::string Pending() const;

  bool Has(int32_t id) const { return nodes_.count(id) != 0; }
  bool IsRunning(int32_t id) const { return nodes_.at(id).replica.has_value(); }
  // Returns everything that was written down since the last call.
  std::string TakeOutput();
  void SetQuiet(bool quiet) { quiet_ = quiet; }

 private:
  struct Disk {
    ElectionState election;
    std::vector<raft::BatchSummary> log;
    Offset high_watermark_bound;
  };

  // A Send or Reply that waits at its gate.
  struct Gated {
    Envelope envelope;
    uint64_t incarnation = 0;
    uint64_t waits_for = 0;
  };

  struct Asked {
    Envelope envelope;
    MonoTime deadline;
  };

  struct Node {
    Prng prng{0};
    std::optional<raft::Replica> replica;
    int life = 0;
    bool machine_down = false;
    // How far the clock of this node is ahead of the cluster's.
    Duration ahead{0};
    MonoTime armed = kNever;
    Disk written;
    Disk synced;
    bool held = false;
    uint64_t step = 0;
    uint64_t election_write = 0;
    uint64_t log_write = 0;
    uint64_t synced_write = 0;
    std::deque<Gated> gated;
    // The callers that wait for answers of this node, and the times at which parked Fetches must be
    // answered.
    std::map<raft::Token, Envelope> tokens;
    std::map<raft::Token, MonoTime> parked;
    // The requests of this node that have no answer yet, by number.
    std::map<uint64_t, Asked> asked;
    std::optional<VoterSet> founders;
  };

  MonoTime NowOf(const Node& node) const { return now_ + node.ahead; }
  void Preload(Node& node, const std::vector<std::pair<int64_t, int64_t>>& log) const;
  void StartProcess(int32_t id);
  // Steps the replica, or starts it if `event` is null, and carries out the effects.
  void Step(int32_t id, const raft::Event* event, const std::string& headline);
  void Carry(int32_t id, const raft::Effect& effect, const raft::Event* event);
  bool WriteEffect(Node& node, const raft::Effect& effect, const raft::Event* event);
  bool Answer(int32_t id, const raft::Effect& effect);
  void Emit(int32_t id, Envelope envelope, raft::Gate gate);
  void Leave(int32_t id, Envelope envelope);
  void OpenGates(int32_t id);
  void Sync(int32_t id);
  raft::FetchResponse ReadAnswer(const Node& node, const raft::ReplyFetch& reply) const;

  void DeliverOne(Envelope envelope, const std::set<std::pair<int32_t, int32_t>>& drops);
  void Receive(const Envelope& envelope);
  // Handles the first due event up to `end`. Returns false if there is none.
  bool DoNext(MonoTime end);
  void Pass(Duration duration, bool deliver);

  void Check(int32_t id);
  void Print(const std::string& line);

  raft::Config config_;
  size_t fetch_batches_;
  std::map<int32_t, Node> nodes_;
  std::deque<Envelope> network_;
  std::set<std::pair<int32_t, int32_t>> cuts_;
  MonoTime now_{Duration(0)};
  raft::Token last_token_ = 0;
  // For the checks: the leader of each epoch, and the epoch of each record that any replica has
  // seen as committed.
  std::map<Epoch, int32_t> leaders_;
  std::vector<Epoch> committed_;
  std::string output_;
  bool quiet_;
};

}  // namespace quorum::interaction
