#include "client/quorumctl/consume/backlog_watch.h"

#include <algorithm>
#include <chrono>

#include "base/time.h"

namespace quorum::client::quorumctl {
namespace {

constexpr int64_t kBatchesPerEndLookup = 100;
constexpr Duration kBacklogLookupTime = std::chrono::seconds(1);

}  // namespace

bool BacklogWatch::Exceeds(const Batch& batch) {
  bool looks = false;
  {
    MutexLock lock(&mutex_);
    if (behind_ > kRecordsMax) return false;
    looks = partitions_[batch.partition()].batches++ % kBatchesPerEndLookup == 0;
  }
  Offset end;
  if (looks) {
    const auto listed = admin_.ListOffsets(topic_, {batch.partition()}, {kBacklogLookupTime, {}});
    if (listed.ok()) end = Offset(listed.value().partitions(0).latest_offset());
  }
  MutexLock lock(&mutex_);
  if (behind_ > kRecordsMax) return false;
  Partition& partition = partitions_[batch.partition()];
  partition.end = std::max(partition.end, end);
  const int64_t behind = std::max<int64_t>(0, partition.end - batch.records().front().offset);
  behind_ += behind - std::exchange(partition.behind, behind);
  return behind_ > kRecordsMax;
}

}  // namespace quorum::client::quorumctl
