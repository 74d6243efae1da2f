// The file of `quorumctl topic apply`, and the action that it requires for each topic:
//
//   {"topics": [{"name": "a", "partitions": 3, "replicas": 3, "config": {"retention.ms": "7d"}}]}
//
// Only `name` is required. A member that is null counts as missing.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "base/text/byte_source.h"
#include "client/admin.h"

namespace quorum::client::quorumctl {

inline constexpr size_t kTopicsFileBytesMax = size_t{4} << 20;

// Safe on arbitrary input. In the result, settings are converted to the API's plain numbers. An
// error names the line or the topic, but not the file.
absl::StatusOr<std::vector<TopicSpec>> ReadTopicsFile(text::ByteSource& source);

enum class TopicStep { kKeep, kCreate, kAlter };

// `present` is the existing topic of that name. Fails if the cluster would reject the step, or if
// the topic differs in something that cannot change.
absl::StatusOr<TopicStep> PlanTopicStep(const TopicSpec& wanted,
                                        const std::optional<Topic>& present);

}  // namespace quorum::client::quorumctl
