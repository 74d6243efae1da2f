// RestoreChecks parses restored images on the leader's node while they are uploaded.
//
// An adopted image that does not parse would stop every reader and every fold of its partition. The
// shard adopts an image as soon as its last byte is stored, so each byte is checked before the
// shard gets it. An upload may take many calls, so the state of its check lives here between them.
// If that state is lost, the client sends the image again from position 0.
//
// Thread: any. No lock is held while bytes are parsed.

#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "absl/strings/string_view.h"
#include "base/digest.h"
#include "base/ids.h"
#include "base/log/record_image.h"
#include "base/log_point.h"
#include "base/mutex.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

class RestoreChecks {
 public:
  // The unfinished entries of all checks together hold about `bytes_max` at most.
  explicit RestoreChecks(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Checks `bytes`, which lie at `position` inside the image. Ignores those that were checked
  // before, and all of them if earlier ones are missing. Returns the position below which the image
  // is checked, or INVALID_REQUEST.
  std::expected<uint64_t, CallError> Add(const FoundPartition& partition, const ImageId& image,
                                         uint64_t position, absl::string_view bytes);
  void Forget(PartitionId partition);

 private:
  struct Check {
    explicit Check(const ImageId& id) : image(id), parser(id.end) {}

    const ImageId image;
    RecordImageParser parser;
    // The store may have bytes of an earlier call. Only the digest proves that they are the checked
    // ones.
    Sha256 hash;
    uint64_t position = 0;
    // The most bytes that the parser has held.
    size_t bytes = 0;
    // Higher for a check that was used later.
    uint64_t use = 0;
  };

  static std::optional<CallError> Feed(const FoundPartition& partition, absl::string_view bytes,
                                       Check* check);
  std::unique_ptr<Check> Take(PartitionId partition);
  // Drops the checks that were not used for the longest time if there are too many.
  void Keep(PartitionId partition, std::unique_ptr<Check> check);

  static constexpr size_t kChecksMax = 1024;

  const size_t bytes_max_;
  Mutex mutex_;
  std::map<PartitionId, std::unique_ptr<Check>> checks_ ABSL_GUARDED_BY(mutex_);
  uint64_t uses_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::frontend
