#include "service/rpc/call_meter.h"

#include "absl/status/status.h"

namespace quorum {

CallMeter::CallMeter(const Clock& clock, const std::vector<std::string>& paths)
    : clock_(clock), rows_(paths.size() + 1) {
  for (size_t i = 0; i < paths.size(); ++i) {
    rows_[i].method = paths[i].substr(1);
    by_path_[paths[i]] = &rows_[i];
  }
  rows_.back().method = "(other)";
}

std::vector<MethodReading> CallMeter::Read() const {
  std::vector<MethodReading> readings;
  for (const Row& row : rows_) {
    MethodReading& reading = readings.emplace_back();
    reading.method = row.method;
    reading.open = row.open.load();
    for (size_t code = 0; code < kCodes; ++code) {
      const Histogram::Counts counts = row.by_code[code].counts();
      if (counts.total() == 0) continue;
      // Abseil's codes are those of gRPC.
      reading.by_code.emplace_back(absl::StatusCodeToString(static_cast<absl::StatusCode>(code)),
                                   counts);
    }
  }
  return readings;
}

void CallMeter::Timer::Begin(CallMeter* meter, absl::string_view path) {
  if (meter == nullptr) return;
  const auto found = meter->by_path_.find(path);
  row_ = found == meter->by_path_.end() ? &meter->rows_.back() : found->second;
  row_->open.fetch_add(1, std::memory_order_relaxed);
  clock_ = &meter->clock_;
  began_ = clock_->Now();
}

void CallMeter::Timer::End(grpc::StatusCode code) {
  if (row_ == nullptr) return;
  // A forwarded call ends with the code of another node, which may be any number.
  if (static_cast<size_t>(code) >= kCodes) code = grpc::StatusCode::UNKNOWN;
  row_->by_code[static_cast<size_t>(code)].Add(clock_->Now() - began_);
  row_->open.fetch_sub(1, std::memory_order_relaxed);
}

}  // namespace quorum
