// MemberWaits: what the parts of one member (lead.h) are waiting for, and the warnings about waits
// that last. It does no I/O, and reads no clock.
//
// Thread: any.

#pragma once

#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "client/partition_name.h"

namespace quorum::client {

class MemberWaits {
 public:
  // A partition has at most one wait of each kind. All but kBatch block the member.
  enum class Kind { kJoin, kGrant, kTable, kAppend, kBatch };

  // A shorter wait is normal, as during an election.
  static constexpr Duration kBlockedAfter = std::chrono::seconds(5);
  static constexpr Duration kWarningPeriod = std::chrono::seconds(10);

  // Begins a wait. A wait that has begun already only gets the new cause.
  void Note(Kind kind, const PartitionName& partition, std::string cause, MonoTime now);
  // Returns how long the wait has lasted, or zero if there was none.
  Duration End(Kind kind, const PartitionName& partition, MonoTime now);
  // Note, or End if `cause` is empty.
  void Update(Kind kind, const PartitionName& partition, const std::string& cause, MonoTime now);
  // The producer names no partition with a retry, so its error explains all waiting appends.
  void NoteAppendRetry(std::string cause, MonoTime now);

  // One warning for each batch that outlasts `timeout`, and one about the oldest other wait in each
  // kWarningPeriod.
  std::vector<std::string> TakeWarnings(MonoTime now, Duration timeout);

 private:
  struct Entry {
    MonoTime since;
    std::string cause = {};
    bool is_reported = false;
  };

  Mutex mutex_;
  std::map<std::pair<Kind, PartitionName>, Entry> waits_ ABSL_GUARDED_BY(mutex_);
  MonoTime append_retry_at_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
  std::string append_retry_cause_ ABSL_GUARDED_BY(mutex_);
  MonoTime silent_until_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
};

}  // namespace quorum::client
