#include "service/server/process/last_warnings.h"

#include "absl/strings/match.h"
#include "absl/strings/strip.h"

namespace quorum::server {

LastWarnings& LastWarnings::OfProcess() {
  // Never destroyed, because threads log until the very end.
  static auto* const warnings = new LastWarnings();
  return *warnings;
}

void LastWarnings::Note(absl::string_view message, absl::string_view line) {
  for (const char* beginning : {"AUDIT ", "grpc: "}) {
    if (absl::StartsWith(message, beginning)) return;
  }
  MutexLock lock(&mutex_);
  if (lines_.size() == kLinesMax) lines_.pop_front();
  lines_.emplace_back(absl::StripSuffix(line, "\n").substr(0, kLineBytesMax));
}

std::vector<std::string> LastWarnings::Read() const {
  MutexLock lock(&mutex_);
  return {lines_.begin(), lines_.end()};
}

}  // namespace quorum::server
