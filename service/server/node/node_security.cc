#include "service/server/node/node_security.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/access/key_set.h"
#include "base/check.h"
#include "base/net/address.h"
#include "base/system_clock.h"
#include "base/text/shown.h"
#include "service/server/node/security_file.h"
#include "service/server/node/tls_step.h"
#include "service/server/process/exit.h"
#include "service/transport/runtime/peer_dialer.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/format.h"

namespace quorum::server {
namespace {

constexpr Duration kReloadPeriod = std::chrono::seconds(1);
constexpr Duration kSessionLifeMax = std::chrono::minutes(10);
constexpr Duration kEndWarningPeriod = std::chrono::hours(1);
// By default each client connects again within this time.
constexpr Duration kDroppedHostReportTime = std::chrono::hours(1);

std::optional<FatalError> AsConfigError(const absl::Status& status) {
  if (status.ok()) return std::nullopt;
  return ConfigError(kBadConfig, absl::StrCat(status.message(), "."));
}

absl::Status AboutFile(const std::string& path, const absl::Status& status) {
  if (status.ok()) return status;
  return absl::InvalidArgumentError(absl::StrCat(text::Escaped(path), " ", status.message()));
}

std::optional<FatalError> CheckWithoutTls(const ServeConfig& config, const SecurityFile& noted) {
  if (noted.has_run_with_tls) {
    return ConfigError(
        kBadConfig,
        absl::StrCat(config.data_dir, " has run with TLS, and would now serve everybody. Give ",
                     "--tls-dir, or delete ", config.data_dir, "/", kSecurityFileName,
                     " if that is meant."));
  }
  if (ParseListenAddress(config.listen_address)->IsLoopback()) return std::nullopt;
  const std::string risk = absl::StrCat("everybody who reaches ", config.listen_address,
                                        " may read, write and delete all topics");
  // A refusal would keep an upgraded node down, because no supervisor restarts it.
  const bool is_upgraded = storage::FileExists(storage::FloorPath(config.data_dir)) &&
                           !storage::ReadFoundingNodes(config.data_dir).has_value();
  if (!config.insecure && !is_upgraded) {
    return ConfigError(
        kBadConfig,
        absl::StrCat("Without TLS, ", risk, ". Give --tls-dir, or --insecure if that is meant."));
  }
  LOG(WARNING) << risk << ", because this node has no --tls-dir";
  return std::nullopt;
}

// A supervisor does not restart a node after BAD_CONFIG, so the node waits for a certificate that
// is out of date. It then waits through all faults, because a renewal writes one file at a time.
absl::Status LoadOrWait(FileReloader<tls::TlsFiles>& set, const NodeSecurity::Pause& pause) {
  absl::Status loaded = set.Load();
  if (!pause || !absl::IsOutOfRange(loaded)) return loaded;
  for (absl::Status logged; !loaded.ok(); loaded = set.Load()) {
    LOG_IF(WARNING, std::exchange(logged, loaded) != loaded)
        << "this node waits for a valid certificate: " << loaded.message();
    pause(kReloadPeriod);
  }
  return loaded;
}

}  // namespace

NodeSecurity::NodeSecurity(const ServeConfig& config, const Clock& clock)
    : serve_(config), clock_(clock), end_sessions_at_(clock.Now()) {
  if (config.node != NodeId(0)) node_ = config.node;
}

FatalOr<std::unique_ptr<NodeSecurity>> NodeSecurity::Load(const ServeConfig& config,
                                                          const Clock& clock, const Pause& pause) {
  SecurityFile noted;
  if (!config.data_dir.empty()) {
    ASSIGN_OR_RETURN(noted, LoadSecurityFile(config.data_dir));
  }
  if (!config.security.has_value()) {
    if (auto error = CheckWithoutTls(config, noted)) return *error;
    return nullptr;
  }
  if (auto error = CheckTlsStep(config, noted)) return *error;
  std::unique_ptr<NodeSecurity> made(new NodeSecurity(config, clock));
  if (auto error = AsConfigError(made->LoadDirectories(pause))) return *error;
  return made;
}

absl::Status NodeSecurity::LoadDirectories(const Pause& pause) {
  MutexLock lock(&mutex_);
  const auto load = [&](const std::string& directory, auto* set, tls::TlsFiles* in_use) {
    set->emplace(
        directory, [&directory] { return tls::ReadTlsDirectory(directory); },
        [this, in_use](const tls::TlsFiles& files)
            ABSL_NO_THREAD_SAFETY_ANALYSIS { return TakeFiles(files, in_use); });
    return LoadOrWait(**set, pause);
  };
  absl::Status loaded = load(config().tls_dir, &node_set_, &node_files_);
  if (!loaded.ok() || config().client_tls_dir.empty()) return loaded;
  return load(config().client_tls_dir, &client_set_, &client_files_);
}

absl::Status NodeSecurity::CheckNames(const tls::TlsFiles& files) const {
  const tls::PeerNames& wanted = config().peer_names;
  const std::optional<tls::AllowedNodeIds> right =
      wanted.Match(tls::ParseCertificates(files.certificate)->front().names);
  if (right.has_value() && (!node_.has_value() || right->Fits(*node_))) return absl::OkStatus();
  std::string fault = "has no name of --peer-names as a URI or DNS name";
  if (node_ == NodeId(0)) {
    absl::StrAppend(&fault, " for a node without an id, which needs ", wanted.NamesOf(*node_));
  } else if (node_.has_value()) {
    absl::StrAppend(&fault, " for node ", node_->value(), ", which needs ", wanted.NamesOf(*node_));
  }
  return AboutFile(files.PathOf(tls::kCertificateFile), absl::InvalidArgumentError(fault));
}

// A node knows that clients call its advertised host and the name of all nodes. It keeps the old
// certificate for them, while that is valid. Any other host may have been dropped on purpose.
absl::Status NodeSecurity::CheckHosts(const tls::TlsFiles& files, const tls::TlsFiles& in_use) {
  if (in_use.certificate.empty()) return absl::OkStatus();
  const auto is_dropped = [&](const std::string& host) {
    return tls::MatchesHost(in_use.certificate, host) && !tls::MatchesHost(files.certificate, host);
  };
  const std::string path = files.PathOf(tls::kCertificateFile);
  const std::string advertised = ParseAddress(serve_.advertised_address).value_or(Address()).host;
  for (const std::string& host : {advertised, std::string(tls::kNameOfAllNodes)}) {
    if (!is_dropped(host) || clock_.WallTimeMs() >= Validities().at(path).end_ms) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(text::Escaped(path), " lacks the host ", host,
                     ", which clients call; add it, or restart the node if that is meant"));
  }
  const tls::Names before = tls::ParseCertificates(in_use.certificate)->front().names;
  for (const std::vector<std::string>* hosts : {&before.dns_names, &before.ip_addresses}) {
    for (const std::string& host : *hosts) {
      if (!is_dropped(host)) continue;
      LOG(WARNING) << "the new " << path << " lacks the host " << text::Shown(host);
      dropped_hosts_[host] = clock_.Now() + kDroppedHostReportTime;
    }
  }
  return absl::OkStatus();
}

absl::Status NodeSecurity::TakeFiles(const tls::TlsFiles& files, tls::TlsFiles* in_use) {
  const bool of_node = in_use == &node_files_;
  const bool serves_clients = !of_node || config().client_tls_dir.empty();
  const absl::StatusOr<tls::Validities> validities =
      tls::CheckFolder(files, of_node ? tls::kForNode : tls::kForClientPort, clock_.WallTimeMs());
  absl::Status checked = validities.status();
  if (checked.ok() && of_node) checked = CheckNames(files);
  if (checked.ok() && serves_clients) checked = CheckHosts(files, *in_use);
  if (!checked.ok()) return checked;
  WarnOfRiskyFiles(files, serves_clients);
  *in_use = files;
  if (of_node) peer_port_.Set(files);
  if (of_node && config().DialsTls()) transport::DialPeersWithTls(files, config().peer_names);
  tls::TlsFiles served = client_files_.certificate.empty() ? node_files_ : client_files_;
  if (served.authorities.empty()) served.authorities = node_files_.authorities;
  client_port_.Set(std::move(served));
  MutexLock lock(&published_mutex_);
  validities_.erase(files.PathOf(tls::kAuthoritiesFile));
  for (const auto& [path, validity] : *validities) validities_[path] = validity;
  return absl::OkStatus();
}

void NodeSecurity::WarnOfRiskyFiles(const tls::TlsFiles& files, bool serves_clients) const {
  LOG_IF(WARNING, tls::IsKeyWorldReadable(files))
      << "every user of this machine may read " << files.PathOf(tls::kKeyFile);
  const std::optional<Address> advertised = ParseAddress(serve_.advertised_address);
  if (!serves_clients || !advertised.has_value()) return;
  LOG_IF(WARNING, !tls::MatchesHost(files.certificate, advertised->host))
      << files.PathOf(tls::kCertificateFile) << " does not name the advertised host "
      << advertised->host << ", so clients need another server name for this node";
}

void NodeSecurity::PublishFaults() {
  std::vector<std::string> faults;
  const auto add = [&faults](const auto& set) {
    if (set.has_value() && !set->fault().ok()) faults.emplace_back(set->fault().message());
  };
  add(node_set_);
  add(client_set_);
  add(jwt_set_);
  const tls::TlsFiles& served = client_set_.has_value() ? client_files_ : node_files_;
  for (auto next = dropped_hosts_.begin(); next != dropped_hosts_.end();) {
    if (clock_.Now() >= next->second || tls::MatchesHost(served.certificate, next->first)) {
      next = dropped_hosts_.erase(next);
      continue;
    }
    faults.push_back(absl::StrCat(text::Escaped(served.PathOf(tls::kCertificateFile)),
                                  " is in use, but has lost the host ", text::Shown(next->first),
                                  ", so clients that call this host fail"));
    ++next;
  }
  MutexLock lock(&published_mutex_);
  faults_ = std::move(faults);
}

std::optional<FatalError> NodeSecurity::Bind(NodeId node) {
  MutexLock lock(&mutex_);
  node_ = node;
  return AsConfigError(CheckNames(node_files_));
}

void NodeSecurity::NoteInDirectory() {
  if (is_noted_) return;
  FatalOr<SecurityFile> noted = LoadSecurityFile(serve_.data_dir);
  std::optional<FatalError> error;
  if (!noted.has_value()) {
    error = noted.error();
  } else if (!std::exchange(noted->has_run_with_tls, true)) {
    error = SaveSecurityFile(serve_.data_dir, *noted);
  }
  is_noted_ = !error.has_value();
  if (is_noted_) return;
  LOG_FIRST_N(WARNING, 1) << error->message;
}

void NodeSecurity::WatchJwtKeys(std::function<absl::Status(const std::string&)> take) {
  const std::string& path = config().jwt_keys_file;
  if (path.empty()) return;
  MutexLock lock(&mutex_);
  lacks_jwt_keys_ = true;
  jwt_set_.emplace(
      path, [&path] { return tls::ReadCredentialFile(path); },
      [this, &path, take = std::move(take)](const std::string& keys) {
        const absl::Status taken = take(keys);
        if (taken.ok()) lacks_jwt_keys_ = false;
        return AboutFile(path, taken);
      });
  const absl::Status loaded = jwt_set_->Load();
  if (loaded.ok()) return;
  LOG(WARNING) << "this node refuses all JWTs until their keys are fixed: " << loaded.message();
  PublishFaults();
}

void NodeSecurity::Start() {
  LOG(INFO) << "TLS is on: tls_mode=" << Name(config().tls_mode)
            << " access=" << Name(config().access)
            << " peer_listen=" << config().peer_listen_address
            << " peer_advertised=" << config().peer_advertised_address;
  thread_.Start("credentials");
}

MonoTime NodeSecurity::Round() {
  MutexLock lock(&mutex_);
  if (node_set_.has_value()) node_set_->Round();
  if (client_set_.has_value()) client_set_->Round();
  if (jwt_set_.has_value()) jwt_set_->Round();
  const MonoTime now = clock_.Now();
  if (now >= end_sessions_at_) {
    end_sessions_at_ = now + std::min(kSessionLifeMax, config().connection_age);
    client_port_.EndSessions();
    peer_port_.EndSessions();
  }
  WarnOfExpiry(now);
  PublishFaults();
  return now + kReloadPeriod;
}

void NodeSecurity::WarnOfExpiry(MonoTime now) {
  const int64_t now_ms = clock_.WallTimeMs();
  for (const auto& [path, validity] : Validities()) {
    if (!validity.IsDue(now_ms)) continue;
    const auto [warned, is_first] = warned_of_expiry_at_.emplace(path, now);
    if (!is_first && now < warned->second + kEndWarningPeriod) continue;
    warned->second = now;
    LOG(WARNING) << "a certificate in " << path
                 << (now_ms < validity.end_ms ? " expires at " : " has expired at ")
                 << tls::ShownTime(validity.end_ms) << "; replace it, which needs no restart";
  }
}

tls::Validities NodeSecurity::Validities() const {
  MutexLock lock(&published_mutex_);
  return validities_;
}

CredentialStats NodeSecurity::Stats() const {
  MutexLock lock(&published_mutex_);
  CredentialStats stats;
  stats.faults = faults_;
  stats.validities = validities_;
  return stats;
}

absl::StatusOr<access::KeySet> ParseKeysAndWarn(const std::string& source,
                                                const std::string& keys) {
  absl::StatusOr<access::KeySet> set = access::KeySet::Parse(keys);
  if (!set.ok()) return set;
  for (const access::SkippedKey& key : set->skipped()) {
    LOG(WARNING) << text::Escaped(source) << ": " << key.ToString();
  }
  return set;
}

std::optional<FatalError> CheckSecurityFiles(const ServeConfig& config) {
  const SystemClock clock;
  ASSIGN_OR_RETURN(const auto security, NodeSecurity::Load(config, clock, /*pause=*/nullptr));
  if (security == nullptr || config.security->jwt_keys_file.empty()) return std::nullopt;
  const std::string& path = config.security->jwt_keys_file;
  const absl::StatusOr<std::string> keys = tls::ReadCredentialFile(path);
  return AsConfigError(keys.ok() ? AboutFile(path, ParseKeysAndWarn(path, *keys).status())
                                 : keys.status());
}

}  // namespace quorum::server
