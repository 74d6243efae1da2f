// BacklogWatch: notices that a member of `consume` is too far behind for batches of one record.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "client/admin.h"
#include "client/consume.h"

namespace quorum::client::quorumctl {

class BacklogWatch {
 public:
  static constexpr int64_t kRecordsMax = 1000;

  // `admin` must outlive the object.
  BacklogWatch(const Admin& admin, std::string topic) : admin_(admin), topic_(std::move(topic)) {}

  // Call it before each batch. Returns true once, when the partitions together are more than
  // kRecordsMax behind. It may wait briefly for the partition's leader.
  bool Exceeds(const Batch& batch);

 private:
  struct Partition {
    int64_t batches = 0;
    Offset end;
    int64_t behind = 0;
  };

  const Admin& admin_;
  const std::string topic_;
  Mutex mutex_;
  std::map<uint32_t, Partition> partitions_ ABSL_GUARDED_BY(mutex_);
  // The sum over `partitions_`. It stays as it is once it has exceeded the limit.
  int64_t behind_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::client::quorumctl
