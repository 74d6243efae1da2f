#include "client/cpp/consume/consumer_group.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <cmath>
#include <limits>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/cpp/consume/group_advice.h"
#include "client/partitioner.h"

namespace quorum::client {
namespace {

using OptionalNumber = std::optional<uint64_t>;

// From here on, a JSON number may have been rounded.
constexpr double kExactNumberLimit = static_cast<double>(uint64_t{1} << 53);

// Protobuf's JSON has two names for a field, and takes an integer as a string or as a number.
Result<OptionalNumber> PositionField(const google::protobuf::Struct& object,
                                     const std::string& name, const std::string& proto_name,
                                     uint64_t max) {
  auto found = object.fields().find(name);
  if (found == object.fields().end()) found = object.fields().find(proto_name);
  if (found == object.fields().end() || found->second.has_null_value()) return OptionalNumber();
  const google::protobuf::Value& value = found->second;
  uint64_t number = 0;
  if (value.has_string_value() && absl::SimpleAtoi(value.string_value(), &number) &&
      number <= max) {
    return OptionalNumber(number);
  }
  const double real = value.number_value();
  if (value.has_number_value() && real >= 0 && real < kExactNumberLimit &&
      real == std::floor(real)) {
    return OptionalNumber(static_cast<uint64_t>(real));
  }
  return ClientError(google::rpc::FAILED_PRECONDITION,
                     absl::StrCat(name, " is not a string with a whole number in [0, ", max, "]"));
}

Error PositionReplacedError(uint64_t topic_id) {
  Error error = ClientError(
      google::rpc::FAILED_PRECONDITION,
      absl::StrCat("the topic was restored or created again, and now has the id ", topic_id));
  error.origin = Error::Origin::kServer;
  error.reason = v1::ERROR_REASON_TOPIC_REPLACED;
  error.reason_name = "TOPIC_REPLACED";
  return error;
}

}  // namespace

std::string GroupPosition::ToJson() const {
  std::string json = "{";
  if (topic_id.has_value()) absl::StrAppend(&json, "\"topicId\":\"", *topic_id, "\",");
  absl::StrAppend(&json, "\"offset\":\"", offset.value(), "\"");
  if (last_epoch > Epoch(0)) absl::StrAppend(&json, ",\"lastEpoch\":\"", last_epoch->value(), "\"");
  return json + "}";
}

Result<GroupPosition> GroupPosition::Parse(const std::string& value) {
  google::protobuf::Struct object;
  if (!google::protobuf::util::JsonStringToMessage(value, &object).ok()) {
    return ClientError(google::rpc::FAILED_PRECONDITION, "it is not a JSON object");
  }
  const auto id =
      PositionField(object, "topicId", "topic_id", std::numeric_limits<uint64_t>::max());
  const auto next =
      PositionField(object, "offset", "offset", static_cast<uint64_t>(kOffsetLimit.value() - 1));
  const auto epoch = PositionField(object, "lastEpoch", "last_epoch",
                                   static_cast<uint64_t>(kEpochLimit.value() - 1));
  for (const auto* field : {&id, &next, &epoch}) {
    if (!field->ok()) return field->error();
  }
  if (!next.value().has_value()) {
    return ClientError(google::rpc::FAILED_PRECONDITION, "it has no offset");
  }
  GroupPosition position{id.value(), Offset(static_cast<int64_t>(*next.value())), std::nullopt};
  if (epoch.value() > 0u) position.last_epoch = Epoch(static_cast<int64_t>(*epoch.value()));
  return position;
}

TopicConfig GroupConfig() { return {{"cleanup.policy", "compact"}, {"segment.bytes", "1048576"}}; }

std::string SettingOf(const Topic& topic, const std::string& name) {
  const auto found = topic.config().find(name);
  return found == topic.config().end() ? "" : found->second;
}

bool IsCompacted(const Topic& topic) { return SettingOf(topic, "cleanup.policy") == "compact"; }

std::optional<GroupFault> FindInputFault(const Topic& input, const std::string& group) {
  if (input.name() == group) {
    return GroupFault{"the group is the input itself", "name another topic as the group"};
  }
  if (SettingOf(input, "cleanup.policy") == "snapshot") {
    return GroupFault{
        input.name() +
            " has cleanup.policy=snapshot, and the snapshot that replaces its records "
            "is no sequence of events",
        "follow it with quorumctl tail, or use a compacted topic and watch"};
  }
  int64_t history_ms = 0;
  const bool has_history =
      absl::SimpleAtoi(SettingOf(input, "history.ms"), &history_ms) && history_ms > 0;
  if (!IsCompacted(input) || has_history) return std::nullopt;
  return GroupFault{
      input.name() +
          " has cleanup.policy=compact and no history.ms, so a compaction may remove "
          "a change before the group has read it",
      "set history.ms with quorumctl topic alter, or follow its keys with quorumctl watch"};
}

std::optional<GroupFault> FindGroupFault(const Topic& group) {
  const std::string advice =
      "name a topic with cleanup.policy=compact and without key.partitioner as the group";
  if (!IsCompacted(group)) {
    return GroupFault{absl::StrCat("the group ", group.name(), " is not compacted"), advice};
  }
  if (PartitionerOf(group) == KeyPartitioner::kNone) return std::nullopt;
  return GroupFault{absl::StrCat("the group ", group.name(),
                                 " has key.partitioner, so only one partition takes a position"),
                    advice};
}

std::optional<GroupFault> FindCoverageFault(const Topic& input, const Topic& group) {
  if (group.partition_count() >= input.partition_count()) return std::nullopt;
  return GroupFault{
      absl::StrCat(input.name(), " has ", input.partition_count(), " partitions, but the group ",
                   group.name(), " has only ", group.partition_count()),
      AdviceToGrow(group.name(), input.partition_count())};
}

std::optional<std::string> WhyGone(const Error& error) {
  const bool gone = error.code == google::rpc::OUT_OF_RANGE ||
                    error.reason == v1::ERROR_REASON_OFFSET_OUT_OF_RANGE ||
                    error.reason == v1::ERROR_REASON_RECORDS_LOST ||
                    error.reason == v1::ERROR_REASON_TOPIC_REPLACED;
  if (!gone) return std::nullopt;
  return error.reason_name.empty() ? error.message : error.ToString();
}

Error PositionRemovedError(Offset log_start, v1::SnapshotKind kind) {
  return ClientError(
      google::rpc::OUT_OF_RANGE,
      kind == v1::SNAPSHOT_KIND_RESTORED
          ? "the topic was restored, and the position lacks its topic id or lies below its first "
            "record"
          : absl::StrCat("the records below offset ", log_start.value(), " were removed"));
}

Error PositionAheadError(Offset high_watermark) {
  return ClientError(google::rpc::OUT_OF_RANGE,
                     absl::StrCat("the log ends at offset ", high_watermark.value()));
}

std::optional<Error> JudgePosition(const GroupPosition& position, uint64_t topic_id,
                                   const PartitionOffsets& offsets) {
  if (position.topic_id.value_or(topic_id) != topic_id) return PositionReplacedError(topic_id);
  const Offset end(offsets.latest_offset());
  if (position.offset > end) return PositionAheadError(end);
  // A follower would wait for a later epoch permanently.
  const Epoch epoch(offsets.leader_epoch());
  if (epoch > Epoch(0) && position.last_epoch > epoch) {
    return ClientError(google::rpc::OUT_OF_RANGE,
                       absl::StrCat("the log has only reached epoch ", epoch.value()));
  }
  return std::nullopt;
}

}  // namespace quorum::client
