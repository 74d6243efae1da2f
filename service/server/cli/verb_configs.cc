// Turns the flags into the configuration of each verb (flags.h).

#include <gflags/gflags.h>
#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "service/base/net/address.h"
#include "service/base/text/shown.h"
#include "service/server/cli/admin_flags.h"
#include "service/server/cli/dev.h"
#include "service/server/cli/flag_values.h"
#include "service/server/cli/flag_variables.h"
#include "service/server/cli/flags.h"
#include "service/server/cli/formatted_cluster.h"
#include "service/server/cli/initial_voters.h"
#include "service/server/cli/security_flags.h"
#include "service/server/node/node_security.h"
#include "service/server/process/exit.h"
#include "service/server/process/limits.h"

namespace quorum::server {
namespace {

std::optional<FatalError> Missing(const char* flag) {
  return ConfigError(kBadFlag, absl::StrCat(flag, " is required."));
}

bool IsGiven(const char* flag) { return !gflags::GetCommandLineFlagInfoOrDie(flag).is_default; }

// BAD_FLAG if one of the flags is given. `why` follows its name.
std::optional<FatalError> RefuseFlags(const std::vector<const char*>& flags, const char* why) {
  for (const char* flag : flags) {
    if (IsGiven(flag)) return ConfigError(kBadFlag, absl::StrCat(DashedName(flag), " ", why));
  }
  return std::nullopt;
}

std::optional<FatalError> CheckIdentityFlags() {
  if (FLAGS_data_dir.empty()) return Missing("--data-dir");
  if (FLAGS_cluster_id.empty()) return Missing("--cluster-id");
  return std::nullopt;
}

// Peers cannot send an id that is not UTF-8, and a control character would reach terminals. Scripts
// repeat `format` at each start, so a directory that has such an id already passes.
std::optional<FatalError> CheckNewClusterId() {
  if (text::IsPrintableUtf8(FLAGS_cluster_id) || (FLAGS_join && FLAGS_unprintable_cluster_id) ||
      FindFormattedCluster(FLAGS_data_dir).formatted) {
    return std::nullopt;
  }
  return ConfigError(kBadFlag,
                     absl::StrCat("--cluster-id does not take \"", text::Shown(FLAGS_cluster_id),
                                  "\": a cluster id must be printable UTF-8."));
}

size_t ShardCount() {
  if (FLAGS_shards > 0) return static_cast<size_t>(FLAGS_shards);
  return std::max<size_t>(1, CpuLimit() / 2);
}

// The least memory that is useful: room for a few of the largest messages.
constexpr size_t kMemoryMaxLeast = size_t{64} << 20;

size_t MemoryMax() {
  if (FLAGS_memory_max > 0) return static_cast<size_t>(FLAGS_memory_max);
  return std::max(kMemoryMaxLeast, MemoryLimit() / 8);
}

// Half of the free space is kept for votes, the catalog and deletions. Data that is on its way to
// the disk must leave half of that, or it fills the disk after records are refused already.
uint64_t DiskFreeNeeded() { return 4 * static_cast<uint64_t>(FLAGS_unsynced_bytes_max); }

uint64_t DiskFreeMin() {
  const auto bytes = static_cast<uint64_t>(FLAGS_disk_free_min_bytes);
  return IsGiven("disk_free_min_bytes") ? bytes : std::max(bytes, DiskFreeNeeded());
}

raft::Config RaftConfig() {
  raft::Config config;
  config.election_timeout = std::chrono::milliseconds(FLAGS_election_timeout_ms);
  config.fetch_timeout = std::chrono::milliseconds(FLAGS_fetch_timeout_ms);
  config.election_backoff_max = std::chrono::milliseconds(FLAGS_election_backoff_max_ms);
  config.request_timeout = std::chrono::milliseconds(FLAGS_request_timeout_ms);
  config.retry_backoff = std::chrono::milliseconds(FLAGS_retry_backoff_ms);
  config.fetch_max_wait = std::chrono::milliseconds(FLAGS_fetch_max_wait_ms);
  config.watermark_delay = std::chrono::milliseconds(FLAGS_watermark_delay_ms);
  return config;
}

// All log lines leave the process through standard error (log_output.h), so that neither a stuck
// disk nor a reader that has stopped can stop the node.
std::optional<FatalError> CheckLogFlags() {
  // The default may be a directory that the environment names for other programs, so it is ignored.
  if (FLAGS_log_dir.empty() || !IsGiven("log_dir")) {
    return std::nullopt;
  }
  return ConfigError(kBadFlag,
                     "--log-dir is not supported, because serve logs to standard error. Redirect "
                     "standard error instead.");
}

// Checks that concern several flags together.
std::optional<FatalError> CheckServe(const ServeConfig& config) {
  const std::string broken = raft::Validate(config.raft);
  if (!broken.empty()) return ConfigError(kBadConfig, broken);
  const std::optional<Address> advertised = ParseAddress(config.advertised_address);
  if (advertised.has_value() && advertised->IsWildcard()) {
    return ConfigError(kBadConfig,
                       absl::StrCat("Other nodes cannot reach ", config.advertised_address,
                                    ". Set --advertised-address to an address of this node."));
  }
  if (config.record_bytes_max > config.batch_bytes_max) {
    return ConfigError(
        kBadConfig,
        "--record-bytes-max is above --batch-bytes-max, but a record must fit into a batch.");
  }
  if (config.memory_max < kMemoryMaxLeast) {
    return ConfigError(kBadConfig, absl::StrCat("--memory-max is ", config.memory_max,
                                                "; at least ", kMemoryMaxLeast, " are needed."));
  }
  if (config.disk_free_min < DiskFreeNeeded()) {
    return ConfigError(
        kBadConfig,
        "--disk-free-min-bytes must be at least four times --unsynced-bytes-max. Otherwise data "
        "that is on its way could fill the disk.");
  }
  if (config.http_address == config.listen_address &&
      ParseAddress(config.http_address).has_value()) {
    return ConfigError(
        kBadConfig,
        "--http-address and --listen-address are the same. Give one of them another port.");
  }
  const std::optional<Address> peer = ParseAddress(config.peer_address());
  if (peer.has_value() && peer->IsWildcard()) {
    return ConfigError(kBadConfig,
                       absl::StrCat("Other nodes cannot reach ", config.peer_address(),
                                    ". Set --peer-advertised-address to an address of this node."));
  }
  return CheckConfigOnly() ? CheckSecurityFiles(config) : std::nullopt;
}

storage::DumpFormat FormatFlag() {
  return absl::EqualsIgnoreCase(FLAGS_format, "json") ? storage::DumpFormat::kJson
                                                      : storage::DumpFormat::kText;
}

std::vector<Address> AddressesOfFlag(const std::string& list) {
  const std::optional<std::vector<std::string>> texts = ParseAddresses(list);
  std::vector<Address> addresses;
  for (const std::string& text : *texts) addresses.push_back(*ParseAddress(text));
  return addresses;
}

// Leaves the advertised address empty if it is not given.
// Ours, and those of libraries that were given. No flag holds a secret: some name files that do.
std::map<std::string, std::string> FlagsAsText() {
  std::vector<gflags::CommandLineFlagInfo> flags;
  gflags::GetAllFlags(&flags);
  std::map<std::string, std::string> values;
  for (const gflags::CommandLineFlagInfo& flag : flags) {
    if (flag.is_default && !absl::EndsWith(flag.filename, "service/server/cli/flags.cc")) continue;
    values[absl::StrReplaceAll(flag.name, {{"_", "-"}})] = flag.current_value;
  }
  return values;
}

void ReadServeFlags(ServeConfig* config) {
  config->flags = FlagsAsText();
  config->data_dir = FLAGS_data_dir;
  config->cluster_id = FLAGS_cluster_id;
  config->node = NodeId(static_cast<int32_t>(FLAGS_node_id));
  config->listen_address = FLAGS_listen_address;
  const std::optional<Address> advertised = ParsePodAddress(FLAGS_advertised_address);
  config->advertised_address = advertised.has_value() ? advertised->ToString() : "";
  config->bootstrap = ParseAddresses(FLAGS_bootstrap).value_or(std::vector<std::string>());
  config->http_address = FLAGS_http_address;
  config->metrics_partitions_max = static_cast<size_t>(FLAGS_metrics_partitions_max);
  config->shards = ShardCount();
  config->reader_threads = static_cast<size_t>(FLAGS_reader_threads);
  config->raft = RaftConfig();
  config->cache_bytes_max = static_cast<size_t>(FLAGS_cache_bytes);
  config->unsynced_bytes_max = static_cast<size_t>(FLAGS_unsynced_bytes_max);
  config->disk_free_min = DiskFreeMin();
  config->memory_max = MemoryMax();
  config->grow_windows = FLAGS_grow_windows;
  config->snapshot_rate = static_cast<uint64_t>(FLAGS_snapshot_rate);
  config->snapshot_memory = static_cast<size_t>(FLAGS_snapshot_memory);
  config->fold_memory = static_cast<size_t>(FLAGS_fold_memory);
  config->metadata_segment_bytes = static_cast<uint64_t>(FLAGS_metadata_segment_bytes);
  config->rack = FLAGS_rack;
  config->metadata_voters = static_cast<uint32_t>(FLAGS_metadata_voters);
  config->move_after = std::chrono::milliseconds(FLAGS_move_after_ms);
  config->balance_after = std::chrono::milliseconds(FLAGS_balance_after_ms);
  config->leader_return_after = std::chrono::milliseconds(FLAGS_leader_return_after_ms);
  config->moves_max = static_cast<size_t>(FLAGS_moves_max);
  config->scrub_rate = static_cast<uint64_t>(FLAGS_scrub_rate);
  config->scrub_period = std::chrono::milliseconds(FLAGS_scrub_period_ms);
  config->fetch_bytes_max = static_cast<size_t>(FLAGS_fetch_bytes_max);
  config->record_bytes_max = static_cast<size_t>(FLAGS_record_bytes_max);
  config->batch_bytes_max = static_cast<size_t>(FLAGS_batch_bytes_max);
  config->client_wait_max = std::chrono::milliseconds(FLAGS_client_wait_max_ms);
  config->disk_stuck_exit_after = std::chrono::milliseconds(FLAGS_disk_stuck_exit_after_ms);
  config->shutdown_timeout = std::chrono::milliseconds(FLAGS_shutdown_timeout_ms);
  config->await_voters = FLAGS_await_voters;
  config->replace_after = std::chrono::milliseconds(FLAGS_replace_after_ms);
  config->trace_file = FLAGS_trace_file;
  config->seed = FLAGS_seed;
}

}  // namespace

std::optional<FatalError> LoadServeConfig(ServeConfig* config) {
  if (auto error = CheckIdentityFlags()) return error;
  if (auto error = CheckLogFlags()) return error;
  for (const std::string& address :
       {FLAGS_listen_address, FLAGS_http_address, FLAGS_peer_listen_address}) {
    if (address.empty() || ParseAddress(address).has_value()) continue;
    return ConfigError(kBadFlag, absl::StrCat("The address ", address,
                                              " needs a port from 1 to 65535. Only dev takes 0."));
  }
  ReadServeFlags(config);
  if (config->advertised_address.empty()) config->advertised_address = config->listen_address;
  if (auto error = ReadSecurityFlags(config)) return error;
  if (config->security.has_value() && config->peer_address().empty()) {
    config->security->peer_advertised_address = config->security->peer_listen_address;
  }
  return CheckServe(*config);
}

std::optional<FatalError> LoadDevConfig(ServeConfig* config) {
  if (auto error = CheckLogFlags()) return error;
  if (auto error =
          RefuseFlags({"cluster_id", "node_id", "bootstrap", "join", "initial_voters", "founder",
                       "admin", "admin_token_file"},
                      "is not for dev, which is a cluster of its own. Use format and serve.")) {
    return error;
  }
  // A trial should fit on a small disk, and its log should not bury the instructions.
  for (const auto& [flag, value] : {std::pair{"shards", "1"}, std::pair{"minloglevel", "1"},
                                    std::pair{"unsynced_bytes_max", "16777216"}}) {
    gflags::SetCommandLineOptionWithMode(flag, value, gflags::SET_FLAG_IF_DEFAULT);
  }
  ReadServeFlags(config);
  config->cluster_id = kDevClusterId;
  config->node = NodeId(1);
  config->small_store = true;
  if (!IsGiven("disk_free_min_bytes")) config->disk_free_min = 2 * DiskFreeNeeded();
  if (auto error = ReadSecurityFlags(config)) return error;
  return CheckServe(*config);
}

std::optional<FatalError> LoadFormatConfig(FormatConfig* config) {
  if (auto error = CheckIdentityFlags()) return error;
  if (auto error = CheckNewClusterId()) return error;
  if (FLAGS_join + !FLAGS_initial_voters.empty() + !FLAGS_founder.empty() != 1) {
    return ConfigError(
        kBadFlag,
        "format needs either --initial-voters, which founds a cluster, or --join, which "
        "joins one, or --founder, which finds out what is right.");
  }
  config->data_dir = FLAGS_data_dir;
  if (auto error = LoadAdminFlags(config)) return error;
  storage::FormatRequest& request = config->request;
  request.cluster_id = FLAGS_cluster_id;
  request.node = NodeId(static_cast<int32_t>(FLAGS_node_id));
  request.lanes = static_cast<uint32_t>(FLAGS_lanes);
  request.directory_given = !FLAGS_directory_id.empty();
  if (request.directory_given) request.directory = *DirectoryId::Parse(FLAGS_directory_id);
  if (FLAGS_join) return std::nullopt;
  if (FLAGS_node_id == 0) return Missing("--node-id");
  if (!FLAGS_founder.empty()) {
    return RefuseFlags({"directory_id"},
                       "is not for --founder: each blank directory needs a new id.");
  }
  std::string why;
  request.initial_voters = ParseInitialVoters(FLAGS_initial_voters, &why);
  if (!request.initial_voters.has_value()) {
    return ConfigError(kBadFlag, absl::StrCat("--initial-voters does not take \"",
                                              text::Shown(FLAGS_initial_voters), "\": ", why, "."));
  }
  const Voter* own = request.initial_voters->FindNode(request.node);
  if (own == nullptr) {
    return ConfigError(
        kBadConfig,
        "--initial-voters does not name this node. To join a running cluster, use --join.");
  }
  // The list of voters names this node's directory id already, so a script need not repeat it.
  if (!request.directory_given) request.directory = own->key.directory;
  request.directory_given = true;
  return std::nullopt;
}

std::optional<FatalError> LoadFounderConfig(std::optional<FounderConfig>* config) {
  config->reset();
  if (FLAGS_founder.empty()) {
    return RefuseFlags({"found_with", "also_ask", "founding_mark", "kube_api"}, "needs --founder.");
  }
  if (FLAGS_founding_mark.empty() != FLAGS_kube_api.empty()) {
    return ConfigError(kBadFlag, "--founding-mark and --kube-api need each other.");
  }
  const Voter founder = *ParseFounder(FLAGS_founder);
  if (founder.key.id.value() != FLAGS_node_id) return std::nullopt;
  // A founder without witnesses founds at once, which is right only for a cluster of one node.
  const std::vector<Address> bootstrap = AddressesOfFlag(FLAGS_bootstrap);
  const bool has_others = std::any_of(bootstrap.begin(), bootstrap.end(), [&](const Address& node) {
    return node.ToString() != founder.endpoint;
  });
  if (FLAGS_found_with.empty() && (has_others || IsGiven("found_with"))) {
    return ConfigError(kBadFlag,
                       "--found-with names no witness, so this node could found a second cluster "
                       "beside the others. Name their HTTP addresses, or use --join. A cluster of "
                       "one node needs neither --found-with nor --bootstrap.");
  }
  *config = FounderConfig{founder.endpoint, AddressesOfFlag(FLAGS_found_with),
                          AddressesOfFlag(FLAGS_also_ask), std::nullopt};
  if (FLAGS_founding_mark.empty()) return std::nullopt;
  (*config)->mark = {FLAGS_founding_mark, *ParseHttpsUrl(FLAGS_kube_api), FLAGS_kube_account_dir};
  return std::nullopt;
}

std::optional<FatalError> LoadDumpConfig(const std::string& subject, DumpConfig* config) {
  if (FLAGS_data_dir.empty()) return Missing("--data-dir");
  config->data_dir = FLAGS_data_dir;
  config->format = FormatFlag();
  config->partition = ParsePartition(FLAGS_partition);
  config->from = Offset(FLAGS_from_offset);
  config->batches_max = static_cast<uint64_t>(FLAGS_max_batches);
  config->records = FLAGS_records;
  if (subject == "node") {
    config->subject = DumpSubject::kNode;
  } else if (subject == "quorum-state") {
    config->subject = DumpSubject::kQuorumState;
  } else if (subject == "log") {
    config->subject = DumpSubject::kLog;
    if (!config->partition.has_value()) return Missing("--partition");
  } else {
    return ConfigError(kUsage, absl::StrCat("dump takes node, quorum-state or log, not \"",
                                            text::Shown(subject), "\"."));
  }
  return std::nullopt;
}

std::optional<FatalError> LoadVerifyConfig(VerifyConfig* config) {
  if (FLAGS_data_dir.empty()) return Missing("--data-dir");
  config->data_dir = FLAGS_data_dir;
  config->format = FormatFlag();
  return std::nullopt;
}

std::optional<FatalError> LoadRecoverConfig(RecoverConfig* config) {
  if (FLAGS_data_dir.empty()) return Missing("--data-dir");
  config->data_dir = FLAGS_data_dir;
  config->accept_loss = static_cast<uint64_t>(FLAGS_accept_loss);
  return std::nullopt;
}

}  // namespace quorum::server
