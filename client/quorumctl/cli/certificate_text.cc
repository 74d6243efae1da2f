#include "client/quorumctl/cli/certificate_text.h"

#include <openssl/pem.h>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/net/socket.h"
#include "base/system_clock.h"
#include "base/tls/tls_files.h"

namespace quorum::client::quorumctl {

bool IsIpAddress(const std::string& host) { return ToSocketAddress({host}).has_value(); }

std::string PemWrittenBy(const std::function<int(BIO*)>& write) {
  const tls::Owned<BIO, BIO_free> memory(BIO_new(BIO_s_mem()));
  CHECK_EQ(write(memory.get()), 1);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(memory.get(), &bytes);
  return std::string(bytes, static_cast<size_t>(size));
}

std::string PemOf(const X509& certificate) {
  return PemWrittenBy([&](BIO* out) { return PEM_write_bio_X509(out, &certificate); });
}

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
