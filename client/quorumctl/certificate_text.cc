#include "client/quorumctl/certificate_text.h"

#include "service/base/system_clock.h"
#include "service/base/tls/certificate.h"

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

}  // namespace quorum::client::quorumctl
