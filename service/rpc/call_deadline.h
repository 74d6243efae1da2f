// The time that a call may take. It is the shortest of three: the time-out in the request, the
// deadline of the gRPC call, and the limit of the server. A client may leave out the first two.
//
// Thread: any.

#pragma once

#include <google/protobuf/duration.pb.h>
#include <google/protobuf/timestamp.pb.h>

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/time.h"
#include "service/rpc/server_call.h"

namespace quorum {

// A forwarded call has this much more time than the other node takes, so that its answer arrives
// before this node's time-out.
inline constexpr Duration kHopSlack = std::chrono::milliseconds(100);

// Returns the value of a Duration message, or nothing if it is negative or malformed.
std::optional<Duration> DecodeDuration(const google::protobuf::Duration& message);
void EncodeDuration(Duration duration, google::protobuf::Duration* message);
// A time in milliseconds since 1970 UTC. It is clamped to the years that a Timestamp can name.
void EncodeTime(int64_t time_ms, google::protobuf::Timestamp* message);

// Returns how long the client of this call still waits; Duration::max() if it set no deadline. The
// result is a little shorter than the real time, so that the answer arrives before the client's
// time-out.
Duration TimeLeft(const ServerCall& context);

}  // namespace quorum
