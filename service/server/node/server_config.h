// The configuration of each verb of the daemon, as plain values. verb_configs.h makes them from the
// flags. All code that gets these values knows no flags.
//
// Thread: plain values, which do not change while the process runs.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/net/address.h"
#include "base/time.h"
#include "service/controller/api/controller_config.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/security_config.h"
#include "service/server/node/security_file.h"
#include "service/shard/api/shard_config.h"
#include "storage/directory/format.h"
#include "storage/images/image_options.h"
#include "storage/layout/dump.h"

namespace quorum::server {

// The source of a node's keys for JWTs, and their claims, with --jwt-kube-api.
struct KubeKeysConfig {
  Address apiserver;
  std::string account_dir;
  // Empty if the node takes the issuers from Kubernetes.
  std::set<std::string> issuers;
  std::string audience;
};

struct ServeConfig {
  ServeConfig() {
    shard.snapshots.scrub_period = std::chrono::hours(24);
    limits.memory_max = 0;
  }

  // HOST:PORT at which other nodes reach this one.
  const std::string& peer_address() const {
    return security.has_value() ? security->peer_advertised_address : advertised_address;
  }

  std::string data_dir;
  std::string cluster_id;
  // 0: the id of the directory. If that has none, the cluster generates it.
  NodeId node;
  // HOST:PORT to which the gRPC server binds.
  std::string listen_address = "127.0.0.1:7101";
  // HOST:PORT at which clients and other nodes reach this one.
  std::string advertised_address;
  // False: only nodes are told that address, and clients keep the one that they have called.
  bool advertise_to_clients = true;
  // Absent without --tls-dir. With it, the two addresses above are those of the client port.
  std::optional<SecurityConfig> security;
  // Without `security`, the node may listen beyond loopback.
  bool insecure = false;
  // Only with `security`, whose members for JWTs are then empty.
  std::optional<KubeKeysConfig> kube_keys;
  // Addresses of nodes that may know the cluster. A node that joins needs a live one.
  std::vector<std::string> bootstrap;
  // HOST:PORT of the HTTP pages; empty for none.
  std::string http_address;
  // With more replicas, /metrics does not show single partitions.
  size_t metrics_partitions_max = 100;
  // 0 until verb_configs.h has chosen a number for the machine, like `limits.memory_max`.
  size_t shards = 0;
  size_t reader_threads = 2;

  // The settings of the parts, without those that only the data directory knows. The limits of
  // `shard` are for the whole process; each shard gets its share.
  shard::ShardConfig shard;
  controller::ControllerConfig controller;
  frontend::ClientLimits limits;
  storage::ImageOptions images;

  // See GrpcServerOptions::grow_windows.
  bool grow_windows = false;
  // The free bytes that the disk should keep. With fewer, leadership moves to nodes with room.
  uint64_t disk_free_min = uint64_t{512} << 20;
  // Smaller buffers of the database, which need a smaller reserve on the disk, and flush more
  // often.
  bool small_store = false;
  // If a sync takes longer, the process ends.
  Duration disk_stuck_exit_after = std::chrono::milliseconds(60'000);
  Duration shutdown_timeout = std::chrono::milliseconds(10'000);
  // False: neither readiness after a start nor `stoppable` depends on voters of other nodes.
  bool await_voters = true;
  // The start waits for a listen address that the machine does not have yet.
  bool await_address = false;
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

enum class DumpSubject { kNode, kQuorumState, kLog, kBackup };

struct DumpConfig {
  std::string data_dir;
  DumpSubject subject = DumpSubject::kNode;
  storage::DumpFormat format = storage::DumpFormat::kText;
  // For the log it is required; for the quorum state, absent means all partitions.
  std::optional<PartitionId> partition;
  Offset from;
  uint64_t batches_max = 1000;
  bool records = false;
  bool snapshot = false;
  // For a backup: the names or ids of the topics, and the folder or "-". Without a topic and a
  // partition, all topics are saved.
  std::vector<std::string> topics;
  // The command line has named different partitions.
  bool several_partitions = false;
  std::string to;
  bool committed_only = false;
};

}  // namespace quorum::server
