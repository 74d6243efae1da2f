// Converts between Duration and protobuf's message.
//
// Thread: any.

#pragma once

#include <google/protobuf/duration.pb.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/time.h"
#include "client/cpp/calls/deadline.h"

namespace quorum::client {

// Both cut the time to [0, kTimeMax], so that no peer causes an overflow.
inline google::protobuf::Duration EncodeDuration(Duration time) {
  time = std::clamp(time, Duration(0), kTimeMax);
  google::protobuf::Duration message;
  message.set_seconds(time / std::chrono::seconds(1));
  message.set_nanos(static_cast<int32_t>((time % std::chrono::seconds(1)).count()));
  return message;
}

inline Duration DecodeDuration(const google::protobuf::Duration& message) {
  const std::chrono::seconds seconds(
      std::clamp<int64_t>(message.seconds(), 0, kTimeMax / std::chrono::seconds(1)));
  return std::clamp<Duration>(seconds + Duration(message.nanos()), Duration(0), kTimeMax);
}

}  // namespace quorum::client
