// `quorumctl certs check`. It uses the checks of a node, so both find the same faults.

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/quorumctl/certificate_text.h"
#include "client/quorumctl/verbs.h"
#include "service/access/principal.h"
#include "service/base/system_clock.h"
#include "service/base/text/shown.h"
#include "service/base/tls/certificate.h"
#include "service/base/tls/tls_files.h"

namespace quorum::client::quorumctl {
namespace {

absl::StatusOr<std::string> PrincipalOf(const tls::Names& names) {
  return access::PrincipalOfCertificate(names.uris, names.common_name, names.dns_names);
}

// A folder with ca.crt alone is that of a client with a token.
absl::Status CheckFolder(const tls::TlsFiles& files, int64_t now_ms) {
  if (files.certificate.empty() && files.key.empty()) {
    if (absl::Status status = tls::CheckAuthorities(files); !status.ok()) return status;
    const std::vector<tls::Certificate> authorities = *tls::ParseCertificates(files.authorities);
    for (const tls::Certificate& authority : authorities) {
      if (now_ms < authority.validity.end_ms) return absl::OkStatus();
    }
    return absl::InvalidArgumentError(files.PathOf(tls::kAuthoritiesFile) + " has expired");
  }
  const auto chain = tls::ParseCertificates(files.certificate);
  const bool of_client = chain.ok() && !chain->front().for_servers;
  const tls::Usage usage = of_client ? tls::Usage::kClient : tls::Usage::kServer;
  absl::Status status = files.authorities.empty() ? tls::CheckPair(files, usage, now_ms)
                                                  : tls::CheckChain(files, usage, now_ms);
  if (status.ok() && of_client) return PrincipalOf(chain->front().names).status();
  return status;
}

Json CertificateJson(const tls::Certificate& certificate) {
  return {{"commonName", certificate.names.common_name},
          {"names", AlternativeNames(certificate.names)},
          {"startTime", tls::ShownTime(certificate.validity.start_ms)},
          {"expireTime", tls::ShownTime(certificate.validity.end_ms)}};
}

// Shows what can be read, also of a folder with a fault.
void ShowFolder(const tls::TlsFiles& files, bool good, int64_t now_ms, const Session& session) {
  Json json = {{"dir", files.directory}, {"ok", good}, {"authorities", Json::array()}};
  std::vector<std::string> lines;
  const auto add = [&](const char* file, const tls::Certificate& certificate) {
    const std::string end = ExpiryText(certificate.validity.end_ms);
    lines.push_back(
        absl::StrCat(file, ": ", text::Escaped(certificate.names.common_name), " ", end));
    if (!good || !certificate.validity.IsInLastFifth(now_ms)) return;
    session.Warn(absl::StrCat("a certificate in ", files.PathOf(file), " ", end, "; renew it"));
  };
  if (const auto chain = tls::ParseCertificates(files.certificate); chain.ok()) {
    const tls::Certificate& own = chain->front();
    const std::string principal = PrincipalOf(own.names).value_or("");
    std::vector<std::string> usages;
    if (own.for_servers) usages.emplace_back("serverAuth");
    if (own.for_clients) usages.emplace_back("clientAuth");
    json["certificate"] =
        Merged(CertificateJson(own), {{"principal", principal}, {"usages", usages}});
    add(tls::kCertificateFile, own);
    const std::string names = absl::StrJoin(AlternativeNames(own.names), ", ");
    lines.push_back("  principal " + (principal.empty() ? "-" : principal));
    lines.push_back("  names     " + (names.empty() ? "-" : text::Escaped(names)));
    lines.push_back("  usages    " + absl::StrJoin(usages, ", "));
  }
  if (const auto authorities = tls::ParseCertificates(files.authorities); authorities.ok()) {
    for (const tls::Certificate& authority : *authorities) {
      json["authorities"].push_back(CertificateJson(authority));
      add(tls::kAuthoritiesFile, authority);
    }
  }
  if (good) lines.push_back(files.directory + " is in order");
  if (session.json || !lines.empty()) session.Tell(json, absl::StrJoin(lines, "\n"));
}

}  // namespace

ExitCode RunVerb(const CertsCheck& command, Session& session) {
  const int64_t now_ms = SystemClock().WallTimeMs();
  const absl::StatusOr<tls::TlsFiles> files = tls::ReadTlsDirectory(command.dir);
  const absl::Status status = files.ok() ? CheckFolder(*files, now_ms) : files.status();
  if (files.ok()) ShowFolder(*files, status.ok(), now_ms, session);
  if (!status.ok()) {
    session.Explain(absl::StrCat("check ", command.dir, ": failed"), std::string(status.message()),
                    "copy the files again, or make new ones with quorumctl certs node or client");
    return ExitCode::kFailed;
  }
  if (tls::IsKeyPublic(*files)) {
    session.Warn(
        absl::StrCat("every user can read the key; run chmod 600 ", files->PathOf(tls::kKeyFile)));
  }
  if (files->authorities.empty()) {
    session.Warn("there is no ca.crt, so the chain is not checked; a node's --tls-dir needs one");
  }
  return ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
