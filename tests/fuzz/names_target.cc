// Names that give rights: patterns of grants, the names in certificates, and --peer-names. Each
// line of an input is one name.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "base/access/entries.h"
#include "base/access/principal.h"
#include "base/access/table.h"
#include "base/check.h"
#include "base/text/shown.h"
#include "base/tls/certificate.h"
#include "base/tls/peer_names.h"
#include "base/tls/tls_files.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

std::vector<std::string> LinesOf(absl::string_view input, size_t count_min) {
  std::vector<std::string> lines = absl::StrSplit(input, '\n');
  if (lines.size() < count_min) lines.resize(count_min);
  return lines;
}

// A principal and TOPIC/KEY, and then grants of `read` as pairs of patterns.
Rewritten CheckGrants(absl::string_view input) {
  const std::vector<std::string> lines = LinesOf(input, 4);
  access::Entries entries;
  const auto [topic, key] =
      std::pair<std::string, std::string>(absl::StrSplit(lines[1], absl::MaxSplits('/', 1)));
  bool has_topic = lines[0] == access::kNode;
  bool has_prefix = false;
  for (size_t i = 2; i + 1 < lines.size(); i += 2) {
    const access::AclEntry grant{lines[i], access::Role::kRead, lines[i + 1]};
    if (const std::string fault = access::FindFault(grant); !fault.empty()) {
      CHECK(text::IsPrintableUtf8(fault) && fault.size() < 8 * text::kShownBytesMax);
      return std::nullopt;
    }
    CHECK(text::IsPrintableUtf8(grant.principal));
    CHECK(!access::MatchesTopic(grant.topic, "__metadata"));
    entries.grants.insert(grant);
    if (!access::MatchesPrincipal(grant.principal, lines[0])) continue;
    if (absl::StrContains(grant.topic, '/')) {
      has_prefix |= absl::StartsWith(lines[1], absl::StripSuffix(grant.topic, "*"));
    } else {
      has_topic |= access::MatchesTopic(grant.topic, topic);
    }
  }
  const access::Table table(entries);
  CHECK_EQ(table.Allows(lines[0], access::Role::kRead, topic), has_topic);
  CHECK_EQ(table.AllowsKey(lines[0], access::Role::kRead, topic, key), has_topic || has_prefix);
  return std::string(input);
}

absl::Status CheckPrincipal(const tls::Names& names) {
  const auto principal =
      access::PrincipalOfCertificate(names.uris, names.common_names, names.dns_names);
  if (!principal.ok()) return principal.status();
  CHECK(access::IsPrincipal(*principal) && text::IsPrintableUtf8(*principal));
  CHECK(*principal != access::kNode && !absl::StartsWith(*principal, access::kTokenKind) &&
        !absl::StartsWith(*principal, access::kJwtKind));
  // A grant can name this holder, and is no pattern.
  CHECK(access::FindPrincipalPatternFault(*principal).empty() && principal->back() != '*');
  CHECK(!absl::StartsWith(*principal, "cn:") || names.common_names.size() == 1);
  return absl::OkStatus();
}

// Two names of callers.
Rewritten CheckCallers(absl::string_view input) {
  const std::vector<std::string> lines = LinesOf(input, 2);
  const std::optional<std::string> one = access::MakePrincipal(access::kJwtKind, lines[0]);
  const std::optional<std::string> other = access::MakePrincipal(access::kJwtKind, lines[1]);
  if (!one.has_value() || !other.has_value()) return std::nullopt;
  CHECK_EQ(access::FindPrincipalPatternFault(*one), "");
  CHECK_EQ(access::MatchesPrincipal(*one, *other), lines[0] == lines[1]);
  return std::string(input);
}

// A certificate in DER, which the target wraps as PEM.
Rewritten CheckCertificate(absl::string_view input) {
  const std::string text = absl::Base64Escape(input);
  std::string pem = "-----BEGIN CERTIFICATE-----\n";
  for (size_t i = 0; i < text.size(); i += 64) absl::StrAppend(&pem, text.substr(i, 64), "\n");
  pem += "-----END CERTIFICATE-----\n";
  const auto certificates = tls::ParseCertificates(pem);
  if (!certificates.ok()) return Refused(certificates.status());
  const tls::Names& names = certificates->front().names;
  if (tls::PeerNames::DefaultOf("demo").Match(names).has_value()) {
    CHECK(absl::StrContains(input, "demo"));
  }
  // Any certificate that can be read may stand in ca.crt.
  CHECK(tls::CheckFolder({"folder", "", "", pem}, tls::kForClient, 0).ok());
  const absl::Status named = CheckPrincipal(names);
  return named.ok() ? std::string(input) : Refused(named);
}

// The value of --peer-names, and the URI of a certificate.
Rewritten CheckPeerNames(absl::string_view input) {
  const std::vector<std::string> lines = LinesOf(input, 2);
  const auto peers = tls::PeerNames::Parse(lines[0]);
  if (!peers.ok()) return std::nullopt;
  tls::Names names;
  names.common_names = {lines[1]};
  CHECK(!peers->Match(names).has_value());
  names.uris = {lines[1]};
  const std::optional<tls::AllowedNodeIds> right = peers->Match(names);
  if (!right.has_value()) return std::string(input);
  CHECK(!right->every_node || absl::StrContains(lines[0], lines[1]));
  for (const NodeId node : right->nodes) {
    CHECK_GE(node.value(), 1);
    const std::string list = absl::StrReplaceAll(lines[0], {{"{id}", absl::StrCat(node.value())}});
    CHECK(absl::StrContains(list, lines[1]));
  }
  return std::string(input);
}

// It has the common name node-1, the URI urn:quorum:demo:node:1, a DNS name and an IP address.
std::string SampleCertificate() {
  std::string der;
  CHECK(absl::Base64Unescape(
      "MIIBljCCATugAwIBAgIUGYbhjuON1r+ZyL7ruSP1hWpO7J8wCgYIKoZIzj0EAwIwETEPMA0GA1UEAwwGbm9kZS0x"
      "MB4XDTI2MTIyNjIxNDE1OVoXDTI3MTIyNjIxNDE1OVowETEPMA0GA1UEAwwGbm9kZS0xMFkwEwYHKoZIzj0CAQYI"
      "KoZIzj0DAQcDQgAEd5yBFcLWrFvhoEZJHGQMW+BfYnLwzOikKlIOBSPuf407COc69BIwpVgl5+iT+lFA2OIY0iQZ"
      "Wu8vM18Caa++0KNxMG8wLwYDVR0RBCgwJoYWdXJuOnF1b3J1bTpkZW1vOm5vZGU6MYIGcXVvcnVthwR/AAABMB0G"
      "A1UdJQQWMBQGCCsGAQUFBwMBBggrBgEFBQcDAjAdBgNVHQ4EFgQU2OKArvV+ZXEEQzBbrxEv3Q7Hu40wCgYIKoZI"
      "zj0EAwIDSQAwRgIhAMxl9hrIWTbulrL1INLoVUTIhWlizTIWTTB5XO4dBrRAAiEA+X485+wXOnXxZvaGYYJGAvOX"
      "vxsE4bxpHz4EajSrd+I=",
      &der));
  return der;
}

}  // namespace

std::vector<Parser> Parsers() {
  return {
      {"grants",
       CheckGrants,
       {"cn:app\norders\ncn:app\norders", "cn:app\norders/a/b\ncn:*\norders/a/*\nanyone\nb/c/*",
        "jwt:system:a\n_a\njwt:system:*\n_*\nanyone\nb*\nuri:spiffe://a/b\n*\ntoken:*\n_a"}},
      {"callers", CheckCallers, {"*.shop\napi.shop", "a*\na\\x2b"}},
      {"certificate", CheckCertificate, {SampleCertificate()}},
      {"peer-names",
       CheckPeerNames,
       {"urn:quorum:demo:node:{id},urn:quorum:demo:nodes\nurn:quorum:demo:node:12",
        "node-{id}.example,spiffe://a/quorum\nspiffe://a/quorum"}},
  };
}

}  // namespace quorum::fuzz
