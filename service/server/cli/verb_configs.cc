#include "service/server/cli/verb_configs.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/access/entries.h"
#include "base/access/static_token.h"
#include "base/digest.h"
#include "base/fatal_error.h"
#include "base/http/apiserver.h"
#include "base/net/address.h"
#include "base/text/paths.h"
#include "base/text/shown.h"
#include "base/tls/peer_names.h"
#include "base/tls/tls_files.h"
#include "service/rpc/security_config.h"
#include "service/server/cli/flag_values.h"
#include "service/server/cli/flags.h"
#include "service/server/cli/formatted_directory.h"
#include "service/server/cli/initial_voters.h"
#include "service/server/cli/verbs.h"
#include "service/server/node/node_security.h"
#include "service/server/node/security_file.h"
#include "service/server/node/server_config.h"
#include "service/server/process/exit.h"
#include "service/server/process/limits.h"
#include "storage/directory/format.h"

namespace quorum::server {
namespace {

FatalError Missing(const char* flag) {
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
  if (auto error = RequireDataDir(flags)) return error;
  if (flags.serve.cluster_id.empty()) return Missing("--cluster-id");
  return std::nullopt;
}

// Peers cannot send an id that is not UTF-8, and a control character would reach terminals. Scripts
// repeat `format` at each start, so a directory that has such an id already passes.
std::optional<FatalError> CheckNewClusterId(const Flags& flags) {
  if (text::IsPrintableUtf8(flags.serve.cluster_id) ||
      (flags.join && flags.unprintable_cluster_id) || IsFormatted(flags.serve.data_dir)) {
    return std::nullopt;
  }
  return ConfigError(
      kBadFlag, absl::StrCat("--cluster-id does not take \"", text::Shown(flags.serve.cluster_id),
                             "\": a cluster id must be printable UTF-8."));
}

// The least memory that is useful: room for a few of the largest messages.
constexpr size_t kMemoryMaxLeast = size_t{64} << 20;

// Half of the free space is kept for votes, the metadata log and deletions. Data that is on its way
// to the disk must leave half of that, or it fills the disk after records are refused already.
uint64_t DiskFreeNeeded(const ServeConfig& config) { return 4 * config.shard.unsynced_bytes_max; }

// All log lines leave the process through standard error (log_output.h), so that neither a stuck
// disk nor a reader that has stopped can stop the node.
std::optional<FatalError> CheckLogFlags(const Flags& flags) {
  // The default may be a directory that the environment names for other programs, so it is ignored.
  if (FLAGS_log_dir.empty() || !flags.IsGiven("log_dir")) return std::nullopt;
  return ConfigError(kBadFlag,
                     "--log-dir is not supported, because serve logs to standard error. Redirect "
                     "standard error instead.");
}

std::optional<FatalError> RefuseWildcard(const std::string& advertised, const char* flag) {
  const std::optional<Address> address = ParseAddress(advertised);
  if (!address.has_value() || !address->IsWildcard()) return std::nullopt;
  return ConfigError(kBadConfig, absl::StrCat("Other nodes cannot reach ", advertised, ". Set ",
                                              flag, " to an address of this node."));
}

// Checks that concern several flags together.
std::optional<FatalError> CheckServe(const Flags& flags, const ServeConfig& config) {
  const std::string broken = raft::Validate(config.shard.raft);
  if (!broken.empty()) return ConfigError(kBadConfig, broken);
  const Duration silence = config.shard.raft.silence_timeout.value_or(Duration::zero());
  if (silence > Duration::zero() && silence < std::chrono::milliseconds(100)) {
    return ConfigError(kBadConfig,
                       "--silence-timeout-ms must be 0, which is off, or at least 100.");
  }
  if (auto error = RefuseWildcard(config.advertised_address, "--advertised-address")) return error;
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
    return ConfigError(kBadConfig,
                       "--disk-free-min-bytes must be at least four times --unsynced-bytes-max. "
                       "Otherwise in-flight data could fill the disk.");
  }
  if (config.http_address == config.listen_address &&
      ParseAddress(config.http_address).has_value()) {
    return ConfigError(
        kBadConfig,
        "--http-address and --listen-address are the same. Give one of them another port.");
  }
  if (auto error = RefuseWildcard(config.peer_address(), "--peer-advertised-address")) return error;
  return flags.check_config ? CheckSecurityFiles(config) : std::nullopt;
}

// Such a flag suggests a protection that the node would not have.
std::optional<FatalError> RefuseFlagsOfTls(Flags flags) {
  if (flags.IsGiven("tls_dir")) {
    return ConfigError(kBadFlag, "--tls-dir is empty. Leave it out to serve without TLS.");
  }
  for (const Flag& flag : TlsFlags(&flags)) {
    if (!flags.IsGiven(flag.name)) continue;
    return ConfigError(kBadFlag, absl::StrCat(DashedName(flag.name), " needs --tls-dir."));
  }
  return std::nullopt;
}

std::optional<FatalError> ReadJwtFlags(const Flags& flags, ServeConfig* config,
                                       SecurityConfig* security) {
  const bool from_kube = flags.jwt_kube_api.has_value();
  if (from_kube && !security->jwt_keys_file.empty()) {
    return ConfigError(kBadFlag, "--jwt-keys-file and --jwt-kube-api exclude each other.");
  }
  const bool follows = from_kube && security->jwt_issuers.empty();
  if (follows) {
    const absl::StatusOr<std::string> own = http::ReadAccountIssuer(flags.kube_account_dir);
    if (!own.ok()) {
      return ConfigError(kBadFlag, absl::StrCat("--jwt-kube-api needs --jwt-issuer, because ",
                                                own.status().message(), "."));
    }
  }
  const bool has_keys = from_kube || !security->jwt_keys_file.empty();
  const bool has_issuers = follows || !security->jwt_issuers.empty();
  if (has_issuers != has_keys || security->jwt_audience.empty() == has_keys) {
    return ConfigError(kBadFlag,
                       absl::StrCat(from_kube ? "--jwt-kube-api" : "--jwt-keys-file",
                                    ", --jwt-issuer and --jwt-audience need each other."));
  }
  if (from_kube) {
    config->kube_keys = {*flags.jwt_kube_api, flags.kube_account_dir,
                         std::exchange(security->jwt_issuers, {}),
                         std::exchange(security->jwt_audience, "")};
  }
  return std::nullopt;
}

std::optional<FatalError> CheckSecurityModes(const SecurityConfig& security) {
  if (security.client_certificates_required && security.AcceptsPlaintextFromClients()) {
    return ConfigError(kBadConfig,
                       "--client-certificates=required needs --tls-mode=all, because a client "
                       "without a certificate could use plaintext instead.");
  }
  if (security.AcceptsPlaintextFromNodes() && security.access == AccessMode::kEnforce) {
    return ConfigError(kBadConfig,
                       absl::StrCat("--tls-mode=", Name(security.tls_mode),
                                    " needs --access=audit, because everybody may still act as a "
                                    "node in this mode."));
  }
  return std::nullopt;
}

bool SharePort(const std::string& first, const std::string& second) {
  const std::optional<Address> a = ParseAddress(first);
  const std::optional<Address> b = ParseAddress(second);
  return a.has_value() && b.has_value() && a->port == b->port &&
         (a->host == b->host || a->IsWildcard() || b->IsWildcard());
}

std::optional<FatalError> CheckPeerPort(const ServeConfig& config, const SecurityConfig& security) {
  const std::string& listen = security.peer_listen_address;
  if (listen.empty()) {
    return ConfigError(kBadFlag,
                       "--tls-dir needs --peer-listen-address, the port for other nodes.");
  }
  for (const auto& [flag, other] : {std::pair{"--listen-address", config.listen_address},
                                    std::pair{"--http-address", config.http_address}}) {
    if (!SharePort(listen, other)) continue;
    return ConfigError(kBadConfig, absl::StrCat("--peer-listen-address and ", flag,
                                                " have the same port. Give one of them another."));
  }
  const std::string& peer =
      security.peer_advertised_address.empty() ? listen : security.peer_advertised_address;
  if (SharePort(peer, config.advertised_address)) {
    return ConfigError(kBadConfig, absl::StrCat("Both ports are advertised as ", peer,
                                                ". Give --peer-advertised-address another port."));
  }
  return std::nullopt;
}

// Sets `config->security` if --tls-dir is given. The rest of `config` must be filled.
// Leaves the advertised peer address empty if it is not given.
std::optional<FatalError> ReadSecurityFlags(const Flags& flags, ServeConfig* config) {
  SecurityConfig security = flags.security;
  if (security.tls_dir.empty()) return RefuseFlagsOfTls(flags);
  security.peer_names = flags.peer_names.empty() ? tls::PeerNames::DefaultOf(config->cluster_id)
                                                 : *tls::PeerNames::Parse(flags.peer_names);
  if (auto error = CheckPeerPort(*config, security)) return error;
  if (auto error = ReadJwtFlags(flags, config, &security)) return error;
  if (auto error = CheckSecurityModes(security)) return error;
  config->security = std::move(security);
  return std::nullopt;
}

// No message shows the content of the file, or a token in the place of its name.
FatalOr<std::string> HashAdminToken(const std::string& path) {
  if (access::IsStaticToken(path)) {
    return ConfigError(kBadFlag, "--admin-token-file takes the name of a file, not the token.");
  }
  const absl::StatusOr<std::string> content = tls::ReadCredentialFile(path);
  if (!content.ok()) {
    return ConfigError(kBadFlag,
                       absl::StrCat("--admin-token-file: ", content.status().message(), "."));
  }
  const absl::string_view token =
      absl::StripAsciiWhitespace(absl::StripPrefix(*content, "\xEF\xBB\xBF"));
  if (!access::IsStaticToken(token)) {
    return ConfigError(kBadFlag,
                       absl::StrCat("--admin-token-file: ", text::Shown(path),
                                    " must hold one token, which is qrm_ and 43 characters of "
                                    "base64url. `quorumctl token new` prints one."));
  }
  return std::string(DigestOf(token).bytes());
}

// Reads --admin and --admin-token-file, the initial administrators of a new cluster.
FatalOr<SecurityFile> LoadAdminFlags(const Flags& flags) {
  SecurityFile file;
  if (flags.admin.empty() && flags.admin_token_file.empty()) return file;
  if (flags.join) {
    return ConfigError(kBadFlag,
                       "--admin and --admin-token-file are not for --join, because an existing "
                       "cluster has its ACLs. Use `quorumctl access grant`.");
  }
  if (!flags.admin.empty()) {
    for (const absl::string_view admin : absl::StrSplit(flags.admin, ',')) {
      file.admins.emplace_back(absl::StripAsciiWhitespace(admin));
    }
  }
  if (!flags.admin_token_file.empty()) {
    const FatalOr<std::string> hash = HashAdminToken(flags.admin_token_file);
    // Scripts repeat `format` at each start, also after the token's file was destroyed.
    if (!hash.has_value() && !IsFormatted(flags.serve.data_dir)) return hash.error();
    file.admin_token_sha256 = hash.value_or("");
  }
  const std::optional<access::ChangeFault> fault = access::FindFault(FirstAdminsOf(file));
  if (!fault.has_value()) return file;
  return ConfigError(kBadFlag, absl::StrCat("--admin: ", fault->why, "."));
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
  config.limits.workers = std::max(config.limits.workers, config.shards);
  size_t& memory_max = config.limits.memory_max;
  if (memory_max == 0) memory_max = std::max(kMemoryMaxLeast, MemoryLimit() / 8);
  if (!flags.IsGiven("table_memory")) config.limits.table_memory = MemoryLimit() / 8;
  if (!flags.IsGiven("silence_timeout_ms")) config.shard.raft.silence_timeout.reset();
  if (!flags.IsGiven("disk_free_min_bytes")) {
    config.disk_free_min = std::max(config.disk_free_min, DiskFreeNeeded(config));
  }
  return config;
}

}  // namespace

FatalOr<ServeConfig> LoadServeConfig(const Flags& flags) {
  if (auto error = CheckIdentityFlags(flags)) return *error;
  if (auto error = CheckLogFlags(flags)) return *error;
  for (const std::string& address :
       {flags.serve.listen_address, flags.serve.http_address, flags.security.peer_listen_address}) {
    if (address.empty() || ParseAddress(address).has_value()) continue;
    return ConfigError(kBadFlag, absl::StrCat("The address ", address,
                                              " needs a port from 1 to 65535. Only dev takes 0."));
  }
  ServeConfig config = ServeConfigOf(flags);
  if (config.advertised_address.empty()) config.advertised_address = config.listen_address;
  if (auto error = ReadSecurityFlags(flags, &config)) return *error;
  if (config.security.has_value() && config.peer_address().empty()) {
    config.security->peer_advertised_address = config.security->peer_listen_address;
  }
  if (auto error = CheckServe(flags, config)) return *error;
  return config;
}

FatalOr<ServeConfig> LoadDevConfig(Flags flags) {
  if (auto error = CheckLogFlags(flags)) return *error;
  if (auto error =
          RefuseFlags(flags,
                      {"cluster_id", "node_id", "bootstrap", "join", "initial_voters", "founder",
                       "admin", "admin_token_file"},
                      "is not for dev, which is a cluster of its own. Use format and serve.")) {
    return *error;
  }
  // A trial should fit on a small disk, and its log should not bury the instructions.
  const std::vector<Flag> table = AllFlags(&flags);
  for (const auto& [name, value] : {std::pair{"shards", "1"}, std::pair{"minloglevel", "1"},
                                    std::pair{"unsynced_bytes_max", "16777216"}}) {
    if (flags.IsGiven(name)) continue;
    if (auto error = SetFlag({name, value, 0, ""}, table, &flags.given)) return *error;
  }
  ServeConfig config = ServeConfigOf(flags);
  config.cluster_id = kDevClusterId;
  config.node = NodeId(1);
  config.small_store = true;
  config.insecure = true;
  if (!flags.IsGiven("disk_free_min_bytes")) config.disk_free_min = 2 * DiskFreeNeeded(config);
  if (auto error = ReadSecurityFlags(flags, &config)) return *error;
  if (auto error = CheckServe(flags, config)) return *error;
  return config;
}

FatalOr<FormatConfig> LoadFormatConfig(const Flags& flags) {
  FormatConfig config;
  if (auto error = CheckIdentityFlags(flags)) return *error;
  if (auto error = CheckNewClusterId(flags)) return *error;
  if (flags.join + !flags.initial_voters.empty() + flags.founder.has_value() != 1) {
    return ConfigError(kBadFlag,
                       "format needs either --initial-voters, which bootstraps a cluster, or "
                       "--join, which joins one, or --founder, which decides between the two.");
  }
  config.data_dir = flags.serve.data_dir;
  ASSIGN_OR_RETURN(config.security, LoadAdminFlags(flags));
  storage::FormatRequest& request = config.request = flags.request;
  request.cluster_id = flags.serve.cluster_id;
  request.node = flags.serve.node;
  request.directory_given = !request.directory.IsZero();
  if (flags.join) return config;
  if (request.node == NodeId(0)) return Missing("--node-id");
  if (flags.founder.has_value()) {
    const std::set<std::string> others(flags.found_with.begin(), flags.found_with.end());
    request.founding_nodes += static_cast<uint32_t>(others.size());
    if (auto error = RefuseFlags(flags, {"directory_id"},
                                 "is not for --founder: each blank directory needs a new id."))
      return *error;
    return config;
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
  return config;
}

FatalOr<std::optional<FounderConfig>> LoadFounderConfig(const Flags& flags) {
  if (!flags.founder.has_value()) {
    if (auto error = RefuseFlags(flags, {"found_with", "also_ask", "founding_mark", "kube_api"},
                                 "needs --founder."))
      return *error;
    return std::nullopt;
  }
  if (flags.founding_mark.empty() == flags.kube_api.has_value()) {
    return ConfigError(kBadFlag, "--founding-mark and --kube-api need each other.");
  }
  const Voter& founder = *flags.founder;
  if (founder.key.id != flags.serve.node) return std::nullopt;
  // A founder without required peers bootstraps at once, which is right only for a cluster of one
  // node.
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
  FounderConfig config{founder.endpoint, ParsedAddresses(flags.found_with),
                       ParsedAddresses(flags.also_ask), std::nullopt};
  if (flags.founding_mark.empty()) return config;
  config.mark = {flags.founding_mark, *flags.kube_api, flags.kube_account_dir};
  return config;
}

FatalOr<DumpConfig> LoadDumpConfig(const Flags& flags, const std::string& subject) {
  if (auto error = RequireDataDir(flags)) return *error;
  DumpConfig config = flags.dump;
  config.data_dir = flags.serve.data_dir;
  config.format = FormatFlag(flags);
  if (subject == "node") {
    config.subject = DumpSubject::kNode;
  } else if (subject == "quorum-state") {
    config.subject = DumpSubject::kQuorumState;
  } else if (subject == "log") {
    config.subject = DumpSubject::kLog;
    if (!config.partition.has_value()) return Missing("--partition");
  } else if (subject == "backup") {
    config.subject = DumpSubject::kBackup;
    if (config.to.empty()) return Missing("--to");
    const std::string fault = config.to == "-" ? "" : text::FindPathFault(config.to);
    if (!fault.empty()) return ConfigError(kBadFlag, "--to: " + fault + ".");
    if (config.several_partitions || (!config.topics.empty() && config.partition.has_value())) {
      return ConfigError(kBadFlag, "dump backup takes either topics or a single --partition.");
    }
  } else {
    return ConfigError(kUsage, absl::StrCat("dump takes node, quorum-state, log or backup, not \"",
                                            text::Shown(subject), "\"."));
  }
  return config;
}

std::optional<FatalError> RequireDataDir(const Flags& flags) {
  if (flags.serve.data_dir.empty()) return Missing("--data-dir");
  return std::nullopt;
}

storage::DumpFormat FormatFlag(const Flags& flags) {
  return absl::EqualsIgnoreCase(flags.format, "json") ? storage::DumpFormat::kJson
                                                      : storage::DumpFormat::kText;
}

}  // namespace quorum::server
