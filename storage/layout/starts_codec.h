// The values about starts of data directories (base/cluster/known_starts.h), wrapped like
// every other value (value_codec.h). Decode functions return DATA_LOSS for damage and UNIMPLEMENTED
// for an unknown version.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/cluster/known_starts.h"
#include "storage/layout/image.h"
#include "storage/layout/store_error.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {

// The starts of this node's directory, and whether the newest one knows that the catalog has
// accepted it.
struct OwnStarts {
  StartChain chain;
  bool registered = false;
};

std::string EncodeOwnStarts(ValuePlace place, const OwnStarts& own);
absl::StatusOr<OwnStarts> DecodeOwnStarts(ValuePlace place, absl::string_view value);

std::string EncodeDirectoryStarts(ValuePlace place, const DirectoryStarts& starts);
absl::StatusOr<DirectoryStarts> DecodeDirectoryStarts(ValuePlace place, absl::string_view value);

// Adds the starts that have changed since the last call.
void EncodeKnownStarts(KnownStarts* starts, OperationSink* sink);
void EncodeOwnStarts(const OwnStarts& own, OperationSink* sink);

// Reads all records about starts. `format_level` and `incarnation` are those of the directory.
FatalOr<StoredStarts> ReadStarts(const Image& image, uint32_t format_level,
                                 Incarnation incarnation);

// Adds the new start of this node's directory after the newest one on disk. `last_write` is the
// number of the newest synced write there.
void BeginOwnStart(Incarnation number, uint64_t nonce, uint64_t last_write, StoredStarts* starts);

}  // namespace quorum::storage
