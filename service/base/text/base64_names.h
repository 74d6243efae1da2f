// Recognises bytes that come from a word which a person has written in the place of base64.
//
// Thread: pure functions.

#pragma once

#include <cstddef>

#include "absl/strings/string_view.h"

namespace quorum::text {

// People do not type longer words.
inline constexpr size_t kNameBytesMax = 96;

// Whether the base64 form of the bytes consists of names, such as "user", "orderCreated" or "a-17".
bool EncodeNames(absl::string_view bytes);

}  // namespace quorum::text
