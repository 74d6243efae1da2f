// Limits for messages and connections, in one place because both ends must agree on them.

#pragma once

#include <cstddef>

namespace quorum {

// The largest message between nodes. It has room for the records of a Fetch answer
// (ShardConfig::fetch_bytes_max), for one batch that exceeds them, and for the other fields.
inline constexpr int kPeerMessageBytesMax = 32 << 20;

// The largest message from a client. AppendBatch has the largest ones. This is also the default of
// the server's flag.
inline constexpr int kClientMessageBytesMax = 16 << 20;

// The largest message that a gRPC client with default settings takes.
inline constexpr size_t kAnswerBytesMax = size_t{4} << 20;

// The part of a message that a client may send before the server asks for the rest. A call that is
// refused has not used more memory than this, and a small batch still arrives without another round
// trip.
inline constexpr size_t kStreamWindowBytes = 16 << 10;

// The calls that a server lets one connection have at a time.
inline constexpr int kStreamsPerConnection = 10'000;

// How often a node pings a silent connection to another one. The server accepts pings that come a
// little faster.
inline constexpr int kPeerKeepaliveMs = 5'000;
inline constexpr int kServerPingIntervalMinMs = 4'000;
// A server closes a connection on which a ping or other data has no answer for so long.
inline constexpr int kServerKeepaliveTimeoutMs = 10'000;

}  // namespace quorum
