// Detects plain text that a user has put into a base64 field. A word such as "user" is valid
// base64, so it silently decodes to garbage.
//
// Thread: pure functions.

#pragma once

#include <cstddef>

#include "absl/strings/string_view.h"

namespace quorum::text {

// People do not type longer words.
inline constexpr size_t kNameBytesMax = 96;

// Whether the base64 form of the bytes consists of words or identifiers, such as "user",
// "orderCreated" or "a-17".
bool LooksLikeBase64Words(absl::string_view bytes);

}  // namespace quorum::text
