#include "client/quorumctl/topics/topics_file.h"

#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "base/cleanup_policy.h"
#include "base/text/shown.h"
#include "base/topics/topic_config.h"
#include "base/topics/topic_name.h"
#include "client/quorumctl/cli/json_file.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/topics/topic_settings.h"

namespace quorum::client::quorumctl {
namespace {

absl::StatusOr<uint32_t> ReadTopicCount(const std::string& name, const FileJson& value,
                                        uint32_t max) {
  const std::optional<uint64_t> number = PositiveNumber(value, max);
  if (!number.has_value()) {
    return BadInput(name, " must be a whole number in [1, ", max, "], not ",
                    text::Shown(value.dump()));
  }
  return static_cast<uint32_t>(*number);
}

absl::StatusOr<TopicConfig> ReadTopicSettings(const FileJson& object) {
  if (!object.is_object()) return BadInput("config must be an object of settings");
  TopicConfig config;
  for (const auto& [name, value] : object.items()) {
    if (value.is_null()) continue;
    if (value.is_structured()) {
      return BadInput("the setting ", text::Shown(name), " must be a string, number or boolean");
    }
    config[name] = SettingValue(name, PlainText(value));
  }
  // Without cleanup.policy, key.partitioner or lead.timeout.ms, those of the present topic count,
  // which are not known yet.
  absl::Status status;
  for (const auto kind : {CleanupPolicy::Kind::kCompact, CleanupPolicy::Kind::kDelete}) {
    CleanupPolicy widest{kind};
    widest.lead.timeout_ms = kLeadTimeoutMsMax;
    if (kind == CleanupPolicy::Kind::kCompact && config.count("tenant.bytes") > 0) {
      widest.partitioner = KeyPartitioner::kPrefix;
    }
    status = topics::ParseTopicConfig(config, widest).status();
    if (status.ok()) return config;
  }
  const std::string units = UnitAdvice(config);
  return BadInput(status.message(), units.empty() ? "" : "; ", units);
}

absl::StatusOr<TopicSpec> ReadTopicEntry(const FileJson& entry) {
  const auto name = entry.find("name");
  if (name == entry.end() || !name->is_string()) {
    return BadInput("it must be an object whose \"name\" is a string");
  }
  TopicSpec spec;
  spec.name = name->get<std::string>();
  if (const std::string fault = topics::FindTopicNameFault(spec.name); !fault.empty()) {
    return BadInput(fault);
  }
  for (const auto& [member, value] : entry.items()) {
    if (member == "partitions" || member == "replicas") {
      if (value.is_null()) continue;
      const auto count = ReadTopicCount(member, value, member == "replicas" ? 1000 : 10000);
      if (!count.ok()) return count.status();
      (member == "replicas" ? spec.replicas : spec.partitions) = *count;
    } else if (member == "config") {
      if (value.is_null()) continue;
      const absl::StatusOr<TopicConfig> config = ReadTopicSettings(value);
      if (!config.ok()) return config.status();
      spec.config = *config;
    } else if (member != "name") {
      return BadInput("\"", text::Shown(member),
                      "\" is not known; a topic has name, partitions, replicas and config");
    }
  }
  return spec;
}

absl::Status CheckFixedCounts(const TopicSpec& wanted, const Topic& present) {
  if (wanted.partitions.value_or(present.partition_count()) != present.partition_count()) {
    return BadInput("it has ", present.partition_count(), " partitions and not ",
                    *wanted.partitions,
                    *wanted.partitions < present.partition_count()
                        ? ", and none can be removed"
                        : "; add them with quorumctl topic alter --partitions, or for keyed "
                          "records with quorumctl rewrite");
  }
  // A reassignment does not invalidate the file that has created the topic.
  const uint32_t configured = present.configured_replica_count() > 0
                                  ? present.configured_replica_count()
                                  : present.replica_count();
  const uint32_t replicas = wanted.replicas.value_or(configured);
  if (replicas == configured) return absl::OkStatus();
  for (const Topic::Partition& partition : present.partitions()) {
    if (static_cast<uint32_t>(partition.replicas_size()) == replicas) continue;
    return BadInput("partition ", partition.partition(), " has ", partition.replicas_size(),
                    " replicas and not ", replicas,
                    replicas < present.replica_count()
                        ? "; remove replicas with quorumctl quorum alter"
                        : "; add them with quorumctl topic alter --replicas");
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<TopicSpec>> ReadTopicsFile(text::ByteSource& source) {
  const absl::StatusOr<FileJson> file = ReadJsonFile(source, kTopicsFileBytesMax);
  if (!file.ok()) return file.status();
  const auto list = file->find("topics");
  if (list == file->end() || file->size() != 1 || !(list->is_array() || list->is_null())) {
    return BadInput("it must be an object whose only member is the list \"topics\"");
  }
  std::vector<TopicSpec> specs;
  std::set<std::string> names;
  for (const FileJson& entry : *list) {
    absl::StatusOr<TopicSpec> spec = ReadTopicEntry(entry);
    if (spec.ok() && !names.insert(spec->name).second) {
      spec = BadInput("an earlier topic has the same name");
    }
    if (!spec.ok()) {
      const auto named = entry.find("name");
      const std::string name =
          named != entry.end() && named->is_string() ? named->get<std::string>() : "";
      return BadInput("topic ", specs.size() + 1,
                      name.empty() ? "" : " (" + text::Shown(name) + ")", ": ",
                      spec.status().message());
    }
    specs.push_back(*std::move(spec));
  }
  return specs;
}

absl::StatusOr<TopicStep> PlanTopicStep(const TopicSpec& wanted,
                                        const std::optional<Topic>& present) {
  CleanupPolicy before = present.has_value() ? CleanupPolicy() : topics::NewTopicPolicy();
  if (present.has_value()) {
    if (absl::Status status = CheckFixedCounts(wanted, *present); !status.ok()) return status;
    // A newer node may name settings that this program does not know. The file cannot list those.
    // lead.grace.ms may be legal only after lead.timeout.ms, so it needs the second pass.
    for (int pass = 0; pass < 2; ++pass) {
      for (const auto& setting : TopicConfig(present->config().begin(), present->config().end())) {
        before =
            topics::ParseTopicConfig({setting}, before, /*segment_bytes_min=*/1).value_or(before);
      }
    }
  }
  const absl::StatusOr<CleanupPolicy> after = topics::AlterPolicy(wanted.config, before);
  if (!after.ok()) return after.status();
  if (*after == before) return present.has_value() ? TopicStep::kKeep : TopicStep::kCreate;
  if (present.has_value()) {
    if (absl::Status status = topics::CheckPolicyChange(before, *after); !status.ok())
      return status;
  }
  return present.has_value() ? TopicStep::kAlter : TopicStep::kCreate;
}

}  // namespace quorum::client::quorumctl
