#include "service/server/node/kube_keys.h"

#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/status_macros.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/access/jwt.h"
#include "base/access/key_set.h"
#include "base/check.h"
#include "base/http/apiserver.h"
#include "base/text/shown.h"
#include "service/server/node/node_security.h"

namespace quorum::server {
namespace {

constexpr char kKubeKeysPath[] = "/openid/v1/jwks";
constexpr char kKubeDiscoveryPath[] = "/.well-known/openid-configuration";
constexpr Duration kKeyFetchPeriod = std::chrono::seconds(10);
constexpr Duration kKeyFetchPauseMin = std::chrono::seconds(1);
// A fetch brings all keys. So the tokens above this number only wait longer for their refusal.
constexpr size_t kWantedKeysMax = 100;

absl::StatusOr<std::string> FetchDocument(const KubeKeysConfig& config, const char* path) {
  ABSL_ASSIGN_OR_RETURN(const http::HttpReply reply,
                        http::CallApiserver(config.apiserver, config.account_dir, path));
  if (reply.status == 200) return reply.body;
  return absl::UnavailableError(
      http::ExplainApiRefusal(reply, "the ClusterRole system:service-account-issuer-discovery"));
}

access::JwtClaims ClaimsOf(const KubeKeysConfig& config, const KubeTrust& trust) {
  access::JwtClaims claims{config.issuers, config.audience, config.issuers.empty()};
  if (!claims.issuers_follow_keys) return claims;
  for (const auto& [issuer, former_since] : trust.issuers) claims.issuers.insert(issuer);
  return claims;
}

}  // namespace

KubeKeys::KubeKeys(KubeKeysConfig config, std::string data_dir,
                   transport::AuthorizerState& authorizer)
    : config_(std::move(config)),
      data_dir_(std::move(data_dir)),
      authorizer_(authorizer),
      fetched_at_(authorizer.clock.Now() - kKeyFetchPeriod),
      trust_(LoadKubeTrust(data_dir_, config_)),
      saved_(trust_) {
  authorizer_.SetJwts(
      std::make_shared<const access::JwtVerifier>(access::KeySet(), ClaimsOf(config_, trust_)));
  authorizer_.may_find_key = [this](const std::string& refusal) { return MayFind(refusal); };
  thread_.Start("kube-keys");
}

std::string KubeKeys::fault() const {
  MutexLock lock(&mutex_);
  return fault_;
}

std::string KubeKeys::WhyKeyless() const {
  MutexLock lock(&mutex_);
  if (has_keys_) return "";
  return absl::StrCat("this node refuses all JWTs, because it has no signing key of --jwt-kube-api",
                      fault_.empty() ? " yet" : "; ", fault_);
}

bool KubeKeys::MayFind(const std::string& refusal) {
  MutexLock lock(&mutex_);
  if (wanted_.size() < kWantedKeysMax && wanted_.insert(refusal).second) thread_.Wake();
  return absent_.count(refusal) == 0;
}

MonoTime KubeKeys::Round() {
  std::set<std::string> wanted;
  {
    MutexLock lock(&mutex_);
    const bool hurries = !wanted_.empty() || !has_keys_;
    const MonoTime due = fetched_at_ + (hurries ? kKeyFetchPauseMin : kKeyFetchPeriod);
    if (authorizer_.clock.Now() < due) return due;
    wanted.swap(wanted_);
  }
  fetched_at_ = authorizer_.clock.Now();
  const absl::Status fetched = Fetch();
  const bool changed = Install();
  Save();
  const std::string fault = fetched.ok() ? ""
                                         : absl::StrCat("the keys of JWTs cannot be fetched from ",
                                                        kKubeKeysPath, ": ", fetched.message());
  // After a change, a call that the old keys have just refused must still get its retry.
  if (!fetched.ok() || changed) wanted.clear();
  MutexLock lock(&mutex_);
  absent_ = std::move(wanted);
  LOG_IF(WARNING, !fault.empty() && fault != fault_) << fault;
  LOG_IF(INFO, fault.empty() && !fault_.empty()) << "the keys of JWTs can be fetched again";
  fault_ = fault;
  has_keys_ = key_count_ > 0;
  return fetched_at_ + kKeyFetchPauseMin;
}

absl::Status KubeKeys::Fetch() {
  const bool follows = config_.issuers.empty();
  const std::string own = follows ? http::ReadAccountIssuer(config_.account_dir).value_or("") : "";
  // The kubelet may renew the token while this node cannot reach the apiserver.
  if (!own.empty()) trust_.issuers[own] = 0;
  ABSL_ASSIGN_OR_RETURN(std::string key_set, FetchDocument(config_, kKubeKeysPath));
  if (const absl::Status parsed = access::KeySet::Parse(key_set).status(); !parsed.ok()) {
    return absl::UnavailableError(absl::StrCat("the answer ", parsed.message()));
  }
  trust_.key_set = std::move(key_set);
  trust_.authority = ReadKubeAuthority(config_);
  if (!follows) {
    trust_.issuers.clear();
    return absl::OkStatus();
  }
  // Without the document, the node's own token names a new issuer after its next renewal.
  const std::string discovery = FetchDocument(config_, kKubeDiscoveryPath).value_or("");
  std::set<std::string> current = {own, http::TextInJson(discovery, "/issuer")};
  current.erase("");
  trust_.NoteIssuers(current, authorizer_.clock.WallTimeMs());
  return absl::OkStatus();
}

bool KubeKeys::Install() {
  if (trust_ == in_use_) return false;
  in_use_ = trust_;
  access::KeySet keys = ParseKeysAndWarn(kKubeKeysPath, trust_.key_set).value_or(access::KeySet());
  access::JwtClaims claims = ClaimsOf(config_, trust_);
  key_count_ = keys.size();
  LOG_IF(INFO, !trust_.key_set.empty())
      << "this node uses a new key set of the apiserver for JWTs: keys=" << key_count_
      << " issuers=" << text::Escaped(absl::StrJoin(claims.issuers, ","));
  authorizer_.SetJwts(
      std::make_shared<const access::JwtVerifier>(std::move(keys), std::move(claims)));
  return true;
}

void KubeKeys::Save() {
  if (trust_.key_set.empty() || trust_ == saved_) return;
  if (const auto error = SaveKubeTrust(data_dir_, config_, trust_)) {
    LOG_FIRST_N(WARNING, 1) << "the next start needs the apiserver for JWTs: " << error->message;
    saved_ = KubeTrust();
  } else {
    saved_ = trust_;
  }
}

}  // namespace quorum::server
