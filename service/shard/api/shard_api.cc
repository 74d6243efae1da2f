#include "service/shard/api/shard_api.h"

#include "base/check.h"
#include "service/shard/api/client_calls.h"

namespace quorum::shard {

Lane LaneOf(PartitionId partition, uint32_t lane_count) {
  CHECK_GT(lane_count, 0u);
  // The last steps of splitmix64, which spread neighbouring partitions over all lanes.
  uint64_t mixed = partition.topic.value() * 0x9e3779b97f4a7c15ULL + partition.index;
  mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9ULL;
  mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebULL;
  mixed ^= mixed >> 31;
  return Lane(static_cast<uint32_t>(mixed % lane_count));
}

const char* Name(AppendRefusal refusal) {
  switch (refusal) {
    case AppendRefusal::kNone:
      return "NONE";
    case AppendRefusal::kProducerFenced:
      return "PRODUCER_FENCED";
    case AppendRefusal::kOutOfOrderSequence:
      return "OUT_OF_ORDER_SEQUENCE";
    case AppendRefusal::kUnknownProducer:
      return "UNKNOWN_PRODUCER";
    case AppendRefusal::kOffsetMismatch:
      return "OFFSET_MISMATCH";
    case AppendRefusal::kNotOwner:
      return "CONDITION_FAILED";
    case AppendRefusal::kFilesLost:
      return "STORAGE_FAILED";
    case AppendRefusal::kStorageFull:
      return "STORAGE_FULL";
    case AppendRefusal::kRestoring:
      return "RESTORING";
  }
  return "INVALID";
}

}  // namespace quorum::shard
