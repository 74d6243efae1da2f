// The daemon's flags that size its threads, memory and disk.

#include <cstdint>
#include <vector>

#include "service/server/cli/flags.h"

namespace quorum::server {
namespace {

constexpr int64_t kKiB = 1024;
constexpr int64_t kMiB = 1024 * kKiB;
constexpr int64_t kGiB = 1024 * kMiB;
constexpr int64_t kTiB = 1024 * kGiB;
constexpr int64_t kPiB = 1024 * kTiB;

}  // namespace

std::vector<Flag> SizeFlags(Flags* flags) {
  ServeConfig& serve = flags->serve;
  return {
      NumberFlag("shards", &serve.shards, 0, 1024,
                 "[stable] Number of event loops, each with its own thread. 0: half the cores that "
                 "the affinity and the CPU quota allow, at least 1, because gRPC and compaction "
                 "need the rest. A number above the --lanes of format counts as that, because each "
                 "lane belongs to one shard. "
                 "1 suits a light load."),
      NumberFlag(
          "reader_threads", &serve.reader_threads, 1, 256,
          "[advanced] Number of threads that read data which is no longer in the cache. With "
          "2, one slow read does not stop all others."),
      NumberFlag("cache_bytes", &serve.shard.cache_bytes_max, kMiB, kTiB,
                 "[stable] Memory for recent batches, for all shards together. With 64 MiB, "
                 "followers that keep up cause no reads from the disk. "
                 "A batch counts 160 bytes more. Raise it if readers often lag."),
      BoolFlag("compress_batches", &serve.shard.compresses_batches,
               "[stable] A leader compresses each batch of at least 2 KiB with zstd, except in "
               "compacted topics. Default: off, because the size of a batch can reveal a secret "
               "that shares it with an attacker's text. Every node reads compressed batches."),
      NumberFlag(
          "unsynced_bytes_max", &serve.shard.unsynced_bytes_max, kMiB, kTiB,
          "[stable] Limit of appended bytes that await their fsync, for all shards together. Above "
          "it, appends are refused. The same limit applies separately to fetched records, and four "
          "times the limit to uncommitted ones. Choose a size that the disk can fsync within the "
          "fetch timeout."),
      NumberFlag("disk_free_min_bytes", &serve.disk_free_min, 256 * kMiB, kPiB,
                 "[stable] With less free disk space, the node transfers its leaderships, and a "
                 "partition refuses appends if most of its nodes are in this state. Half is "
                 "reserved for votes, the metadata log and deletions, and must hold the WAL and "
                 "the data in flight. 512 MiB are twice as much as needed. If the flag is not "
                 "given, it is at least four times --unsynced-bytes-max. "
                 "Raise it on a shared disk."),
      NumberFlag(
          "fetch_bytes_max", &serve.shard.fetch_bytes_max, 64 * kKiB, 23 * kMiB,
          "[advanced] Largest size of the records in one Fetch between nodes. 8 MiB fit into "
          "the largest message with room to spare."),
  };
}

std::vector<Flag> CallSizeFlags(Flags* flags) {
  ServeConfig& serve = flags->serve;
  return {
      NumberFlag(
          "memory_max", &serve.limits.memory_max, 0, kTiB,
          "[stable] Bytes of memory that all calls of clients may use together, from the first "
          "byte of a request to its answer. Above it, calls are answered THROTTLED. At least "
          "67108864. 0: an eighth of the memory of the cgroup or the machine, because caches, "
          "tables and other nodes need the rest, and more appends at a time are not faster."),
      BoolFlag(
          "grow_windows", &serve.grow_windows,
          "[advanced] Lets the HTTP/2 windows of incoming connections grow (BDP probing). Without "
          "it, one connection carries 64 KiB of small requests in each round trip, which limits "
          "distant clients that do not batch. Default: off, because clients can then send requests "
          "before the node has memory for them, and --memory-max does not count these. If gRPC "
          "then runs short of memory, it also cancels calls between nodes."),
      NumberFlag("scan_bytes_max", &serve.limits.scan_bytes_max, kKiB, kTiB,
                 "[advanced] Most bytes that a Get scans if its partition does not fit "
                 "--table-memory. 256 MiB take about a second. A node runs two scans or loads "
                 "above 1 MiB at a time."),
      NumberFlag("table_memory", &serve.limits.table_memory, 0, kTiB,
                 "[stable] Bytes of memory for the keys and values that Get, List and conditions "
                 "read; 0: none. If the flag is not given, it is an eighth of the memory of the "
                 "cgroup or the machine."),
      BoolFlag(
          "warm_tables", &serve.limits.warm_tables,
          "[stable] Each replica of a topic with key.partitioner keeps its keys in memory, up to "
          "half of --table-memory, so that a new leader serves at once. Default: on. A table that "
          "no call has used is evicted first."),
      NumberFlag("record_bytes_max", &serve.limits.record_bytes_max, kKiB, 8 * kMiB,
                 "[stable] Largest size of one record. 1 MiB as in Kafka. It must not exceed "
                 "--batch-bytes-max. A record of about 4 MiB or more needs readers that raise the "
                 "receive limit of gRPC."),
      NumberFlag("batch_bytes_max", &serve.limits.batch_bytes_max, kKiB, 8 * kMiB,
                 "[stable] Largest size of the records in one batch. Readers get a batch in parts "
                 "if it does not fit into a message of 4 MiB."),
  };
}

std::vector<Flag> SnapshotFlags(Flags* flags) {
  ServeConfig& serve = flags->serve;
  return {
      NumberFlag("snapshot_rate", &serve.shard.snapshots.rate, 64 * kKiB, kTiB,
                 "[stable] Snapshot download limit in bytes per second, split among the node's "
                 "shards. 64 MiB leave half of a gigabit link to live records."),
      NumberFlag("snapshot_memory", &serve.shard.snapshots.memory, kMiB, kTiB,
                 "[advanced] Bytes of memory for snapshot chunks that this node downloads. Chunks "
                 "for other nodes may take as much again, and so may those for readers. 16 MiB are "
                 "enough for 16 downloads at a time. "
                 "Raise it on a node with more than 16 shards."),
      NumberFlag("fold_memory", &serve.images.fold_memory, kMiB, kTiB,
                 "[advanced] Bytes of memory for the keys of a compaction. If the keys do not fit, "
                 "the log is read several times, with the same result. 64 MiB hold several hundred "
                 "thousand short keys."),
      NumberFlag(
          "scrub_period_ms", &serve.shard.snapshots.scrub_period, 0, kYearMs,
          "[stable] The scrub verifies every batch and snapshot once per period; 0: never. With a "
          "day, corruption is repaired long before it is likely to hit a second replica."),
      NumberFlag("scrub_rate", &serve.shard.snapshots.scrub_rate, 64 * kKiB, kTiB,
                 "[stable] The scrub's read limit in bytes per second, split among the node's "
                 "shards. 16 MiB are enough for 1.3 TiB a day."),
      NumberFlag("compaction_rate", &serve.shard.snapshots.paced_fold_rate, 64 * kKiB, kTiB,
                 "[advanced] Limit, in bytes per second, of the compactions that this node's "
                 "leaders start because much of a snapshot may be deleted or overwritten. It is "
                 "16 times as high while a disk needs space. Compactions that segment.bytes "
                 "triggers have no limit."),
      NumberFlag(
          "metadata_segment_bytes", &serve.controller.metadata_segment_bytes, kKiB, kGiB,
          "[advanced] The metadata log is compacted after it has grown by this many bytes. The "
          "cluster controller's value applies. A node replays 4 MiB in a fraction of a second."),
  };
}

}  // namespace quorum::server
