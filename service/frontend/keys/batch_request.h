// Splits a BatchRequest into the encoded requests of its operations. Only their handlers parse
// these, so each request is parsed once.
//
// Thread: a pure function.

#pragma once

#include <cstddef>
#include <expected>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/time.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

inline constexpr size_t kBatchOperationsMax = 128;
inline constexpr size_t kBatchBytesMax = size_t{2} << 20;

struct BatchOperation {
  // The number of the request's field in Operation, which is one below its response's in Result.
  int field = 0;
  // The method of the operation's own call, as "/package.Service/Method".
  absl::string_view path;
  absl::string_view request;
  // Zero if only the deadline of the batch holds.
  Duration timeout = Duration::zero();
};

// Accepts any bytes. The requests refer to `batch`.
std::expected<std::vector<BatchOperation>, CallError> SplitBatch(absl::string_view batch);

}  // namespace quorum::frontend
