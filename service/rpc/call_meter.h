// CallMeter counts the open calls of each method, and the durations of ended calls by status code.
// A stream is one call, however many messages it carries.
//
// Thread: any. A Timer belongs to its call.

#pragma once

#include <grpcpp/support/status_code_enum.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "base/meters/histogram.h"
#include "base/time.h"

namespace quorum {

struct MethodReading {
  // "package.Service/Method"; "(other)" for all methods that the node does not have.
  std::string method;
  uint64_t open = 0;
  // Only the codes that have occurred, such as "OK".
  std::vector<std::pair<std::string, Histogram::Counts>> by_code;
};

class CallMeter {
 private:
  struct Row;

 public:
  // Measures one call.
  class Timer {
   public:
    // Without a meter, nothing is measured.
    void Begin(CallMeter* meter, absl::string_view path);
    // Call it once.
    void End(grpc::StatusCode code);

   private:
    const Clock* clock_ = nullptr;
    Row* row_ = nullptr;
    MonoTime began_;
  };

  // `paths` are as "/package.Service/Method". The clock outlives the meter.
  CallMeter(const Clock& clock, const std::vector<std::string>& paths);

  std::vector<MethodReading> Read() const;

 private:
  // gRPC codes go from 0 to 16.
  static constexpr size_t kCodes = 17;

  struct Row {
    std::string method;
    std::atomic<uint64_t> open{0};
    std::array<Histogram, kCodes> by_code;
  };

  const Clock& clock_;
  // The last row is that of unknown methods, because a caller can name any.
  std::vector<Row> rows_;
  absl::flat_hash_map<std::string, Row*> by_path_;
};

}  // namespace quorum
