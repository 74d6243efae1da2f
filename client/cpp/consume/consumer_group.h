// The convention of consumer groups. A group is a compacted topic. Its partition N holds the
// position in partition N of an input, under the input's name as key.
//
// Thread: plain values and pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "client/admin.h"
#include "client/error.h"

namespace quorum::client {

struct GroupPosition {
  std::optional<uint64_t> topic_id;
  Offset offset;
  std::optional<Epoch> last_epoch;

  // The start of a TailRequest in protobuf's JSON: {"topicId":"7","offset":"797","lastEpoch":"3"}.
  std::string ToJson() const;
  // Ignores other fields. The error's message says why `value` is no position.
  static Result<GroupPosition> Parse(const std::string& value);
};

// The settings of a new group. Small segments keep the log short that each new owner replays.
// The grace keeps its default, because only the positions are fenced, and not a handler's effects.
TopicConfig GroupConfig();

struct GroupFault {
  std::string why;
  std::string advice;
};

bool IsCompacted(const Topic& topic);

// Why no group of this name can consume the input.
std::optional<GroupFault> FindInputFault(const Topic& input, const std::string& group);
// Why the topic cannot hold positions.
std::optional<GroupFault> FindGroupFault(const Topic& group);
// Set if the group lacks a partition of the input.
std::optional<GroupFault> FindCoverageFault(const Topic& input, const Topic& group);

// The value of a setting, or "".
std::string SettingOf(const Topic& topic, const std::string& name);

// Why a position is gone if a read from it fails with this error. Empty for other errors.
std::optional<std::string> WhyGone(const Error& error);
// The error for a position that gets a reset.
Error PositionRemovedError(Offset log_start, v1::SnapshotKind kind);
// The error for a position above the high watermark.
Error PositionAheadError(Offset high_watermark);
// The error for a position that is of another topic, above the high watermark or of a later epoch.
// `offsets` must have been listed after the position was read. Only a read finds removed records.
std::optional<Error> JudgePosition(const GroupPosition& position, uint64_t topic_id,
                                   const PartitionOffsets& offsets);

}  // namespace quorum::client
