#include "service/server/cli/verb_configs.h"

#include <glog/logging.h>

#include <algorithm>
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

// BAD_FLAG if one of the flags is given. `why` follows its name.
std::optional<FatalError> RefuseFlags(const Flags& flags, const std::vector<const char*>& names,
                                      const char* why) {
  for (const char* flag : names) {
    if (flags.IsGiven(flag)) return ConfigError(kBadFlag, absl::StrCat(DashedName(flag), " ", why));
  }
  return std::nullopt;
}

std::optional<FatalError> CheckIdentityFlags(const Flags& flags) {
  if (flags.serve.data_dir.empty()) return Missing("--data-dir");
  if (flags.serve.cluster_id.empty()) return Missing("--cluster-id");
  return std::nullopt;
}

// Peers cannot send an id that is not UTF-8, and a control character would reach terminals. Scripts
// repeat `format` at each start, so a directory that has such an id already passes.
std::optional<FatalError> CheckNewClusterId(const Flags& flags) {
  if (text::IsPrintableUtf8(flags.serve.cluster_id) ||
      (flags.join && flags.unprintable_cluster_id) ||
      FindFormattedCluster(flags.serve.data_dir).formatted) {
    return std::nullopt;
  }
  return ConfigError(
      kBadFlag, absl::StrCat("--cluster-id does not take \"", text::Shown(flags.serve.cluster_id),
                             "\": a cluster id must be printable UTF-8."));
}

// The least memory that is useful: room for a few of the largest messages.
constexpr size_t kMemoryMaxLeast = size_t{64} << 20;

// Half of the free space is kept for votes, the catalog and deletions. Data that is on its way to
// the disk must leave half of that, or it fills the disk after records are refused already.
uint64_t DiskFreeNeeded(const ServeConfig& config) { return 4 * config.shard.unsynced_bytes_max; }

// All log lines leave the process through standard error (log_output.h), so that neither a stuck
// disk nor a reader that has stopped can stop the node.
std::optional<FatalError> CheckLogFlags(const Flags& flags) {
  // The default may be a directory that the environment names for other programs, so it is ignored.
  if (FLAGS_log_dir.empty() || !flags.IsGiven("log_dir")) {
    return std::nullopt;
  }
  return ConfigError(kBadFlag,
                     "--log-dir is not supported, because serve logs to standard error. Redirect "
                     "standard error instead.");
}

// Checks that concern several flags together.
std::optional<FatalError> CheckServe(const Flags& flags, const ServeConfig& config) {
  const std::string broken = raft::Validate(config.shard.raft);
  if (!broken.empty()) return ConfigError(kBadConfig, broken);
  const std::optional<Address> advertised = ParseAddress(config.advertised_address);
  if (advertised.has_value() && advertised->IsWildcard()) {
    return ConfigError(kBadConfig,
                       absl::StrCat("Other nodes cannot reach ", config.advertised_address,
                                    ". Set --advertised-address to an address of this node."));
  }
  if (config.limits.record_bytes_max > config.limits.batch_bytes_max) {
    return ConfigError(
        kBadConfig,
        "--record-bytes-max is above --batch-bytes-max, but a record must fit into a batch.");
  }
  if (config.limits.memory_max < kMemoryMaxLeast) {
    return ConfigError(kBadConfig, absl::StrCat("--memory-max is ", config.limits.memory_max,
                                                "; at least ", kMemoryMaxLeast, " are needed."));
  }
  if (config.disk_free_min < DiskFreeNeeded(config)) {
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
  return flags.check_config ? CheckSecurityFiles(config) : std::nullopt;
}

storage::DumpFormat FormatFlag(const Flags& flags) {
  return absl::EqualsIgnoreCase(flags.format, "json") ? storage::DumpFormat::kJson
                                                      : storage::DumpFormat::kText;
}

std::vector<Address> ParsedAddresses(const std::vector<std::string>& texts) {
  std::vector<Address> addresses;
  addresses.reserve(texts.size());
  for (const std::string& text : texts) addresses.push_back(*ParseAddress(text));
  return addresses;
}

// Ours, and those of libraries that were given. No flag holds a secret: some name files that do.
std::map<std::string, std::string> FlagsAsText(const Flags& flags) {
  std::map<std::string, std::string> values;
  const auto add = [&values](const std::string& name, const std::string& value) {
    values[absl::StrReplaceAll(name, {{"_", "-"}})] = value;
  };
  Flags defaults;
  for (const Flag& flag : AllFlags(&defaults)) add(flag.name, flag.initial);
  for (const auto& [name, value] : flags.given) add(name, value);
  return values;
}

// Adds the defaults that depend on the machine or on other flags. Leaves the advertised address
// empty if it is not given.
ServeConfig ServeConfigOf(const Flags& flags) {
  ServeConfig config = flags.serve;
  config.flags = FlagsAsText(flags);
  if (config.shards == 0) config.shards = std::max<size_t>(1, CpuLimit() / 2);
  size_t& memory_max = config.limits.memory_max;
  if (memory_max == 0) memory_max = std::max(kMemoryMaxLeast, MemoryLimit() / 8);
  if (!flags.IsGiven("disk_free_min_bytes")) {
    config.disk_free_min = std::max(config.disk_free_min, DiskFreeNeeded(config));
  }
  return config;
}

}  // namespace

std::optional<FatalError> LoadServeConfig(const Flags& flags, ServeConfig* config) {
  if (auto error = CheckIdentityFlags(flags)) return error;
  if (auto error = CheckLogFlags(flags)) return error;
  for (const std::string& address :
       {flags.serve.listen_address, flags.serve.http_address, flags.security.peer_listen_address}) {
    if (address.empty() || ParseAddress(address).has_value()) continue;
    return ConfigError(kBadFlag, absl::StrCat("The address ", address,
                                              " needs a port from 1 to 65535. Only dev takes 0."));
  }
  *config = ServeConfigOf(flags);
  if (config->advertised_address.empty()) config->advertised_address = config->listen_address;
  if (auto error = ReadSecurityFlags(flags, config)) return error;
  if (config->security.has_value() && config->peer_address().empty()) {
    config->security->peer_advertised_address = config->security->peer_listen_address;
  }
  return CheckServe(flags, *config);
}

std::optional<FatalError> LoadDevConfig(Flags flags, ServeConfig* config) {
  if (auto error = CheckLogFlags(flags)) return error;
  if (auto error =
          RefuseFlags(flags,
                      {"cluster_id", "node_id", "bootstrap", "join", "initial_voters", "founder",
                       "admin", "admin_token_file"},
                      "is not for dev, which is a cluster of its own. Use format and serve.")) {
    return error;
  }
  // A trial should fit on a small disk, and its log should not bury the instructions.
  const std::vector<Flag> table = AllFlags(&flags);
  for (const auto& [name, value] : {std::pair{"shards", "1"}, std::pair{"minloglevel", "1"},
                                    std::pair{"unsynced_bytes_max", "16777216"}}) {
    if (flags.IsGiven(name)) continue;
    if (auto error = SetFlag({name, value, 0, ""}, table, &flags.given)) return error;
  }
  *config = ServeConfigOf(flags);
  config->cluster_id = kDevClusterId;
  config->node = NodeId(1);
  config->small_store = true;
  if (!flags.IsGiven("disk_free_min_bytes")) config->disk_free_min = 2 * DiskFreeNeeded(*config);
  if (auto error = ReadSecurityFlags(flags, config)) return error;
  return CheckServe(flags, *config);
}

std::optional<FatalError> LoadFormatConfig(const Flags& flags, FormatConfig* config) {
  if (auto error = CheckIdentityFlags(flags)) return error;
  if (auto error = CheckNewClusterId(flags)) return error;
  if (flags.join + !flags.initial_voters.empty() + flags.founder.has_value() != 1) {
    return ConfigError(kBadFlag,
                       "format needs either --initial-voters, which bootstraps a cluster, or "
                       "--join, which joins one, or --founder, which decides between the two.");
  }
  config->data_dir = flags.serve.data_dir;
  if (auto error = LoadAdminFlags(flags, config)) return error;
  storage::FormatRequest& request = config->request = flags.request;
  request.cluster_id = flags.serve.cluster_id;
  request.node = flags.serve.node;
  request.directory_given = !request.directory.IsZero();
  if (flags.join) return std::nullopt;
  if (request.node == NodeId(0)) return Missing("--node-id");
  if (flags.founder.has_value()) {
    return RefuseFlags(flags, {"directory_id"},
                       "is not for --founder: each blank directory needs a new id.");
  }
  std::string why;
  request.initial_voters = ParseInitialVoters(flags.initial_voters, &why);
  if (!request.initial_voters.has_value()) {
    return ConfigError(kBadFlag, absl::StrCat("--initial-voters does not take \"",
                                              text::Shown(flags.initial_voters), "\": ", why, "."));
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

std::optional<FatalError> LoadFounderConfig(const Flags& flags,
                                            std::optional<FounderConfig>* config) {
  config->reset();
  if (!flags.founder.has_value()) {
    return RefuseFlags(flags, {"found_with", "also_ask", "founding_mark", "kube_api"},
                       "needs --founder.");
  }
  if (flags.founding_mark.empty() == flags.kube_api.has_value()) {
    return ConfigError(kBadFlag, "--founding-mark and --kube-api need each other.");
  }
  const Voter& founder = *flags.founder;
  if (founder.key.id != flags.serve.node) return std::nullopt;
  // A founder without witnesses founds at once, which is right only for a cluster of one node.
  const std::vector<std::string>& bootstrap = flags.serve.bootstrap;
  const bool has_others =
      std::any_of(bootstrap.begin(), bootstrap.end(),
                  [&](const std::string& node) { return node != founder.endpoint; });
  if (flags.found_with.empty() && (has_others || flags.IsGiven("found_with"))) {
    return ConfigError(kBadFlag,
                       "--found-with names no peer, so this node could bootstrap a second cluster "
                       "beside the others. Name their HTTP addresses, or use --join. A cluster of "
                       "one node needs neither --found-with nor --bootstrap.");
  }
  *config = FounderConfig{founder.endpoint, ParsedAddresses(flags.found_with),
                          ParsedAddresses(flags.also_ask), std::nullopt};
  if (flags.founding_mark.empty()) return std::nullopt;
  (*config)->mark = {flags.founding_mark, *flags.kube_api, flags.kube_account_dir};
  return std::nullopt;
}

std::optional<FatalError> LoadDumpConfig(const Flags& flags, const std::string& subject,
                                         DumpConfig* config) {
  if (flags.serve.data_dir.empty()) return Missing("--data-dir");
  *config = flags.dump;
  config->data_dir = flags.serve.data_dir;
  config->format = FormatFlag(flags);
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

std::optional<FatalError> LoadVerifyConfig(const Flags& flags, VerifyConfig* config) {
  if (flags.serve.data_dir.empty()) return Missing("--data-dir");
  config->data_dir = flags.serve.data_dir;
  config->format = FormatFlag(flags);
  return std::nullopt;
}

std::optional<FatalError> LoadRecoverConfig(const Flags& flags, RecoverConfig* config) {
  if (flags.serve.data_dir.empty()) return Missing("--data-dir");
  config->data_dir = flags.serve.data_dir;
  config->accept_loss = flags.accept_loss;
  return std::nullopt;
}

}  // namespace quorum::server
