// Principals and patterns. A principal is the name of a caller: `uri:NAME`, `cn:NAME` or `dns:NAME`
// from a certificate, `jwt:SUBJECT`, `token:NAME`, `anonymous`, or `node`. A pattern is a principal
// or a topic, and may end in `*` for all names with that prefix. Part of the Bazel target `rules`,
// which quorumctl may use too.
//
// Each Find...Fault returns an error message for the user, or an empty string for valid input.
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
// A caller on the port for other nodes. It may do everything, so no ACL entry names it.
inline constexpr char kNode[] = "node";
// The pattern for every caller, `anonymous` included.
inline constexpr char kAnyone[] = "anyone";

inline constexpr char kJwtKind[] = "jwt:";
inline constexpr char kTokenKind[] = "token:";

// The longest name after the kind, which is a prefix such as `jwt:`.
inline constexpr size_t kNameSizeMax = 255;

// A caller that has authenticated with a bearer token.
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
// UNAUTHENTICATED if there is no name, if that name is not valid, or if it is ambiguous: one of
// several URIs, or of several common names.
absl::StatusOr<std::string> PrincipalOfCertificate(absl::Span<const std::string> uris,
                                                   absl::Span<const std::string> common_names,
                                                   absl::Span<const std::string> dns_names);

std::string FindPrincipalPatternFault(absl::string_view pattern);
std::string FindTopicPatternFault(absl::string_view pattern);

bool MatchesPrincipal(absl::string_view pattern, absl::string_view principal);
// No pattern matches an internal topic, whose name begins with `__`.
bool MatchesTopic(absl::string_view pattern, absl::string_view topic);

}  // namespace quorum::access
