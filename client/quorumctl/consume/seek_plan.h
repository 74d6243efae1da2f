// PlanSeek: chooses the new position of a consumer group in one partition, for `quorumctl seek`.
//
// Thread: any. Nothing here prints or writes.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "client/admin.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/error.h"
#include "client/quorumctl/consume/group_calls.h"
#include "client/quorumctl/consume/group_lag.h"
#include "client/tail_spec.h"

namespace quorum::client::quorumctl {

// Exactly one of the first four fields is set.
struct SeekGoal {
  std::optional<Offset> skip;
  bool repairs = false;
  bool keeps_offsets = false;
  std::optional<TailStart> to;
  // Whether a time in `to` may skip unread records.
  bool goes_forward = false;
};

struct SeekPlan {
  enum class Kind { kMove, kStay, kRefuse, kFail };

  Kind kind = Kind::kStay;
  // kMove: what the user must know about the move, or "". kStay and kRefuse: the reason.
  std::string text = {};
  // For kRefuse.
  std::string advice = {};
  // For kMove.
  GroupPosition position = {};
  // For kFail.
  std::optional<Error> error = {};
};

struct SeekPlace {
  const Topic& input;
  const Topic& group;
  uint32_t index = 0;
  bool has_members = false;
};

// `old` is the result of MeasurePartition.
SeekPlan PlanSeek(const GroupCalls& calls, const SeekPlace& place, const PartitionLag& old,
                  const SeekGoal& goal);

}  // namespace quorum::client::quorumctl
