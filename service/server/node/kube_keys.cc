#include "service/server/node/kube_keys.h"

#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/access/jwt.h"
#include "base/access/key_set.h"
#include "base/check.h"
#include "base/http/apiserver.h"
#include "service/server/node/node_security.h"

namespace quorum::server {
namespace {

constexpr char kKubeKeysPath[] = "/openid/v1/jwks";
constexpr Duration kKeyFetchPeriod = std::chrono::seconds(10);
constexpr Duration kKeyFetchPauseMin = std::chrono::seconds(1);
// A fetch brings all keys. So the tokens above this number only wait longer for their refusal.
constexpr size_t kWantedKeysMax = 100;

}  // namespace

KubeKeys::KubeKeys(KubeKeysConfig config, transport::AuthorizerState& authorizer)
    : config_(std::move(config)),
      authorizer_(authorizer),
      fetched_at_(authorizer.clock.Now() - kKeyFetchPeriod) {
  authorizer_.SetJwts(std::make_shared<const access::JwtVerifier>(
      access::KeySet(), access::JwtClaims{config_.issuer, config_.audience}));
  authorizer_.may_find_key = [this](const std::string& refusal) { return MayFind(refusal); };
  thread_.Start("kube-keys");
}

std::string KubeKeys::fault() const {
  MutexLock lock(&mutex_);
  return fault_;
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
    const MonoTime due = fetched_at_ + (wanted_.empty() ? kKeyFetchPeriod : kKeyFetchPauseMin);
    if (authorizer_.clock.Now() < due) return due;
    wanted.swap(wanted_);
  }
  fetched_at_ = authorizer_.clock.Now();
  const absl::StatusOr<bool> changed = Fetch();
  const std::string fault = changed.ok()
                                ? ""
                                : absl::StrCat("the keys of JWTs cannot be fetched from ",
                                               kKubeKeysPath, ": ", changed.status().message());
  // After a change, a call that the old keys have just refused must still get its retry.
  if (!changed.ok() || *changed) wanted.clear();
  MutexLock lock(&mutex_);
  absent_ = std::move(wanted);
  LOG_IF(WARNING, !fault.empty() && fault != fault_) << fault;
  LOG_IF(INFO, fault.empty() && !fault_.empty()) << "the keys of JWTs can be fetched again";
  fault_ = fault;
  return fetched_at_ + kKeyFetchPauseMin;
}

absl::StatusOr<bool> KubeKeys::Fetch() {
  const absl::StatusOr<http::HttpReply> reply =
      http::CallApiserver(config_.apiserver, config_.account_dir, kKubeKeysPath);
  if (!reply.ok()) return reply.status();
  if (reply->status != 200) {
    return absl::UnavailableError(
        http::ExplainApiRefusal(*reply, "the ClusterRole system:service-account-issuer-discovery"));
  }
  if (!in_use_.empty() && reply->body == in_use_) return false;
  absl::StatusOr<access::KeySet> keys = ParseKeysAndWarn(kKubeKeysPath, reply->body);
  if (!keys.ok()) {
    return absl::UnavailableError(absl::StrCat("the answer ", keys.status().message()));
  }
  LOG(INFO) << "this node uses a new key set of the apiserver for JWTs: keys=" << keys->size();
  authorizer_.SetJwts(std::make_shared<const access::JwtVerifier>(
      *std::move(keys), access::JwtClaims{config_.issuer, config_.audience}));
  in_use_ = reply->body;
  return true;
}

}  // namespace quorum::server
