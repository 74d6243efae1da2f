#include "service/base/topics/topic_config.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace quorum::topics {

namespace {

using Kind = CleanupPolicy::Kind;

constexpr char kPolicy[] = "cleanup.policy";
constexpr char kRetentionMs[] = "retention.ms";
constexpr char kRetentionBytes[] = "retention.bytes";
constexpr char kSegmentBytes[] = "segment.bytes";
constexpr char kCompactionLagMs[] = "max.compaction.lag.ms";
// Kafka's default, which means no deadline.
constexpr char kKafkasNoLag[] = "9223372036854775807";

// 1 EiB. Sums of such values fit into 64 bits.
constexpr uint64_t kBytesMax = uint64_t{1} << 60;

// The text of a client, short and printable.
std::string Quote(const std::string& text) {
  constexpr size_t kShownMax = 64;
  return absl::StrCat("'", absl::CHexEscape(text.substr(0, kShownMax)),
                      text.size() > kShownMax ? "...'" : "'");
}

std::optional<uint64_t> ParseNumber(const std::string& text, uint64_t min, uint64_t max) {
  uint64_t number = 0;
  if (text.find_first_not_of("0123456789") != std::string::npos ||
      !absl::SimpleAtoi(text, &number) || number < min || number > max) {
    return std::nullopt;
  }
  return number;
}

absl::Status SetKind(const std::string& value, CleanupPolicy* policy) {
  for (const Kind kind : {Kind::kNone, Kind::kDelete, Kind::kCompact, Kind::kSnapshot}) {
    if (!value.empty() && value != PolicyName(kind)) continue;
    if (kind != policy->kind) *policy = {kind, std::nullopt, std::nullopt, policy->segment_bytes};
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat(kPolicy, " must be none, delete, compact or snapshot, not ", Quote(value)));
}

// The legal values of a limit, and the only policy that has it.
struct LimitRule {
  Kind kind;
  uint64_t min;
  uint64_t max;
};
constexpr LimitRule kRetentionMsRule{Kind::kDelete, 0, kPolicyMsMax};
constexpr LimitRule kRetentionBytesRule{Kind::kDelete, 0, kBytesMax};
constexpr LimitRule kCompactionLagRule{Kind::kCompact, 1, kPolicyMsMax};

template <typename Number>
absl::Status SetLimit(const TopicConfig::value_type& setting, Kind kind, const LimitRule& rule,
                      std::optional<Number>* limit) {
  const auto& [name, value] = setting;
  limit->reset();
  if (value.empty() || value == "-1") return absl::OkStatus();
  const std::optional<uint64_t> number = ParseNumber(value, rule.min, rule.max);
  if (!number.has_value()) {
    return absl::InvalidArgumentError(absl::StrCat(name, " must be a whole number in [", rule.min,
                                                   ", ", rule.max, "], or -1 for no limit, not ",
                                                   Quote(value)));
  }
  if (kind != rule.kind) {
    return absl::InvalidArgumentError(absl::StrCat(name,
                                                   " needs cleanup.policy=", PolicyName(rule.kind),
                                                   ", but the policy is ", PolicyName(kind)));
  }
  *limit = static_cast<Number>(*number);
  return absl::OkStatus();
}

absl::Status SetSegment(const std::string& value, uint64_t min, CleanupPolicy* policy) {
  const std::optional<uint64_t> number =
      value.empty() ? CleanupPolicy().segment_bytes : ParseNumber(value, min, kBytesMax);
  if (!number.has_value()) {
    return absl::InvalidArgumentError(absl::StrCat(kSegmentBytes, " must be a whole number in [",
                                                   min, ", ", kBytesMax, "], not ", Quote(value)));
  }
  policy->segment_bytes = *number;
  return absl::OkStatus();
}

template <typename Number>
std::string FormatLimit(const std::optional<Number>& limit) {
  return limit.has_value() ? absl::StrCat(*limit) : "-1";
}

}  // namespace

absl::StatusOr<CleanupPolicy> ParseTopicConfig(const TopicConfig& config, CleanupPolicy base,
                                               uint64_t segment_bytes_min) {
  // The map is sorted, so the policy is set before the limits that depend on it.
  for (const auto& setting : config) {
    const auto& [name, value] = setting;
    absl::Status status;
    if (name == kPolicy) {
      status = SetKind(value, &base);
    } else if (name == kRetentionMs) {
      status = SetLimit(setting, base.kind, kRetentionMsRule, &base.retention_ms);
    } else if (name == kRetentionBytes) {
      status = SetLimit(setting, base.kind, kRetentionBytesRule, &base.retention_bytes);
    } else if (name == kCompactionLagMs) {
      status = SetLimit({name, value == kKafkasNoLag ? "" : value}, base.kind, kCompactionLagRule,
                        &base.compaction_lag_ms);
    } else if (name == kSegmentBytes) {
      status = SetSegment(value, segment_bytes_min, &base);
    } else {
      status = absl::InvalidArgumentError(absl::StrCat(
          "a topic has no setting ", Quote(name), "; the settings are ", kPolicy, ", ",
          kRetentionMs, ", ", kRetentionBytes, ", ", kCompactionLagMs, " and ", kSegmentBytes));
    }
    if (!status.ok()) return status;
  }
  return base;
}

// Other logs may hold records without a key, and a folded log has lost its history.
absl::Status CheckPolicyChange(const CleanupPolicy& before, const CleanupPolicy& after) {
  if ((before.kind == Kind::kCompact) == (after.kind == Kind::kCompact)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("cleanup.policy cannot change from ", PolicyName(before.kind), " to ",
                   PolicyName(after.kind), "; create a new topic instead"));
}

TopicConfig FormatTopicConfig(const CleanupPolicy& policy) {
  TopicConfig config = {{kPolicy, PolicyName(policy.kind)}};
  if (policy != CleanupPolicy()) config[kSegmentBytes] = absl::StrCat(policy.segment_bytes);
  if (policy.kind == Kind::kDelete) {
    config[kRetentionMs] = FormatLimit(policy.retention_ms);
    config[kRetentionBytes] = FormatLimit(policy.retention_bytes);
  }
  if (policy.compaction_lag_ms.has_value()) {
    config[kCompactionLagMs] = absl::StrCat(*policy.compaction_lag_ms);
  }
  return config;
}

const char* PolicyName(CleanupPolicy::Kind kind) {
  switch (kind) {
    case Kind::kNone:
      return "none";
    case Kind::kDelete:
      return "delete";
    case Kind::kCompact:
      return "compact";
    case Kind::kSnapshot:
      return "snapshot";
  }
  return "invalid";
}

}  // namespace quorum::topics
