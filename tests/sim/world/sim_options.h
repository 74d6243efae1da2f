// SimOptions: everything that is drawn from a seed before the run: the size of the cluster, its
// timeouts and limits, the network, the disks, the faults and the clients.
//
// Each seed switches some kinds of faults off and draws the rates of the others ("swarm testing").
// With all kinds switched on in every run, frequent faults would hide the effects of rare ones.
//
// Rates are in ppm: 1'000'000 means always.
//
// Thread: a plain value.

#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/prng.h"
#include "base/time.h"
#include "service/lead/values.h"
#include "service/raft/config.h"
#include "service/shard/api/shard_config.h"
#include "service/shard/shared/peer_windows.h"

namespace quorum::sim {

enum class FaultKind : size_t {
  kCrash,
  kPowerCut,
  kPowerCutAll,
  kPause,
  kCutOneWay,
  kCutBothWays,
  kIsolate,
  kSplit,
  kSwizzle,
  kSlowDisk,
  kStuckDisk,
  kClock,
  kResign,
  kShutdown,
  kDamage,
  kWipe,
  kBury,
  kStallController,
  kEmptyVoters,
  kForgetfulDisks,
  kDepose,
  kForge,
  kMove,
  kMoveAll,
  kForgottenLife,
  kFullDisks,
  kAbsence,
  kDamageImage,
  kSkewFolds,
  kWrongClock,
  kLittleRoom,
  kRefillRace,
  kOldDisk,
  kLostMajority,
  kDamageRow,
  kHiddenVoter,
  kDiskSetBack,
  kCount,
};

inline constexpr size_t kFaultKinds = static_cast<size_t>(FaultKind::kCount);

const char* Name(FaultKind kind);

struct NetworkOptions {
  // One way, drawn evenly for each message.
  Duration delay_min = Duration::zero();
  Duration delay_max = Duration::zero();
  // How often a message takes up to `slow_max` instead.
  uint64_t slow_ppm = 0;
  Duration slow_max = Duration::zero();
  uint64_t request_loss_ppm = 0;
  uint64_t answer_loss_ppm = 0;
  uint64_t duplicate_ppm = 0;
  // How often the entry of a standing Fetch loses its last batches, or is one for another position.
  uint64_t garble_ppm = 0;
  // How often a request to a dead process is refused at once. Otherwise it times out.
  uint64_t refuse_ppm = 0;
  // How often a request reaches a random node, which may be its own sender.
  uint64_t misroute_ppm = 0;
  // Whether nodes must know each other's addresses, which may change. If false, each node finds
  // every other one by its id.
  bool addresses = false;
  // The mean time between two connections that break while both processes live; zero for never.
  // After half of them, new connections are refused for at most `refused_max`.
  Duration reset_every = Duration::zero();
  Duration refused_max = Duration::zero();
  // The bytes of records and snapshots that the line to each node carries in a second; zero for
  // any number. Answers wait for each other, also if their callers have given up.
  uint64_t bytes_per_second = 0;
};

struct DiskOptions {
  Duration sync_min = Duration::zero();
  Duration sync_max = Duration::zero();
  uint64_t slow_ppm = 0;
  Duration slow_max = Duration::zero();
  // How often a sync covers only one of the write sets that wait.
  uint64_t single_ppm = 0;
  // How often a crash waits for the next write, so that it happens while the write is under way.
  uint64_t crash_in_write_ppm = 0;
  // How often a node has a worn disk, and how much longer each of its syncs takes: longer than an
  // election timeout, but not so long that the disk counts as stuck. A worn disk stays slow when
  // the faults are healed.
  uint64_t worn_ppm = 0;
  Duration worn_extra = Duration::zero();
};

struct WorkloadOptions {
  int clients = 1;
  // How many appends one client has open at the same time.
  int pipeline = 1;
  Duration think_max = Duration::zero();
  int records_max = 1;
  int payload_bytes_max = 16;
  // How often an append has a condition: that the log ends where the client believes
  // (`conditional_ppm`), or that the epoch is the last one that the client has seen (`fenced_ppm`).
  uint64_t conditional_ppm = 0;
  uint64_t fenced_ppm = 0;
  // How often an append has no deadline, and how long the others have.
  uint64_t no_deadline_ppm = 0;
  Duration deadline_max = Duration::zero();
  // Whether clients ask linearizable questions.
  bool linearizable = false;
  // Whether clients send appends to any node, which forwards them to the leader (append_client.h).
  bool routed = false;
  // Whether clients follow partitions through Tail and TailMany (tailers.h).
  bool tails = false;
  // Clients read single keys through the real handlers.
  bool gets = false;
  // How often an append has a condition on its keys.
  uint64_t same_keys_ppm = 0;
};

struct TopicOptions {
  // The highest number of partitions that exist at the same time, of all topics together.
  int partitions = 1;
  // About how many of them are created later in the run.
  int late_partitions = 0;
  // How often a topic gets as many replicas as there are founding nodes. Otherwise the number is
  // random.
  uint64_t wide_ppm = 0;
  // The mean time from the creation of a topic to its deletion; with zero, topics are never
  // deleted. After a pause the topic is created again under its old name.
  Duration life_mean = Duration::zero();
  // How long an administrator waits for an answer at most.
  Duration deadline_max = Duration::zero();
};

struct ProducerOptions {
  // The number of producers without a name.
  int idempotent = 0;
  // The number of pairs of producers. Both producers of a pair use the same name, and shut each
  // other out by turns.
  int named_pairs = 0;
  // How many batches one producer has open at the same time. Range [1, 5].
  int window = 1;
  // How often a producer starts again, with another id or epoch, instead of making the next batch.
  uint64_t begin_anew_ppm = 0;
  // How often a batch has a condition: that the log ends where the producer believes
  // (`conditional_ppm`), or that the epoch is the last one that the producer has seen
  // (`fenced_ppm`).
  uint64_t conditional_ppm = 0;
  uint64_t fenced_ppm = 0;
  // How often a batch is sent to the former leader instead of the present one.
  uint64_t deposed_ppm = 0;
  // After so much time without a batch, a partition forgets a producer.
  Duration expiry = std::chrono::hours(24);
  size_t table_max = 10'000;
};

// Sizes and times are so small that each log moves its start several times in a run.
struct SnapshotOptions {
  shard::SnapshotConfig config;
  // The typical segment.bytes of a topic, and that of `__metadata`.
  uint64_t segment_bytes = 1;
  uint64_t metadata_segment_bytes = 1;
  // See ControllerConfig.
  uint64_t fold_dead_min = 1;
  Duration renewal_period = Duration::zero();
  // Larger images lie in files.
  size_t inline_bytes_max = 0;
  // The number of different keys in a partition.
  uint64_t keys = 1;
  // Whether the nodes begin with a program of format level `old_level`, and are upgraded in the
  // run.
  bool begins_old = false;
  uint32_t old_level = 0;
  // How often a topic is created by a restore.
  uint64_t restore_ppm = 0;
  // Whether most compacted topics get a max.compaction.lag.ms.
  bool compaction_lags = false;
  // Whether most compacted topics get history.ms.
  bool histories = false;
  // How often a fault follows an installation, a refill, or a piece of a download.
  uint64_t disturb_ppm = 0;
};

// The times of the controller are so short that its automatic moves happen in a run.
struct VoterOptions {
  // The mean time between two commands of the operator; zero if there is none.
  Duration command_every = Duration::zero();
  // The operator gives no partition fewer replicas, if the cluster has so many nodes.
  size_t replicas_min = 1;
  // See ControllerConfig.
  uint32_t metadata_voters = 1;
  Duration replace_after = Duration::zero();
  Duration move_after = Duration::zero();
  Duration balance_after = Duration::zero();
  Duration leader_return_after = Duration::zero();
  size_t moves_max = 1;
  // The nodes are spread over so many racks; zero for none.
  int racks = 0;
  // How often a fault follows a change of the voters, or a hand-over.
  uint64_t disturb_ppm = 0;
  // Whether a leader is killed in a change after all other faults have ended (I25).
  bool kills_leader = false;

  // If false, only the replacement of a lost disk changes the assignment of a topic's partition.
  bool moves() const { return command_every != Duration::zero(); }
};

// The seeds from here on have members of Lead, under the same faults as all others. They have one
// topic and fewer other clients, and end earlier, so that they are cheap.
inline constexpr uint64_t kFirstMemberSeed = 1'000'000'000'000'000'000;

// Half of the seeds from here on run the silence detector. Lower ones keep their runs, because they
// are known to find the planted bugs.
inline constexpr uint64_t kFirstSilenceSeed = 100'000;

// Topics grow in the seeds from here on, and likewise from kFirstMemberSeed + kFirstGrowthSeed on.
inline constexpr uint64_t kFirstGrowthSeed = kFirstMemberSeed / 2;
inline constexpr uint32_t kGrownPartitionsMax = 7;

// The seeds from here on have users of KeyService instead of members. Their topics never grow.
inline constexpr uint64_t kFirstKeySeed = 2 * kFirstMemberSeed;
// From here on, half of those with leases also have lockers.
inline constexpr uint64_t kFirstLockSeed = kFirstKeySeed + 1'000;
// From here on, half have the prefix partitioner, and most without leases have owners.
inline constexpr uint64_t kFirstOwnerSeed = kFirstKeySeed + 1'100;
// From here on, the users send their Gets and writes through KeyService.Batch.
inline constexpr uint64_t kFirstBatchSeed = kFirstKeySeed + 1'000'000;

// The seeds from here on have clients of Consume and Lock instead, and the three topics below.
inline constexpr uint64_t kFirstConsumeSeed = 3 * kFirstMemberSeed;
inline constexpr char kInputTopic[] = "topic-0";
inline constexpr char kGroupTopic[] = "topic-1";
inline constexpr char kLockTopic[] = "topic-2";

// The group has the settings of LeadOptions.
struct ConsumeOptions {
  // Zero: the run uses neither call.
  int workers = 0;
  int holders = 0;
  // Only nodes and connections fail, and all workers keep a lease.
  bool calm = false;
};

struct KeyOptions {
  // Zero: the run does not use KeyService.
  int users = 0;
  int lockers = 0;
  int owners = 0;
  // Whether the owners write with `if_owner`, instead of appending.
  bool owners_send_txns = false;
  // Whether topics with a partitioner get `prefix` instead of `murmur2`.
  bool by_prefix = false;
  Duration think_max = Duration::zero();
  // Whether most topics have leases, and the longest TTL.
  bool leases = false;
  Duration ttl_max = Duration::zero();
  // How often a proxy before a process lacks Commit and AwaitTurn, and how often a Commit arrives
  // late.
  uint64_t without_commit_ppm = 0;
  uint64_t late_commit_ppm = 0;
  // See ClientLimits.
  size_t memory_max = size_t{1} << 30;
  size_t scan_bytes_max = size_t{256} << 20;
  size_t lease_table_bytes_max = size_t{16} << 20;
  size_t backlog_bytes_max = size_t{1} << 20;
  size_t table_memory = size_t{1} << 30;
  size_t page_entries_max = 1'000;
  size_t stamp_slots = 1'024;
  size_t turn_waiters_min = 4'096;
  // The stock of each process. No simulated service refills it.
  uint32_t producer_ids = 1 << 20;
  bool warm_tables = false;
  Duration sweep = Duration::zero();
  Duration grace_max = Duration::zero();
};

struct LeadOptions {
  // Zero: the run does not use Lead.
  int members = 0;
  int groups = 1;
  lead::Settings settings;
  // The longest time of a call that commits, while there are no faults.
  Duration round_trip = Duration::zero();
  // The mean time between two faults of members; zero if only nodes have faults.
  Duration fault_every = Duration::zero();
  // How often a member lies about its claims, and how often it answers no standby and no revoke.
  uint64_t liar_ppm = 0;
  uint64_t stubborn_ppm = 0;
  // How often a binding is on its way for up to two timeouts.
  uint64_t late_bind_ppm = 0;
};

struct SimOptions {
  uint64_t seed = 0;
  // The size from which leaders compress; absent if they do not.
  std::optional<size_t> compressed_bytes_min;
  // The nodes that found the cluster. They are the first voters of `__metadata`.
  int voter_nodes = 3;
  // The nodes that join the cluster.
  int observer_nodes = 0;
  // Whether they are formatted without a node id (applicants.h).
  bool generated_ids = false;
  TopicOptions topics;
  // Whether faults and clients wait until the first topics exist.
  bool calm_start = false;
  uint32_t lanes = 1;
  int shards_max = 1;
  // How often the controller of one voter stalls when a partition is created, so that this replica
  // is born long after the others.
  uint64_t late_birth_ppm = 0;
  // Whether the run destroys more disks than a partition survives. The product then keeps only one
  // promise: no replica truncates what it knows to be committed.
  bool beyond_tolerance = false;
  // The simulated time that a round of a shard takes.
  Duration round_cost = Duration::zero();

  raft::Config raft;
  size_t round_items_max = 4096;
  size_t cache_bytes_max = 1 << 20;
  size_t fetch_bytes_max = 1 << 20;
  WindowLimits windows;
  size_t fetch_entries_max = 1000;
  size_t key_writes_max = 65'536;
  // Followers grant credit, however short the round trip is.
  bool standing = false;
  // See SimSilence. The detector runs only if `raft` has a silence timeout.
  uint64_t false_suspicion_ppm = 0;
  size_t mailbox_max = 100'000;
  size_t unsynced_bytes_max = 1 << 20;
  // With a small limit, credit comes and goes all the time.
  bool little_credit = false;
  size_t fetched_unsynced_bytes_max() const { return little_credit ? 600 : unsynced_bytes_max; }

  NetworkOptions network;
  DiskOptions disk;
  WorkloadOptions workload;
  ProducerOptions producers;
  SnapshotOptions snapshots;
  VoterOptions voters;
  LeadOptions lead;
  KeyOptions keys;
  ConsumeOptions consume;
  // The mean time between two faults of a kind; zero switches the kind off.
  std::array<Duration, kFaultKinds> fault_every{};
  // The longest time that a fault lasts.
  Duration fault_length_max = Duration::zero();
  // The length of the first phase, in which faults happen. Afterwards everything is healed.
  Duration safety_length = Duration::zero();

  bool grows() const { return seed < kFirstKeySeed && seed % kFirstMemberSeed >= kFirstGrowthSeed; }
  bool Has(FaultKind kind) const { return EveryOf(kind) != Duration::zero(); }
  // Whether the simulator may open and close observers of its own. Otherwise the controller could
  // give a node a replica while the simulator closes its observer.
  bool HasObservers() const { return !voters.moves() && !Has(FaultKind::kLostMajority); }
  Duration EveryOf(FaultKind kind) const { return fault_every[static_cast<size_t>(kind)]; }
};

SimOptions DrawOptions(uint64_t seed);
// Its step for a seed with members, with users of keys, or with consumers.
void DrawServices(uint64_t seed, SimOptions* options);

// The options in one line, for the report of a failure.
std::string Describe(const SimOptions& options);

}  // namespace quorum::sim
