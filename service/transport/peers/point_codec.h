// Converts places in a log, and the digests there, to quorum.v1 messages and back.
//
// Thread: any.

#pragma once

#include <optional>

#include "base/ids.h"
#include "quorum/v1/observer.pb.h"
#include "service/raft/messages.h"

namespace quorum::transport {

// `Message` is SnapshotId or EpochEndOffset.
template <typename Message>
void EncodePlace(const OffsetAndEpoch& end, Message* message) {
  message->set_end_offset(end.offset.value());
  message->set_epoch(end.epoch.value());
}

// Empty if a field is missing or out of range.
template <typename Message>
std::optional<OffsetAndEpoch> DecodePlace(const Message& message) {
  if (!message.has_end_offset() || !message.has_epoch()) return std::nullopt;
  const OffsetAndEpoch end{Offset(message.end_offset()), Epoch(message.epoch())};
  if (end.offset < Offset(0) || end.offset >= kOffsetLimit) return std::nullopt;
  if (end.epoch < Epoch(0) || end.epoch >= kEpochLimit) return std::nullopt;
  return end;
}

inline void EncodeDigest(const raft::PointDigest& digest, v1::PointDigest* message) {
  message->set_offset(digest.point.value());
  message->set_digest(digest.digest);
}

// Empty if the offset is missing or out of range.
inline std::optional<raft::PointDigest> DecodeDigest(const v1::PointDigest& message) {
  const Offset point(message.offset());
  if (point < Offset(1) || point >= kOffsetLimit) return std::nullopt;
  return raft::PointDigest{point, message.digest()};
}

}  // namespace quorum::transport
