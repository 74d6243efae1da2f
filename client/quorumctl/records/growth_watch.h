// GrowthWatch: polls for partitions that are added to a topic while a subcommand tails it.
//
// Thread: the main thread.

#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

class GrowthWatch {
 public:
  GrowthWatch(std::string topic, uint64_t topic_id, uint32_t partition_count)
      : topic_(std::move(topic)), topic_id_(topic_id), count_(partition_count) {}

  // Returns the new partitions. Queries the cluster at most once per kPeriod. A failed lookup is
  // ignored, because the streams report their own failures.
  std::vector<uint32_t> TakeAdded(const Session& session) {
    std::vector<uint32_t> added;
    if (clock_.Now() < look_at_) return added;
    const Result<Topic> topic =
        session.admin.DescribeTopic(topic_, CallOptions{kLookupTime, nullptr});
    look_at_ = clock_.Now() + kPeriod;
    if (!topic.ok() || topic.value().topic_id() != topic_id_) return added;
    while (count_ < topic.value().partition_count()) added.push_back(count_++);
    if (!added.empty()) {
      session.Note(absl::StrCat(topic_, " now has ", count_,
                                " partitions; reading the new ones from their start"));
    }
    return added;
  }

 private:
  static constexpr Duration kPeriod = std::chrono::seconds(10);
  static constexpr Duration kLookupTime = std::chrono::seconds(2);

  const std::string topic_;
  const uint64_t topic_id_;
  uint32_t count_;
  const SystemClock clock_{};
  MonoTime look_at_ = clock_.Now() + kPeriod;
};

}  // namespace quorum::client::quorumctl
