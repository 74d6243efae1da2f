// The configuration of each verb of the daemon, as plain values. flags.h makes them from the flags.
// All code that gets these values knows no flags.
//
// Thread: plain values, which do not change while the process runs.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "service/base/ids.h"
#include "service/base/net/address.h"
#include "service/base/time.h"
#include "service/raft/config.h"
#include "service/rpc/security_config.h"
#include "service/server/node/security_file.h"
#include "storage/directory/format.h"
#include "storage/layout/dump.h"

namespace quorum::server {

// The source of a node's keys for JWTs, and their claims, with --jwt-kube-api.
struct KubeKeysConfig {
  Address apiserver;
  std::string account_dir;
  std::string issuer;
  std::string audience;
};

struct ServeConfig {
  // HOST:PORT at which other nodes reach this one.
  const std::string& peer_address() const {
    return security.has_value() ? security->peer_advertised_address : advertised_address;
  }

  std::string data_dir;
  std::string cluster_id;
  // 0: the id of the directory. If that has none, the cluster generates it.
  NodeId node;
  // HOST:PORT to which the gRPC server binds.
  std::string listen_address;
  // HOST:PORT at which clients and other nodes reach this one.
  std::string advertised_address;
  // False: only nodes are told that address, and clients keep the one that they have called.
  bool advertise_to_clients = true;
  // Absent without --tls-dir. With it, the two addresses above are those of the client port.
  std::optional<transport::SecurityConfig> security;
  // Only with `security`, whose members for JWTs are then empty.
  std::optional<KubeKeysConfig> kube_keys;
  // Addresses of nodes that may know the cluster. A node that joins needs a live one.
  std::vector<std::string> bootstrap;
  // HOST:PORT of the HTTP pages; empty for none.
  std::string http_address;
  // With more replicas, /metrics does not show single partitions.
  size_t metrics_partitions_max = 100;
  size_t shards = 1;
  size_t reader_threads = 2;
  raft::Config raft;
  // For the whole process; each shard gets its part.
  size_t cache_bytes_max = 0;
  size_t unsynced_bytes_max = 0;
  // For all calls of clients together, in bytes of memory.
  size_t memory_max = 0;
  // See GrpcServerOptions::grow_windows.
  bool grow_windows = false;
  // For one Fetch.
  size_t fetch_bytes_max = 0;
  // For records that clients append.
  size_t record_bytes_max = 0;
  size_t batch_bytes_max = 0;
  // For any call of a client.
  Duration client_wait_max = std::chrono::milliseconds(30'000);
  // The free bytes that the disk should keep. With fewer, leadership moves to nodes with room.
  uint64_t disk_free_min = 0;
  // Smaller buffers of the database, which need a smaller reserve on the disk, and flush more
  // often.
  bool small_store = false;

  // For the whole process: bytes a second, and bytes of memory, for snapshots that are loaded.
  uint64_t snapshot_rate = uint64_t{64} << 20;
  size_t snapshot_memory = size_t{16} << 20;
  // Bytes of memory for the keys of folds.
  size_t fold_memory = size_t{64} << 20;
  // All data is read once in this time, with at most scrub_rate bytes a second. Zero: never.
  Duration scrub_period = std::chrono::hours(24);
  uint64_t scrub_rate = uint64_t{16} << 20;
  // The `segment.bytes` of `__metadata`.
  uint64_t metadata_segment_bytes = uint64_t{4} << 20;

  // See controller::ControllerConfig.
  std::string rack;
  uint32_t metadata_voters = 3;
  Duration move_after = std::chrono::minutes(30);
  Duration balance_after = std::chrono::seconds(60);
  Duration leader_return_after = std::chrono::seconds(60);
  size_t moves_max = 500;

  // See ControllerConfig.
  Duration replace_after = std::chrono::milliseconds(60'000);

  // If a sync takes longer, the process ends.
  Duration disk_stuck_exit_after = std::chrono::milliseconds(60'000);
  Duration shutdown_timeout = std::chrono::milliseconds(10'000);
  // False: neither readiness after a start nor `stoppable` depends on voters of other nodes.
  bool await_voters = true;
  // Path of the JSON-lines trace; empty for none.
  std::string trace_file;
  uint64_t seed = 0;
  // The flags as text, by their names without dashes in front. Only for bug reports.
  std::map<std::string, std::string> flags;
};

struct FormatConfig {
  std::string data_dir;
  storage::FormatRequest request;
  // The first administrators, which only a founder stores.
  SecurityFile security = {};
};

enum class DumpSubject { kNode, kQuorumState, kLog };

struct DumpConfig {
  std::string data_dir;
  DumpSubject subject = DumpSubject::kNode;
  storage::DumpFormat format = storage::DumpFormat::kText;
  // For the log it is required; for the quorum state, absent means all partitions.
  std::optional<PartitionId> partition;
  Offset from;
  uint64_t batches_max = UINT64_MAX;
  bool records = false;
};

struct RecoverConfig {
  std::string data_dir;
  // Only for apply; "-" is standard input. The number must be that of the partitions in the plan.
  std::string plan_file;
  uint64_t accept_loss = 0;
};

struct VerifyConfig {
  std::string data_dir;
  storage::DumpFormat format = storage::DumpFormat::kText;
};

}  // namespace quorum::server
