#include "base/access/principal.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "base/access/static_token.h"
#include "base/text/shown.h"
#include "base/topics/topic_name.h"

namespace quorum::access {
namespace {

// Stands for `*` in a caller's name, because a `*` in a grant makes a pattern.
constexpr char kEscapedStar[] = "\\x2a";

// Returns the part after the kind, or nothing if the text begins with no kind.
std::optional<absl::string_view> NameAfterKind(absl::string_view text) {
  for (const char* kind : {"uri:", "cn:", "dns:", kJwtKind, kTokenKind}) {
    if (absl::ConsumePrefix(&text, kind)) return text;
  }
  return std::nullopt;
}

// `names` is not empty.
absl::StatusOr<std::string> NameOfCertificate(const char* kind, const char* what,
                                              absl::Span<const std::string> names) {
  const std::optional<std::string> principal = MakePrincipal(kind, names[0]);
  if (names.size() == 1 && principal.has_value()) return *principal;
  const std::string shown = absl::StrCat("'", text::Shown(absl::StrJoin(names, "', '")), "'");
  if (names.size() > 1) {
    return absl::UnauthenticatedError(
        absl::StrCat("the certificate has several ", what, "s (", shown,
                     "), so it names no single principal: use one with one ", what));
  }
  return absl::UnauthenticatedError(absl::StrCat("the ", what, " ", shown,
                                                 " of the certificate is not 1 to ", kNameSizeMax,
                                                 " printable ASCII characters without \\x2a"));
}

bool MatchesText(absl::string_view pattern, absl::string_view name) {
  return absl::ConsumeSuffix(&pattern, "*") ? absl::StartsWith(name, pattern) : name == pattern;
}

}  // namespace

bool IsName(absl::string_view name) {
  return !name.empty() && name.size() <= kNameSizeMax &&
         std::all_of(name.begin(), name.end(),
                     [](char c) { return absl::ascii_isprint(static_cast<unsigned char>(c)); });
}

bool IsPrincipal(absl::string_view principal) {
  const std::optional<absl::string_view> name = NameAfterKind(principal);
  return name.has_value() ? IsName(*name) : principal == kAnonymous || principal == kNode;
}

std::optional<std::string> MakePrincipal(const char* kind, absl::string_view name) {
  const std::string escaped = absl::StrReplaceAll(name, {{"*", kEscapedStar}});
  // Otherwise two names would give one principal.
  if (!IsName(escaped) || absl::StrContains(name, kEscapedStar)) return std::nullopt;
  return kind + escaped;
}

absl::StatusOr<std::string> PrincipalOfCertificate(absl::Span<const std::string> uris,
                                                   absl::Span<const std::string> common_names,
                                                   absl::Span<const std::string> dns_names) {
  if (!uris.empty()) return NameOfCertificate("uri:", "URI", uris);
  if (common_names.size() > 1 || (common_names.size() == 1 && !common_names[0].empty())) {
    return NameOfCertificate("cn:", "common name", common_names);
  }
  if (!dns_names.empty()) return NameOfCertificate("dns:", "first DNS name", dns_names.first(1));
  return absl::UnauthenticatedError(
      "the certificate names no principal: it needs a URI, a common name or a DNS name");
}

std::string FindPrincipalPatternFault(absl::string_view pattern) {
  if (pattern == kAnyone || pattern == kAnonymous) return "";
  if (pattern == kNode) {
    return "'node' stands for the callers of the peer port, who have all permissions and no quota";
  }
  // A token in the place of its name must not reach a log by way of this message.
  if (absl::StartsWith(absl::StripPrefix(pattern, kTokenKind), kStaticTokenPrefix)) {
    return "a token is no principal: write token:NAME, with the name of the token";
  }
  const std::string shown = absl::StrCat("the principal '", text::Shown(pattern), "'");
  std::optional<absl::string_view> name = NameAfterKind(pattern);
  if (!name.has_value()) {
    return absl::StrCat(shown,
                        " has no known kind: begin it with uri:, cn:, dns:, jwt: or token:, or "
                        "write anyone or anonymous");
  }
  if (absl::ConsumeSuffix(&*name, "*") && name->empty()) return "";
  if (absl::StrContains(*name, '*')) {
    return absl::StrCat(shown, " may have '*' only at its end; write ", kEscapedStar,
                        " for a '*' in the name of a caller");
  }
  if (IsName(*name)) return "";
  return absl::StrCat(shown, " needs 1 to ", kNameSizeMax,
                      " printable ASCII characters after its kind");
}

std::string FindTopicPatternFault(absl::string_view pattern) {
  absl::string_view name = pattern;
  const bool open = absl::ConsumeSuffix(&name, "*");
  // These are no topics, but topics may begin so.
  if (open && (name.empty() || name == "." || name == "..")) return "";
  const std::string fault = absl::StrContains(name, '*')
                                ? "'*' may stand only at the end"
                                : topics::FindTopicNameFault(std::string(name));
  if (fault.empty()) return "";
  return absl::StrCat("'", text::Shown(pattern), "' is no pattern of topics: ", fault);
}

bool MatchesPrincipal(absl::string_view pattern, absl::string_view principal) {
  return pattern == kAnyone || MatchesText(pattern, principal);
}

bool MatchesTopic(absl::string_view pattern, absl::string_view topic) {
  return !absl::StartsWith(topic, "__") && MatchesText(pattern, topic);
}

}  // namespace quorum::access
