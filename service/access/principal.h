// Principals and patterns. A principal is the name of a caller: `uri:NAME`, `cn:NAME` or `dns:NAME`
// from a certificate, `jwt:SUBJECT`, `token:NAME`, `anonymous`, or `node`. A pattern is a principal
// or a topic, and may end in `*` for all names with that beginning. Part of the target `rules`,
// which quorumctl may use too.
//
// Each Find...Fault explains for people what is wrong, and returns an empty text if nothing is.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace quorum::access {

// A caller without credentials.
inline constexpr char kAnonymous[] = "anonymous";
// A caller of the peer port. It may do everything, so no grant names it.
inline constexpr char kNode[] = "node";
// The pattern for every caller, `anonymous` included.
inline constexpr char kAnyone[] = "anyone";

inline constexpr char kJwtKind[] = "jwt:";
inline constexpr char kTokenKind[] = "token:";

// The longest name after the kind.
inline constexpr size_t kNameSizeMax = 255;

// A caller who has shown a token.
struct Identity {
  std::string principal;
  // The token is refused from this time on, in milliseconds since 1970 UTC. Absent: never.
  std::optional<int64_t> expires_ms;
};

// The last second of the year 9999, which is also the limit of google.protobuf.Timestamp.
inline constexpr int64_t kExpiryMsMax = 253'402'300'799'000;

// Whether the text is 1 to kNameSizeMax printable ASCII characters.
bool IsName(absl::string_view name);

// Whether a caller can have this principal. False for `anyone`.
bool IsPrincipal(absl::string_view principal);

// The principal of the caller with this name, or nothing if the name is not valid. A `*` becomes
// `\x2a`, so that a grant can name this caller alone.
std::optional<std::string> MakePrincipal(const char* kind, absl::string_view name);

// The principal of a verified certificate: its URI, else its common name, else its first DNS name.
// UNAUTHENTICATED if there is no name, if that name is not valid, or if the certificate has
// several URIs or common names of the kind that decides.
absl::StatusOr<std::string> PrincipalOfCertificate(absl::Span<const std::string> uris,
                                                   absl::Span<const std::string> common_names,
                                                   absl::Span<const std::string> dns_names);

std::string FindPrincipalPatternFault(absl::string_view pattern);
std::string FindTopicPatternFault(absl::string_view pattern);

bool MatchesPrincipal(absl::string_view pattern, absl::string_view principal);
// No pattern matches a topic of the system, whose name begins with `__`.
bool MatchesTopic(absl::string_view pattern, absl::string_view topic);

}  // namespace quorum::access
