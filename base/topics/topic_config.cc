#include "base/topics/topic_config.h"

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
constexpr char kHistoryMs[] = "history.ms";
constexpr char kHistoryBytes[] = "history.bytes";
constexpr char kLeadTimeoutMs[] = "lead.timeout.ms";
constexpr char kLeadGraceMs[] = "lead.grace.ms";
constexpr char kLeadStandbys[] = "lead.standbys";
constexpr char kPartitioner[] = "key.partitioner";
constexpr char kLeases[] = "key.leases";
constexpr char kTenantBytes[] = "tenant.bytes";
constexpr char kDeletionProtection[] = "deletion.protection";
// Kafka's default, which means no deadline.
constexpr char kKafkasNoLag[] = "9223372036854775807";

constexpr uint64_t kHistoryBytesImplied = uint64_t{256} << 20;

// 1 EiB. Sums of such values fit into 64 bits.
constexpr uint64_t kBytesMax = uint64_t{1} << 60;

// The values of cleanup.policy, in the order of the enumeration.
constexpr const char* kPolicyNames[] = {"none", "delete", "compact", "snapshot"};
const char* PolicyName(Kind kind) { return kPolicyNames[static_cast<size_t>(kind)]; }

// The same for key.partitioner.
constexpr const char* kPartitionerNames[] = {"none", "murmur2", "prefix"};
const char* PartitionerName(KeyPartitioner kind) {
  return kPartitionerNames[static_cast<size_t>(kind)];
}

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
    if (kind == policy->kind) return absl::OkStatus();
    policy->kind = kind;
    policy->retention_ms.reset();
    policy->retention_bytes.reset();
    policy->compaction_lag_ms.reset();
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat(kPolicy, " must be none, delete, compact or snapshot, not ", Quote(value)));
}

absl::Status SetPartitioner(const std::string& value, KeyPartitioner* into) {
  for (const KeyPartitioner kind :
       {KeyPartitioner::kNone, KeyPartitioner::kMurmur2, KeyPartitioner::kPrefix}) {
    *into = kind;
    if (value.empty() || value == PartitionerName(kind)) return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat(kPartitioner, " must be none, murmur2 or prefix, not ", Quote(value)));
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
constexpr LimitRule kTenantBytesRule{Kind::kCompact, 1, kBytesMax};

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

// `fallback` is the default.
template <typename Number>
absl::Status SetNumber(const TopicConfig::value_type& setting, uint64_t min, uint64_t max,
                       Number fallback, Number* into) {
  const auto& [name, value] = setting;
  const std::optional<uint64_t> number = value.empty() ? fallback : ParseNumber(value, min, max);
  if (!number.has_value()) {
    return absl::InvalidArgumentError(absl::StrCat(name, " must be a whole number in [", min, ", ",
                                                   max, "], not ", Quote(value)));
  }
  *into = static_cast<Number>(*number);
  return absl::OkStatus();
}

absl::Status SetSwitch(const TopicConfig::value_type& setting, bool* into) {
  const auto& [name, value] = setting;
  *into = value == "true";
  if (*into || value == "false" || value.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(name, " must be false or true, not ", Quote(value)));
}

bool HasHistorySettings(const CleanupPolicy& policy) {
  return policy.keeps_history() || policy.history_bytes != kHistoryBytesDefault;
}

absl::Status CheckCombination(const CleanupPolicy& policy) {
  if (policy.tenant_bytes.has_value() && policy.partitioner != KeyPartitioner::kPrefix) {
    return absl::InvalidArgumentError(absl::StrCat(kTenantBytes, " needs ", kPartitioner,
                                                   "=prefix, but the partitioner is ",
                                                   PartitionerName(policy.partitioner)));
  }
  if (HasHistorySettings(policy) && policy.kind != Kind::kCompact) {
    return absl::InvalidArgumentError(
        absl::StrCat(policy.keeps_history() ? kHistoryMs : kHistoryBytes,
                     " needs cleanup.policy=compact, but the policy is ", PolicyName(policy.kind)));
  }
  if (policy.lead.grace_ms > policy.lead.timeout_ms) {
    return absl::InvalidArgumentError(
        absl::StrCat(kLeadGraceMs, " (", policy.lead.grace_ms, ") must not be above ",
                     kLeadTimeoutMs, " (", policy.lead.timeout_ms, "); change both together"));
  }
  if (policy.hashes_keys() && policy.kind != Kind::kCompact) {
    return absl::InvalidArgumentError(
        absl::StrCat(kPartitioner, " needs cleanup.policy=compact, but the policy is ",
                     PolicyName(policy.kind)));
  }
  if (policy.leases_keys && !policy.hashes_keys()) {
    return absl::InvalidArgumentError(
        absl::StrCat(kLeases, " needs ", kPartitioner, "=murmur2 or prefix"));
  }
  return absl::OkStatus();
}

template <typename Number>
std::string FormatLimit(const std::optional<Number>& limit) {
  return limit.has_value() ? absl::StrCat(*limit) : "-1";
}

// Does not check the combination.
absl::StatusOr<CleanupPolicy> ReadSettings(const TopicConfig& config, CleanupPolicy base,
                                           uint64_t segment_bytes_min) {
  const CleanupPolicy defaults;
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
    } else if (name == kHistoryMs) {
      status = SetNumber(setting, 0, kPolicyMsMax, defaults.history_ms, &base.history_ms);
    } else if (name == kHistoryBytes) {
      status = SetNumber(setting, 0, kBytesMax, defaults.history_bytes, &base.history_bytes);
    } else if (name == "min.compaction.lag.ms") {
      status = absl::InvalidArgumentError(absl::StrCat(
          "a topic has no setting ", Quote(name), "; use ", kHistoryMs,
          ", which keeps new records uncompacted within the bound of ", kHistoryBytes));
    } else if (name == kSegmentBytes) {
      status = SetNumber(setting, segment_bytes_min, kBytesMax, defaults.segment_bytes,
                         &base.segment_bytes);
    } else if (name == kLeadTimeoutMs) {
      status = SetNumber(setting, kLeadTimeoutMsMin, kLeadTimeoutMsMax, defaults.lead.timeout_ms,
                         &base.lead.timeout_ms);
    } else if (name == kLeadGraceMs) {
      status =
          SetNumber(setting, 0, kLeadTimeoutMsMax, defaults.lead.grace_ms, &base.lead.grace_ms);
    } else if (name == kLeadStandbys) {
      status = SetNumber(setting, 0, kLeadStandbysMax, defaults.lead.standbys, &base.lead.standbys);
    } else if (name == kPartitioner) {
      status = SetPartitioner(value, &base.partitioner);
    } else if (name == kLeases) {
      status = SetSwitch(setting, &base.leases_keys);
    } else if (name == kTenantBytes) {
      // The partitioner that it needs implies the policy.
      status = SetLimit(setting, kTenantBytesRule.kind, kTenantBytesRule, &base.tenant_bytes);
    } else if (name == kDeletionProtection) {
      status = SetSwitch(setting, &base.deletion_protection);
    } else {
      status = absl::InvalidArgumentError(
          absl::StrCat("a topic has no setting ", Quote(name), "; the settings are ", kPolicy, ", ",
                       kRetentionMs, ", ", kRetentionBytes, ", ", kCompactionLagMs, ", ",
                       kHistoryMs, ", ", kHistoryBytes, ", ", kSegmentBytes, ", ", kPartitioner,
                       ", ", kLeases, ", ", kTenantBytes, ", ", kDeletionProtection, ", ",
                       kLeadTimeoutMs, ", ", kLeadGraceMs, " and ", kLeadStandbys));
    }
    if (!status.ok()) return status;
  }
  return base;
}

// Whether `config` leaves a setting to its default. If it does not name it, that is `if_absent`.
bool LeavesToDefault(const TopicConfig& config, const char* name, bool if_absent) {
  const auto setting = config.find(name);
  return setting == config.end() ? if_absent : setting->second.empty();
}

}  // namespace

absl::StatusOr<CleanupPolicy> ParseTopicConfig(const TopicConfig& config, CleanupPolicy base,
                                               uint64_t segment_bytes_min) {
  const absl::StatusOr<CleanupPolicy> policy = ReadSettings(config, base, segment_bytes_min);
  if (!policy.ok()) return policy;
  if (absl::Status status = CheckCombination(*policy); !status.ok()) return status;
  return policy;
}

CleanupPolicy NewTopicPolicy() {
  CleanupPolicy policy;
  policy.lead.grace_ms = policy.lead.timeout_ms;
  return policy;
}

absl::StatusOr<CleanupPolicy> AlterPolicy(const TopicConfig& config, const CleanupPolicy& before,
                                          uint64_t segment_bytes_min) {
  absl::StatusOr<CleanupPolicy> policy = ReadSettings(config, before, segment_bytes_min);
  if (!policy.ok()) return policy;
  if (LeavesToDefault(config, kLeadGraceMs, before.lead.grace_ms == before.lead.timeout_ms)) {
    policy->lead.grace_ms = policy->lead.timeout_ms;
  }
  // A renewal waits while its table replays the history, so leases keep the smaller bound.
  if (LeavesToDefault(config, kHistoryBytes, !HasHistorySettings(before)) &&
      policy->keeps_history() && !policy->leases_keys) {
    policy->history_bytes = kHistoryBytesImplied;
  }
  if (absl::Status status = CheckCombination(*policy); !status.ok()) return status;
  return policy;
}

// Other logs may hold records without a key, and a compacted log has lost its history.
absl::Status CheckPolicyChange(const CleanupPolicy& before, const CleanupPolicy& after) {
  if (before.partitioner != after.partitioner || before.leases_keys != after.leases_keys) {
    return absl::InvalidArgumentError(
        absl::StrCat(kPartitioner, " and ", kLeases, " are fixed when a topic is created; ",
                     "convert a backup with 'quorumctl rewrite --keys'"));
  }
  if ((before.kind == Kind::kCompact) == (after.kind == Kind::kCompact)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "cleanup.policy cannot change from ", PolicyName(before.kind), " to ", PolicyName(after.kind),
      after.kind == Kind::kCompact ? "; convert a backup with 'quorumctl rewrite --compact'"
                                   : "; create a new topic instead"));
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
  if (policy.keeps_history()) config[kHistoryMs] = absl::StrCat(policy.history_ms);
  if (policy.history_bytes != kHistoryBytesDefault) {
    config[kHistoryBytes] = absl::StrCat(policy.history_bytes);
  }
  if (policy.hashes_keys()) config[kPartitioner] = PartitionerName(policy.partitioner);
  if (policy.leases_keys) config[kLeases] = "true";
  if (policy.tenant_bytes.has_value()) config[kTenantBytes] = absl::StrCat(*policy.tenant_bytes);
  if (policy.deletion_protection) config[kDeletionProtection] = "true";
  const LeadSettings& lead = policy.lead;
  const LeadSettings usual;
  if (lead.timeout_ms != usual.timeout_ms) config[kLeadTimeoutMs] = absl::StrCat(lead.timeout_ms);
  if (lead.grace_ms != usual.grace_ms) config[kLeadGraceMs] = absl::StrCat(lead.grace_ms);
  if (lead.standbys != usual.standbys) config[kLeadStandbys] = absl::StrCat(lead.standbys);
  return config;
}

}  // namespace quorum::topics
