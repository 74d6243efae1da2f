#include "service/controller/api/topic_config.h"

#include "service/base/topics/topic_config.h"

namespace quorum::controller {

static_assert(kSegmentBytesMin == topics::kSegmentBytesMin);

absl::StatusOr<CleanupPolicy> ParseTopicConfig(const TopicConfig& config, CleanupPolicy base,
                                               uint64_t segment_bytes_min) {
  return topics::ParseTopicConfig(config, base, segment_bytes_min);
}

TopicConfig FormatTopicConfig(const CleanupPolicy& policy) {
  return topics::FormatTopicConfig(policy);
}

const char* PolicyName(CleanupPolicy::Kind kind) { return topics::PolicyName(kind); }

}  // namespace quorum::controller
