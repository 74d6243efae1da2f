#include "client/quorumctl/cli/certificate_text.h"

#include "absl/strings/str_cat.h"
#include "service/base/system_clock.h"
#include "service/base/tls/tls_files.h"

namespace quorum::client::quorumctl {

std::vector<std::string> AlternativeNames(const tls::Names& names) {
  std::vector<std::string> all = names.uris;
  all.insert(all.end(), names.dns_names.begin(), names.dns_names.end());
  all.insert(all.end(), names.ip_addresses.begin(), names.ip_addresses.end());
  return all;
}

std::string ExpiryText(int64_t end_ms) {
  const bool over = SystemClock().WallTimeMs() >= end_ms;
  return (over ? "has expired at " : "expires at ") + tls::ShownTime(end_ms);
}

tls::Validities ValiditiesOf(Credentials& credentials) {
  return tls::CheckFolder(credentials.Files(), tls::kForClient, SystemClock().WallTimeMs())
      .value_or(tls::Validities());
}

void WarnOfDueFiles(const tls::Validities& validities, const Session& session) {
  for (const auto& [path, validity] : validities) {
    if (!validity.IsDue(SystemClock().WallTimeMs())) continue;
    session.Warn(
        absl::StrCat("a certificate in ", path, " ", ExpiryText(validity.end_ms), "; renew it"));
  }
}

}  // namespace quorum::client::quorumctl
