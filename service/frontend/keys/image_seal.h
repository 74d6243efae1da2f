// Seals the resume token of a snapshot (read/image_cursor.h) for a caller that may read only some
// of its keys.
//
// Such a token names a byte of the snapshot, and a reader trusts that an entry begins there. A
// tenant could point it into a value of its own that looks like an entry, and so read the records
// behind that value. A sealed token has a hash of the whole token in place of the snapshot's
// SHA-256. Every replica knows that digest, and only readers of the whole topic learn it.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum::frontend {

// Returns an empty string unless `token` is a resume token.
std::string SealImageToken(absl::string_view token);

// Accepts any bytes. Returns nothing unless a node has sealed them for the snapshot with `sha256`.
std::optional<std::string> OpenImageToken(absl::string_view sealed, absl::string_view sha256);

}  // namespace quorum::frontend
