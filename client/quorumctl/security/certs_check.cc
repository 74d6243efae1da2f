// `quorumctl certs check`. It uses the checks of a node, so both find the same faults.

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/access/principal.h"
#include "base/system_clock.h"
#include "base/text/shown.h"
#include "base/tls/certificate.h"
#include "base/tls/tls_files.h"
#include "client/quorumctl/cli/certificate_text.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/roles.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kCertsCheckHelp[] = R"(Show and validate the certificates of a TLS directory.

Examples:
  quorumctl certs check pki/node-1
  quorumctl certs check pki/shop -o json | jq .certificate.expireTime

The exit code is 1 if a file is missing, corrupt or expired, if the files do not match, or if a
client certificate names no principal.

Without --as:
  - A certificate with a urn:quorum: URI is checked as a node's.
  - Any other certificate with clientAuth is checked as a client's, and verified against ca.crt.
  - A certificate with neither is checked for --client-tls-dir.)";

struct CertsCheck : Command {
  std::string dir;
  // Empty: the certificate decides.
  std::string given_use;

  void Declare(Options& options) override {
    options.NonEmpty("DIR", &dir, "A directory for --tls-dir").Path().Required();
    options.Choice("--as", &given_use, {"node", "client", "client-port"}, "The intended use");
  }
  bool NeedsCluster() const override { return false; }
  ExitCode Run(Session& session) override;
};

absl::StatusOr<std::string> PrincipalOf(const tls::Names& names) {
  return access::PrincipalOfCertificate(names.uris, names.common_names, names.dns_names);
}

// A folder with ca.crt alone is that of a client with a token.
std::string GuessUse(const tls::TlsFiles& files) {
  const auto chain = tls::ParseCertificates(files.certificate);
  if (!chain.ok()) return "client";
  for (const std::string& uri : chain->front().names.uris) {
    if (absl::StartsWith(uri, "urn:quorum:")) return "node";
  }
  return chain->front().for_clients ? "client" : "client-port";
}

absl::StatusOr<tls::Validities> CheckAs(const std::string& use, bool guessed,
                                        const tls::TlsFiles& files) {
  const int64_t now_ms = SystemClock().WallTimeMs();
  if (use != "client") {
    return tls::CheckFolder(files, use == "node" ? tls::kForNode : tls::kForClientPort, now_ms);
  }
  tls::Purpose purpose = tls::kForClient;
  // Most clusters have one CA, so a client with another one is more often a mistake than not.
  purpose.shares_authorities = guessed && !files.authorities.empty();
  absl::StatusOr<tls::Validities> validities = tls::CheckFolder(files, purpose, now_ms);
  if (!validities.ok()) return validities;
  for (const auto& [path, validity] : *validities) {
    if (now_ms < validity.end_ms) continue;
    return BadInput(path, " ", ExpiryText(validity.end_ms));
  }
  if (files.certificate.empty()) return validities;
  const auto principal = PrincipalOf(tls::ParseCertificates(files.certificate)->front().names);
  if (principal.ok()) return validities;
  return BadInput(files.PathOf(tls::kCertificateFile), ": ", principal.status().message());
}

std::string CommonNames(const tls::Certificate& certificate) {
  return absl::StrJoin(certificate.names.common_names, ", ");
}

Json CertificateJson(const tls::Certificate& certificate) {
  return {{"commonName", CommonNames(certificate)},
          {"names", AlternativeNames(certificate.names)},
          {"startTime", tls::ShownTime(certificate.validity.start_ms)},
          {"expireTime", tls::ShownTime(certificate.validity.end_ms)}};
}

// Shows what can be read, also of a folder with a fault.
void ShowFolder(const tls::TlsFiles& files, const std::string& use, bool good,
                const Session& session) {
  Json json = {{"dir", files.directory}, {"as", use}, {"ok", good}, {"authorities", Json::array()}};
  std::vector<std::string> lines;
  const auto add = [&](const char* file, const tls::Certificate& certificate) {
    lines.push_back(absl::StrCat(file, ": ", text::Escaped(CommonNames(certificate)), " ",
                                 ExpiryText(certificate.validity.end_ms)));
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
  if (good) lines.push_back(absl::StrCat(files.directory, " is valid for a ", use));
  if (session.json || !lines.empty()) session.Tell(json, absl::StrJoin(lines, "\n"));
}

ExitCode CertsCheck::Run(Session& session) {
  const absl::StatusOr<tls::TlsFiles> files = tls::ReadTlsDirectory(dir);
  const bool guessed = given_use.empty();
  const std::string use = guessed && files.ok() ? GuessUse(*files) : given_use;
  const absl::StatusOr<tls::Validities> checked =
      files.ok() ? CheckAs(use, guessed, *files) : files.status();
  if (files.ok()) ShowFolder(*files, use, checked.ok(), session);
  if (!checked.ok()) {
    session.Explain(absl::StrCat("check ", dir, use.empty() ? "" : " as ", use, ": failed"),
                    std::string(checked.status().message()),
                    "copy the files again, or reissue them with quorumctl certs node or client; "
                    "--as checks them for another use");
    return ExitCode::kFailed;
  }
  WarnOfDueFiles(*checked, session);
  if (tls::IsKeyWorldReadable(*files)) {
    session.Warn("the private key is world-readable; run chmod 600 -- " +
                 ShellQuote(files->PathOf(tls::kKeyFile)));
  }
  if (guessed && use == "client-port") {
    session.Warn("tls.crt lacks clientAuth, so it is valid only for --client-tls-dir");
  } else if (guessed && files->authorities.empty()) {
    session.Warn("there is no ca.crt, so the chain is not checked; a node's --tls-dir needs one");
  }
  return ExitCode::kDone;
}

const Verb<CertsCheck> kCertsCheck("certs check", kCertsCheckHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
