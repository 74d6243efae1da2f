// ErrorCounts counts the calls that this server has answered with an error, by reason. The reason
// comes from the ErrorInfo if there is one, and is the name of the gRPC code otherwise. The server
// counts, so no service can forget it. A batched call whose entries are refused succeeds as a
// whole, so these refusals are not counted here but by the shards.
//
// Thread: any.

#pragma once

#include <grpcpp/support/status.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "quorum/v1/error.pb.h"

namespace quorum::transport {

class ErrorCounts {
 public:
  // Counts an answer, unless it is OK.
  void Note(const grpc::Status& status);

  // Returns all known reasons with their counts, including those with count 0.
  std::vector<std::pair<std::string, uint64_t>> Counts() const;

 private:
  // gRPC codes go from 0 to 16.
  static constexpr int kCodes = 17;

  std::array<std::atomic<uint64_t>, v1::ErrorReason_ARRAYSIZE> by_reason_{};
  std::array<std::atomic<uint64_t>, kCodes> by_code_{};
};

}  // namespace quorum::transport
