// The configuration of a shard, its limits, and its seams: the interfaces to everything outside of
// the shard.
//
// Thread: plain values. Each seam documents its own threads.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/cluster/known_starts.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/time.h"
#include "service/raft/config.h"
#include "service/raft/trace.h"
#include "service/shard/api/disk_room.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/shared/peer_pulse.h"
#include "service/shard/shared/peer_windows.h"
#include "service/shard/shared/silence_detector.h"
#include "storage/api/image_store.h"
#include "storage/api/log_reader.h"
#include "storage/api/log_writer.h"

namespace quorum::shard {

// The limits and times of logs that begin above 0 (docs/internals/snapshots.md). Rates and memory
// are the share of one shard.
struct SnapshotConfig {
  // Bytes a second for all downloads. At least 1.
  uint64_t rate = uint64_t{64} << 20;
  // The first request of a download counts as so many more bytes, because a small snapshot costs
  // syncs too.
  uint64_t request_cost_min = 1 << 20;
  // The bytes of all pieces that are being loaded. Pieces for other replicas may take as much
  // again, and so may those for anonymous readers.
  size_t memory = 16 << 20;
  size_t piece_bytes_max = 1 << 20;
  size_t downloads_per_peer_max = 4;
  // Work that has failed or cannot be done yet is tried again after this time.
  Duration retry = std::chrono::seconds(1);
  // An old image stays for so long after its last reader, and an upload for so long after its last
  // piece.
  Duration linger = std::chrono::minutes(1);
  // A replica that makes no progress delays a trim for at most this time. A leader waits as long
  // for its own fold after a majority has finished.
  Duration patience = std::chrono::hours(1);
  // While a disk needs space, a leader compacts its largest logs before they reach segment.bytes,
  // if they have at least so many bytes. It looks for them once per `retry`.
  uint64_t early_fold_bytes_min = 64 << 10;
  size_t early_folds_max = 64;
  // The bytes a second that a leader spends on compacting images of which much may be dead, before
  // their logs are as large. At least 1.
  uint64_t paced_fold_rate = uint64_t{2} << 20;
  // The shortest time between two points that are due by time.
  Duration point_interval_min = std::chrono::seconds(10);
  // Two clocks agree if they differ by at most this. The reading of another node counts for
  // clock_age_max.
  Duration clock_skew_max = std::chrono::minutes(10);
  Duration clock_age_max = std::chrono::minutes(1);
  // Range [4, kPointsMax]. All nodes must use the same value, so only tests change it.
  size_t points_max = kPointsMax;
  // Every batch and image is read once in this time, with at most scrub_rate bytes a second. Zero
  // switches the scrub off.
  Duration scrub_period = Duration::zero();
  uint64_t scrub_rate = 16 << 20;
};

// The limits of the producer states that a replica keeps (producer_states.h). All nodes of a
// cluster must use the same values. Otherwise two replicas could judge the same batch differently.
struct ProducerLimits {
  // At least 1.
  size_t producers_max = 10'000;
  // A producer is forgotten after this time without a batch. It must be longer than any client
  // repeats a batch, and at least 1 ms.
  Duration expiry = std::chrono::hours(24);
};

struct ShardConfig {
  raft::Config raft;
  std::string cluster_id;
  ReplicaKey self;
  Incarnation incarnation;
  uint32_t lane_count = 16;
  // Lane L belongs to shard L % shard_count. Lanes that have the same shard at both ends share a
  // fetch session. With 0, each lane has its own session, as on an older node.
  uint32_t shard_count = 0;
  // The seed of all random choices of this shard.
  uint64_t seed = 0;
  // How many requests of peers, and how many calls of clients, may wait for a round. Further ones
  // are refused.
  size_t mailbox_max = 100'000;
  // How many items of each kind one round takes, so that writes and timers never wait for long.
  size_t round_items_max = 4'096;
  // A round also takes no further append once it has so many bytes, because it may compress them.
  size_t round_append_bytes_max = 8 << 20;
  // Whether a leader compresses the batches of clients, and from which size on.
  bool compresses_batches = false;
  size_t compressed_bytes_min = 2 << 10;
  // How many timers fire in one round.
  size_t round_timers_max = 16'384;
  // The size of the cache of recent batches.
  size_t cache_bytes_max = 64 << 20;
  // Limits while writes are not synced yet: how many answers and messages wait for a sync, and how
  // many writes are not synced. If one of them is reached, for example because the disk hangs, the
  // shard refuses requests of peers and calls. Clients are refused at half of it. The entries of
  // the last accepted request may exceed the limit. A healthy disk syncs within 30 ms, and then a
  // tenth of each limit is enough.
  size_t gated_max = 100'000;
  size_t writes_in_flight_max = 10'000;
  // Bytes that the leaders of this shard have appended and that are not synced yet. Above this
  // limit, appends are refused. Four times as many bytes may wait for their commit.
  size_t unsynced_bytes_max = 64 << 20;
  // Bytes that the followers of this shard have fetched and that are not synced yet. Above this
  // limit, each further Fetch asks for a single batch. The answers to earlier Fetches may still
  // exceed the limit: about twice fetch_bytes_max per session. Appends have a limit of
  // their own, so that a follower that catches up does not slow down the clients of the partitions
  // that are led here.
  size_t fetched_unsynced_bytes_max = 64 << 20;
  // The most bytes of records that one Fetch asks for or brings.
  size_t fetch_bytes_max = 8 << 20;
  // After a session has received records, its next Fetch waits this long for their fsync, so that
  // one request both acknowledges and polls. The limit bounds the delay of other partitions.
  Duration fetch_linger = std::chrono::milliseconds(3);
  // From this round-trip time on, a follower lets its leader send ahead. Near links batch better
  // without that. If absent, the node knows no standing Fetch at either end, like an older one.
  std::optional<Duration> standing_round_trip = std::chrono::milliseconds(5);
  // The most partitions that one Fetch names.
  size_t fetch_entries_max = 20'000;
  // How many followers of one lane may have a fetch session. A follower counts until it has been
  // silent for minutes. Above this limit, unknown followers get no session.
  size_t followers_max = 1'000;
  // How many Fetches without a session may wait: as many of replicas, and as many of other readers.
  // Further ones are refused.
  size_t loose_fetches_max = 1'000;
  // The most bytes of records that all Fetches of one of these kinds may ask for together. If
  // nothing is left, a Fetch still brings one batch.
  size_t loose_fetch_bytes_max = 64 << 20;
  // The room on the disk at the start. DiskRoomCall reports each change.
  DiskRoom disk_room = DiskRoom::kPlenty;
  // The high watermark of a partition is stored together with each write of its log. If no record
  // follows, it is stored this long after it has risen. A replica that crashes within this time
  // cannot defend its newest committed records against a leader that lacks them. The value must not
  // be much smaller: a client that sends one record after the other would then have to wait for the
  // sync of the watermark before its next record can be synced.
  Duration watermark_lag = std::chrono::milliseconds(20);
  // While records are written, the states of their partition's producers are stored at most this
  // often. A restart computes the newest states from the stored ones and the log above them.
  Duration producers_interval = std::chrono::seconds(1);
  // The limits of the producer states. All nodes and all versions must use the same values, so
  // there is no flag for them. Only tests change them.
  ProducerLimits producers;
  // How many of their last records the leaders of this shard remember for conditions on keys. Each
  // takes at most 100 bytes.
  size_t key_writes_max = 65'536;
  // How many reads of one partition may wait for records. Further ones are refused.
  size_t parked_reads_max = 10'000;
  // A partition is quarantined after this many failed reads in a row, even if the disk has not
  // reported any damage.
  int failed_reads_max = 10;
  // The format level that the data directory has stored.
  uint32_t format_level = 0;
  SnapshotConfig snapshots = {};
  // Only tests change them.
  WindowLimits windows = {};

  PeerWindows::Rules WindowRules() const { return {windows, lane_count, raft.fetch_timeout}; }
};

enum class AppendRefusal;

// Why the start of a log cannot move.
enum class Alarm { kClocksDisagree, kDigestsDiffer, kFoldFailed, kImageMissing, kNoRoom };

// Why a compaction covers records that the topic's history would keep.
enum class HistoryLoss { kErasure, kDisk, kTable, kDispute };

enum class StartChange { kTrimmed, kInstalled, kRefillBegun };

// ShardObserver: is told what happens in a shard, for logs, metrics, traces and the checks of the
// simulator. Each function must return at once and must not call the shard.
//
// Thread: the shard thread.
class ShardObserver {
 public:
  virtual ~ShardObserver() = default;

  virtual void OnTrace(PartitionId, const raft::TraceEvent&) {}
  virtual void OnQuarantine(PartitionId, const std::string&) {}
  // A replica was opened or removed. `open` replicas are open now.
  virtual void OnReplicas(size_t /*open*/) {}
  virtual void OnAppend(size_t /*records*/, size_t /*bytes*/) {}
  // A request of a client or a peer was refused.
  virtual void OnRefusal(raft::RaftError) {}
  // A leader has told a client that its batch is in the log already (kNone), or why the batch must
  // not be appended.
  virtual void OnAppendJudged(AppendRefusal) {}
  // Records in an answer of `leader` were damaged on their way.
  virtual void OnDamagedFetch(PartitionId, const ReplicaKey& /*leader*/) {}
  // A request was sent to `asked`, but `responder` has answered it. So the address of `asked` leads
  // to another node, perhaps to this one.
  virtual void OnMisroutedAnswer(const ReplicaKey& /*asked*/, const ReplicaKey& /*responder*/) {}
  // An answer or request of the partition leaves the node. Everything that it had to wait for is
  // synced.
  virtual void OnMessageLeaves(PartitionId) {}
  // A vote for a candidate in an epoch leaves the node. Pre-votes are not reported.
  virtual void OnVoteLeaves(PartitionId, Epoch, const ReplicaKey&) {}
  // The start of a replica's log, or its image, has changed in memory. After kRefillBegun the
  // replica is blank and no longer quarantined.
  virtual void OnStart(PartitionId, StartChange, const LogStart&) {}
  // A fold has made this image.
  virtual void OnFolded(PartitionId, const ImageId&) {}
  // The leader has offered a compaction that ends at the log's end instead of before the history.
  virtual void OnHistoryLost(PartitionId, HistoryLoss) {}
  virtual void OnDownloaded(size_t /*bytes*/) {}
  // An alarm was raised or has a new text. An empty text ends it.
  virtual void OnAlarm(PartitionId, Alarm, const std::string& /*text*/) {}
  // The scrub has read so many bytes. Its present pass is `behind` its plan.
  virtual void OnScrubbed(size_t /*bytes*/, Duration /*behind*/) {}
  // The shard begins or ceases to suspect a node that leads some of its replicas.
  virtual void OnSuspicion(NodeId /*node*/, bool /*begins*/) {}
};

struct ShardSeams {
  const Clock& clock;
  storage::LogWriter& writer;
  storage::LogReader& reader;
  PeerTransport& transport;
  ShardObserver& observer;
  // Shared by all shards of the node.
  KnownStarts& starts;
  PeerPulse& pulse;
  PeerWindows& windows;
  storage::ImageStore& images;
  // Shared too. Null turns suspicion off.
  SilenceDetector* silence = nullptr;
};

}  // namespace quorum::shard
