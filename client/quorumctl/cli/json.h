// JSON for scripts, in one line. It is protobuf's own mapping: a field without presence is always
// there, an optional one only if it is set. 64-bit integers are strings, bytes are base64, names
// are lowerCamel.
//
// Thread: any.

#pragma once

#include <google/protobuf/message.h>

#include <nlohmann/json.hpp>
#include <string>

namespace quorum::client::quorumctl {

using Json = nlohmann::ordered_json;

Json ToJson(const google::protobuf::Message& message);

// Adds the members of `second` to `first`, after its own.
Json Merged(Json first, const Json& second);

enum class JsonBytes { kBase64, kText };

// Adds the member `name` with the bytes in base64. With kText, bytes that are UTF-8 go unchanged
// into the member `name` + "Text" instead.
void AddBytes(const std::string& name, const std::string& bytes, JsonBytes form, Json* object);

// The JSON in one line, with a line feed at the end.
std::string Line(const Json& json);

}  // namespace quorum::client::quorumctl
