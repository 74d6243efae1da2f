#include "service/server/node/kube_trust.h"

#include <cstdio>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/access/strict_json.h"
#include "base/check.h"
#include "base/digest.h"
#include "base/tls/tls_files.h"
#include "storage/directory/data_directory.h"

namespace quorum::server {
namespace {

constexpr char kKubeTrustFile[] = "kube_keys";

std::string SealOf(const KubeKeysConfig& config, const std::string& authority,
                   const std::string& content) {
  return DigestOf(absl::StrCat(config.apiserver.ToString(), "\n", authority, "\n", content))
      .ToHex();
}

std::pair<std::string, std::string> SplitFirstLine(const std::string& text) {
  return absl::StrSplit(text, absl::MaxSplits('\n', 1));
}

}  // namespace

void KubeTrust::NoteIssuers(const std::set<std::string>& current, int64_t now_ms) {
  if (current.empty()) return;
  for (auto& [issuer, former_since] : issuers) {
    if (former_since == 0) former_since = now_ms;
  }
  for (const std::string& issuer : current) issuers[issuer] = 0;
  std::erase_if(issuers, [now_ms](const auto& issuer) {
    return issuer.second != 0 && now_ms - issuer.second >= kFormerIssuerMs;
  });
}

std::string ReadKubeAuthority(const KubeKeysConfig& config) {
  return tls::ReadCredentialFile(config.account_dir + "/ca.crt").value_or("");
}

KubeTrust LoadKubeTrust(const std::string& data_dir, const KubeKeysConfig& config) {
  const std::string path = absl::StrCat(data_dir, "/", kKubeTrustFile);
  const absl::StatusOr<std::string> file = tls::ReadCredentialFile(path);
  if (!file.ok()) {
    LOG_IF(WARNING, !absl::IsNotFound(file.status())) << file.status().message();
    return {};
  }
  const auto [seal, content] = SplitFirstLine(*file);
  const auto [line, key_set] = SplitFirstLine(content);
  const absl::StatusOr<nlohmann::json> issuers = access::ParseJsonObject(line);
  KubeTrust trust{.key_set = key_set, .authority = ReadKubeAuthority(config)};
  if (seal != SealOf(config, trust.authority, content) || !issuers.ok()) {
    LOG(WARNING) << path << " is corrupt or belongs to another apiserver, and is ignored";
    return {};
  }
  for (const auto& [issuer, former_since] : issuers->items()) {
    if (former_since.is_number_integer()) trust.issuers[issuer] = former_since.get<int64_t>();
  }
  return trust;
}

std::optional<FatalError> SaveKubeTrust(const std::string& data_dir, const KubeKeysConfig& config,
                                        const KubeTrust& trust) {
  const std::string content =
      absl::StrCat(nlohmann::json(trust.issuers).dump(), "\n", trust.key_set);
  std::optional<FatalError> error =
      storage::ReplaceFile(data_dir, kKubeTrustFile,
                           absl::StrCat(SealOf(config, trust.authority, content), "\n", content));
  if (error.has_value()) std::remove(absl::StrCat(data_dir, "/", kKubeTrustFile).c_str());
  return error;
}

}  // namespace quorum::server
