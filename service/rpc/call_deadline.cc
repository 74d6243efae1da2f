#include "service/rpc/call_deadline.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace quorum {
namespace {

constexpr int64_t kNanosPerSecond = 1'000'000'000;
// google.protobuf.Duration holds up to ten thousand years, which is more than Duration can hold. So
// longer times are shortened to 136 years.
constexpr int64_t kMessageSecondsMax = 315'576'000'000;
constexpr int64_t kSecondsMax = int64_t{1} << 32;

}  // namespace

std::optional<Duration> DecodeDuration(const google::protobuf::Duration& message) {
  if (message.seconds() < 0 || message.seconds() > kMessageSecondsMax) return std::nullopt;
  if (message.nanos() < 0 || message.nanos() >= kNanosPerSecond) return std::nullopt;
  return Duration(std::min(message.seconds(), kSecondsMax) * kNanosPerSecond + message.nanos());
}

void EncodeDuration(Duration duration, google::protobuf::Duration* message) {
  message->set_seconds(duration.count() / kNanosPerSecond);
  message->set_nanos(static_cast<int32_t>(duration.count() % kNanosPerSecond));
}

void EncodeTime(int64_t time_ms, google::protobuf::Timestamp* message) {
  using google::protobuf::util::TimeUtil;
  *message = TimeUtil::MillisecondsToTimestamp(std::clamp(
      time_ms, TimeUtil::kTimestampMinSeconds * 1000, TimeUtil::kTimestampMaxSeconds * 1000));
}

Duration TimeLeft(const ServerCall& context) {
  const Duration whole = context.remaining();
  if (whole == Duration::max()) return whole;
  const Duration kept = std::min<Duration>(whole / 20, std::chrono::milliseconds(100));
  return std::max(whole - kept, Duration::zero());
}

}  // namespace quorum
