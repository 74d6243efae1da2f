// How several verbs show the time from which a partition has all its records.
//
// Thread: a pure function.

#pragma once

#include <google/protobuf/util/time_util.h>

#include <string>

#include "base/text/quantities.h"
#include "client/admin.h"

namespace quorum::client::quorumctl {

// Empty if nothing was compacted or deleted yet. Later times sort higher.
inline std::string CompleteSince(const PartitionOffsets& entry) {
  using google::protobuf::util::TimeUtil;
  if (!entry.has_complete_since()) return "";
  return text::FormatTime(TimeUtil::TimestampToMilliseconds(entry.complete_since()));
}

}  // namespace quorum::client::quorumctl
