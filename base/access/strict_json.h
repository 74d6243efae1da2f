// Parses the JSON of JWTs and JWKS files, which is untrusted input.
//
// Thread: pure functions.

#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorum::access {

// Parses one object. It rejects a duplicate member, because the signer may have meant the other one
// (RFC 7519, section 4). It rejects more than 32 levels of nesting, because the library copies and
// compares by recursion. An error's message is meant to follow the input's name, and quotes nothing
// from the input.
absl::StatusOr<nlohmann::json> ParseJsonObject(absl::string_view text);

// The member of that name; null if `object` has none or is no object.
const nlohmann::json* FindMember(const nlohmann::json& object, const char* name);

// The member of that name if it is a string; otherwise empty.
std::string TextMember(const nlohmann::json& object, const char* name);

// Whether `value` is this string, or an array that holds it.
bool HoldsText(const nlohmann::json& value, const std::string& text);

}  // namespace quorum::access
