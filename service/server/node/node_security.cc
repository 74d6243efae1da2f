#include "service/server/node/node_security.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "service/access/key_set.h"
#include "service/base/check.h"
#include "service/base/system_clock.h"
#include "service/base/text/shown.h"
#include "service/server/node/security_file.h"
#include "service/server/process/address.h"
#include "service/server/process/exit.h"
#include "service/transport/common/peer_dialer.h"

namespace quorum::server {
namespace {

constexpr Duration kReloadPeriod = std::chrono::seconds(1);
constexpr Duration kSessionLifeMax = std::chrono::minutes(10);
constexpr Duration kEndWarningPeriod = std::chrono::hours(1);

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
  LOG_IF(WARNING, !ParseListenAddress(config.listen_address)->IsLoopback())
      << "everybody who reaches " << config.listen_address
      << " may read, write and delete all topics, because this node has no --tls-dir";
  return std::nullopt;
}

}  // namespace

NodeSecurity::NodeSecurity(const ServeConfig& config, const Clock& clock)
    : serve_(config), clock_(clock), end_sessions_at_(clock.Now()) {
  if (config.node != NodeId(0)) node_ = config.node;
}

std::optional<FatalError> NodeSecurity::Load(const ServeConfig& config, const Clock& clock,
                                             std::unique_ptr<NodeSecurity>* security) {
  SecurityFile noted;
  if (!config.data_dir.empty()) {
    if (auto error = LoadSecurityFile(config.data_dir, &noted)) return error;
  }
  if (!config.security.has_value()) return CheckWithoutTls(config, noted);
  std::unique_ptr<NodeSecurity> made(new NodeSecurity(config, clock));
  if (auto error = AsConfigError(made->LoadDirectories())) return error;
  *security = std::move(made);
  return std::nullopt;
}

absl::Status NodeSecurity::LoadDirectories() {
  MutexLock lock(&mutex_);
  const std::string& own = config().tls_dir;
  node_set_.emplace(
      own, [&own] { return tls::ReadTlsDirectory(own); },
      [this](const tls::TlsFiles& files)
          ABSL_NO_THREAD_SAFETY_ANALYSIS { return TakeNodeFiles(files); });
  const absl::Status loaded = node_set_->Load();
  const std::string& other = config().client_tls_dir;
  if (!loaded.ok() || other.empty()) return loaded;
  client_set_.emplace(
      other, [&other] { return tls::ReadTlsDirectory(other); },
      [this](const tls::TlsFiles& files)
          ABSL_NO_THREAD_SAFETY_ANALYSIS { return TakeClientFiles(files); });
  return client_set_->Load();
}

absl::Status NodeSecurity::CheckNames(const tls::TlsFiles& files) const {
  const tls::PeerNames& wanted = config().peer_names;
  const std::optional<tls::NodeRight> right =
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

absl::Status NodeSecurity::TakeNodeFiles(const tls::TlsFiles& files) {
  absl::Status checked = tls::CheckChain(files, tls::Usage::kServer, clock_.WallTimeMs());
  if (checked.ok()) checked = tls::CheckChain(files, tls::Usage::kClient, clock_.WallTimeMs());
  if (checked.ok()) checked = CheckNames(files);
  if (!checked.ok()) return checked;
  WarnOfHabits(files, /*serves_clients=*/config().client_tls_dir.empty());
  node_files_ = files;
  peer_port_.Set(files);
  if (config().DialsTls()) transport::DialPeersWithTls(files, config().peer_names);
  Publish();
  return absl::OkStatus();
}

// The CAs of this directory vouch for clients, so they need not know its certificate.
absl::Status NodeSecurity::TakeClientFiles(const tls::TlsFiles& files) {
  absl::Status checked = tls::CheckPair(files, tls::Usage::kServer, clock_.WallTimeMs());
  if (checked.ok() && !files.authorities.empty()) checked = tls::CheckAuthorities(files);
  if (!checked.ok()) return checked;
  WarnOfHabits(files, /*serves_clients=*/true);
  client_files_ = files;
  Publish();
  return absl::OkStatus();
}

void NodeSecurity::WarnOfHabits(const tls::TlsFiles& files, bool serves_clients) const {
  LOG_IF(WARNING, tls::IsKeyPublic(files))
      << "every user of this machine may read " << files.PathOf(tls::kKeyFile);
  const std::optional<Address> advertised = ParseAddress(serve_.advertised_address);
  if (!serves_clients || !advertised.has_value()) return;
  LOG_IF(WARNING, !tls::NamesHost(files.certificate, advertised->host))
      << files.PathOf(tls::kCertificateFile) << " does not name the advertised host "
      << advertised->host << ", so clients need another server name for this node";
}

void NodeSecurity::Publish() {
  tls::TlsFiles served = client_files_.certificate.empty() ? node_files_ : client_files_;
  if (served.authorities.empty()) served.authorities = node_files_.authorities;
  client_port_.Set(std::move(served));
  std::map<std::string, tls::Validity> validities;
  for (const tls::TlsFiles* files : {&node_files_, &client_files_}) {
    const auto add = [&](const char* name, const std::string& pem) {
      if (pem.empty()) return;
      validities[files->PathOf(name)] = tls::FirstToEnd(*tls::ParseCertificates(pem));
    };
    add(tls::kCertificateFile, files->certificate);
    add(tls::kAuthoritiesFile, files->authorities);
  }
  MutexLock lock(&published_mutex_);
  validities_ = std::move(validities);
}

std::optional<FatalError> NodeSecurity::Bind(NodeId node) {
  MutexLock lock(&mutex_);
  node_ = node;
  return AsConfigError(CheckNames(node_files_));
}

std::optional<FatalError> NodeSecurity::BindDirectory(NodeId node) {
  if (auto error = Bind(node)) return error;
  SecurityFile noted;
  if (auto error = LoadSecurityFile(serve_.data_dir, &noted)) return error;
  if (std::exchange(noted.has_run_with_tls, true)) return std::nullopt;
  return SaveSecurityFile(serve_.data_dir, noted);
}

void NodeSecurity::WatchJwtKeys(std::function<absl::Status(const std::string&)> take) {
  const std::string& path = config().jwt_keys_file;
  if (path.empty()) return;
  MutexLock lock(&mutex_);
  jwt_set_.emplace(
      path, [&path] { return tls::ReadCredentialFile(path); },
      [&path, take = std::move(take)](const std::string& keys) {
        return AboutFile(path, take(keys));
      });
  const absl::Status loaded = jwt_set_->Load();
  if (loaded.ok()) return;
  LOG(WARNING) << "this node refuses all JWTs until their keys are mended: " << loaded.message();
  MutexLock published(&published_mutex_);
  stale_ = true;
}

void NodeSecurity::Start() {
  LOG(INFO) << "TLS is on: tls_mode=" << Name(config().tls_mode)
            << " access=" << Name(config().access)
            << " peer_listen=" << config().peer_listen_address
            << " peer_advertised=" << config().peer_advertised_address;
  thread_ =
      std::make_unique<LoopThread>("credentials", &clock_, &waker_, [this] { return Round(); });
}

MonoTime NodeSecurity::Round() {
  MutexLock lock(&mutex_);
  bool stale = false;
  const auto reload = [&stale](auto& set) {
    if (!set.has_value()) return;
    set->Round();
    stale = stale || set->stale();
  };
  reload(node_set_);
  reload(client_set_);
  reload(jwt_set_);
  const MonoTime now = clock_.Now();
  if (now >= end_sessions_at_) {
    end_sessions_at_ = now + std::min(kSessionLifeMax, config().connection_age);
    client_port_.EndSessions();
    peer_port_.EndSessions();
  }
  WarnOfEnds(now);
  MutexLock published(&published_mutex_);
  stale_ = stale;
  return now + kReloadPeriod;
}

void NodeSecurity::WarnOfEnds(MonoTime now) {
  const int64_t now_ms = clock_.WallTimeMs();
  for (const auto& [path, validity] : Validities()) {
    if (!validity.IsInLastFifth(now_ms)) continue;
    const auto [warned, is_first] = warned_of_end_at_.emplace(path, now);
    if (!is_first && now < warned->second + kEndWarningPeriod) continue;
    warned->second = now;
    LOG(WARNING) << "a certificate in " << path
                 << (now_ms < validity.end_ms ? " expires at " : " has expired at ")
                 << tls::ShownTime(validity.end_ms) << "; replace it, which needs no restart";
  }
}

std::map<std::string, tls::Validity> NodeSecurity::Validities() const {
  MutexLock lock(&published_mutex_);
  return validities_;
}

tls::Validity NodeSecurity::FirstToEnd() const {
  MutexLock lock(&published_mutex_);
  const auto ends_earlier = [](const auto& a, const auto& b) {
    return a.second.end_ms < b.second.end_ms;
  };
  return std::min_element(validities_.begin(), validities_.end(), ends_earlier)->second;
}

CredentialStats NodeSecurity::Stats() const {
  MutexLock lock(&published_mutex_);
  CredentialStats stats;
  stats.stale = stale_;
  for (const auto& [path, validity] : validities_) stats.ends[path] = validity.end_ms / 1000;
  return stats;
}

std::optional<FatalError> CheckSecurityFiles(const ServeConfig& config) {
  const SystemClock clock;
  std::unique_ptr<NodeSecurity> security;
  if (auto error = NodeSecurity::Load(config, clock, &security)) return error;
  if (security == nullptr || config.security->jwt_keys_file.empty()) return std::nullopt;
  const std::string& path = config.security->jwt_keys_file;
  const absl::StatusOr<std::string> keys = tls::ReadCredentialFile(path);
  return AsConfigError(keys.ok() ? AboutFile(path, access::KeySet::Parse(*keys).status())
                                 : keys.status());
}

}  // namespace quorum::server
