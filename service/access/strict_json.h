// Reads the JSON of tokens and key sets, which is untrusted input.
//
// Thread: pure functions.

#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorum::access {

// Parses one object. It refuses a member that stands twice, because the signer may have meant the
// other one (RFC 7519, section 4). It refuses more than 32 levels, because the library copies and
// compares by recursion. The message of an error continues a sentence about the text, and holds
// nothing from it.
absl::StatusOr<nlohmann::json> ParseJsonObject(absl::string_view text);

// The member of that name; null if `object` has none or is no object.
const nlohmann::json* FindMember(const nlohmann::json& object, const char* name);

// The member of that name if it is a string; otherwise empty.
std::string TextMember(const nlohmann::json& object, const char* name);

// Whether `value` is this string, or an array that holds it.
bool HoldsText(const nlohmann::json& value, const std::string& text);

}  // namespace quorum::access
