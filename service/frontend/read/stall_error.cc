#include "service/frontend/read/stall_error.h"

#include <chrono>

#include "absl/strings/str_cat.h"

namespace quorum::transport {
namespace {

constexpr char kStalledKey[] = "stalled";

struct StallWords {
  const char* name;
  const char* text;
};

StallWords WordsOfStall(shard::Stall stall) {
  switch (stall) {
    case shard::Stall::kNone:
    case shard::Stall::kNoLeader:
      break;
    case shard::Stall::kDiskFull:
      return {"disk_full", "its disk is full"};
    case shard::Stall::kDiskStuck:
      return {"disk_stuck", "its disk does not answer"};
    case shard::Stall::kBehind:
      return {"behind", "it is far behind the leader"};
  }
  return {"no_leader", "it reaches no leader of the partition"};
}

}  // namespace

google::rpc::ErrorInfo StallInfo(shard::Stall stall) {
  google::rpc::ErrorInfo info;
  info.set_domain(kErrorDomain);
  info.set_reason(ReasonName(stall == shard::Stall::kNoLeader
                                 ? v1::ERROR_REASON_LEADER_NOT_AVAILABLE
                                 : v1::ERROR_REASON_REPLICA_BEHIND));
  (*info.mutable_metadata())[kStalledKey] = WordsOfStall(stall).name;
  return info;
}

CallError StallError(shard::Stall stall) {
  const StallWords words = WordsOfStall(stall);
  return CallError(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                   absl::StrCat("the node may lack new records, because ", words.text,
                                ": go on at another node, or ask for its own copy with stale_ok"))
      .With(kStalledKey, words.name)
      .WithRetryAfter(std::chrono::milliseconds(100));
}

bool IsStallError(const google::rpc::Status& status) {
  return MetadataText(status, kStalledKey).has_value();
}

}  // namespace quorum::transport
