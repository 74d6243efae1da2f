// A static token is an API key: `qrm_` and 32 random bytes in base64url. Only its holder has the
// text. The cluster keeps the hash DigestOf(text) (base/digest.h). Part of the Bazel target
// `rules`, which quorumctl may use too.
//
// Thread: pure functions.

#pragma once

#include <array>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum::access {

inline constexpr char kStaticTokenPrefix[] = "qrm_";

// The caller draws the bytes from the operating system.
std::string MakeStaticToken(const std::array<char, 32>& random);

// Whether MakeStaticToken can return this text.
bool IsStaticToken(absl::string_view text);

}  // namespace quorum::access
