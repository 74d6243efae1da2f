// `quorumctl lag`.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "client/get.h"
#include "client/internal/consumer_group.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/consume/group_topics.h"
#include "client/read.h"
#include "client/tail_cursor.h"
#include "service/base/system_clock.h"
#include "service/base/text/quantities.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kLagHelp[] = R"(Show how far a consumer group is behind its input.

Examples:
  quorumctl lag orders --group=billing
  quorumctl lag orders --group=billing --max-age=5m
  quorumctl lag orders --group=billing -o json | jq -r '.partitions[].ageMs'

The state of a partition is one of these:
  current    no record follows the position
  behind     records wait; without a position, all of them do
  gone       the position is unreadable, or its records were removed, lost or replaced
  uncovered  the group lacks the partition

BEHIND counts the offsets from the first unread record to the end, so it is an upper bound of the
records. AGE is the time since that record was appended, by this machine's clock.

The exit code is 10 if a partition is gone or uncovered, or if its age is above --max-age.)";

struct PartitionLag {
  std::optional<GroupPosition> position;
  // Why the position is gone; empty if it is not.
  std::string gone;
  bool is_covered = true;
  int64_t behind = 0;
  int64_t age_ms = 0;

  const char* state() const {
    if (!is_covered) return "uncovered";
    if (!gone.empty()) return "gone";
    return behind > 0 ? "behind" : "current";
  }
};

// Finds the first unread record. The read is linearizable and follows that of the position, so a
// valid position never lies above its high watermark.
std::optional<Error> MeasureLag(const Topic& input, uint32_t index, const Session& session,
                                PartitionLag* lag) {
  ReadSpec spec{{input.name(), index}};
  spec.max_records = 1;
  spec.linearizable = true;
  if (lag->position.has_value()) {
    spec.start = lag->position->offset;
    spec.topic_id = lag->position->topic_id;
    spec.last_epoch = lag->position->last_epoch;
    spec.restored_offsets = spec.topic_id.has_value();
  }
  const bool is_restored = static_cast<int>(index) < input.origins_size();
  const Offset restored_end(is_restored ? input.origins(static_cast<int>(index)).offset() : 0);
  for (;;) {
    Result<v1::ReadResponse> result = ReadLog(session.client, spec, session.Call());
    if (!result.ok()) return result.error();
    v1::ReadResponse& page = result.value();
    const Offset end(page.high_watermark());
    if (lag->position.has_value() && page.has_snapshot_begin()) {
      const v1::TailResponse::Reset& reset = page.snapshot_begin();
      return PositionRemovedError(Offset(reset.snapshot().end_offset()), reset.kind());
    }
    if (spec.start > end) return PositionAheadError(end);
    for (v1::RecordBatch& batch : *page.mutable_batches()) {
      const std::vector<TailRecord> records = TakeRecords(&batch);
      if (records.empty()) continue;
      const Epoch epoch = records[0].leader_epoch;
      if (epoch > Epoch(0) && lag->position.has_value() && lag->position->last_epoch > epoch) {
        return PositionOfLaterEpochError(epoch);
      }
      // Restored records have only the timestamps of their producers.
      const int64_t time_ms =
          records[0].offset < restored_end ? records[0].timestamp_ms : batch.base_timestamp_ms();
      const int64_t now_ms = SystemClock().WallTimeMs();
      lag->behind = end - records[0].offset;
      lag->age_ms = now_ms - std::clamp<int64_t>(time_ms, 0, now_ms);
      return std::nullopt;
    }
    if (!ContinueAfter(page, &spec)) return std::nullopt;
  }
}

Result<PartitionLag> LagOf(const GroupTopics& topics, uint32_t index, const Session& session) {
  PartitionLag lag;
  lag.is_covered = index < topics.group.partition_count();
  if (lag.is_covered) {
    const Result<KeyState> stored =
        GetKey(session.client, {topics.group_name, topics.input_name, index}, session.Call());
    if (!stored.ok()) return stored.error();
    if (const std::optional<std::string>& value = stored.value().value) {
      const Result<GroupPosition> position = GroupPosition::Parse(*value);
      if (!position.ok()) {
        lag.gone = "the stored value is no position: " + position.error().message;
        return lag;
      }
      lag.position = position.value();
    }
  }
  const std::optional<Error> error = MeasureLag(topics.input, index, session, &lag);
  if (!error.has_value()) return lag;
  if (!lag.position.has_value() || !WhyGone(*error).has_value()) return *error;
  lag.gone = *WhyGone(*error);
  return lag;
}

Json JsonOfLag(uint32_t index, const PartitionLag& lag, const std::string& owner) {
  Json json = {{"partition", index}, {"state", lag.state()}};
  if (lag.position.has_value()) json["offset"] = absl::StrCat(lag.position->offset.value());
  if (lag.gone.empty()) {
    json["behind"] = absl::StrCat(lag.behind);
    json["ageMs"] = absl::StrCat(lag.age_ms);
  } else {
    json["reason"] = text::AsUtf8(lag.gone);
  }
  if (!owner.empty()) json["owner"] = owner;
  return json;
}

std::string AgeText(int64_t age_ms) {
  return absl::FormatDuration(absl::Milliseconds(age_ms < 1000 ? age_ms : age_ms / 1000 * 1000));
}

struct ShowLag : Command {
  GroupTopics topics;
  absl::Duration age_max = absl::InfiniteDuration();

  void Declare(Options& options) override {
    topics.Declare(options);
    const auto take = [this](const std::string& value) {
      const absl::StatusOr<absl::Duration> age = text::ParseDuration(value);
      if (age.ok()) age_max = *age;
      return std::string(age.status().message());
    };
    options.Add("--max-age", "Exit with 10 if an unread record is older than this", take).type =
        "DURATION";
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, topics.group_name}; }
  ExitCode Run(Session& session) override;

  // What an operator must know about the partition, or "".
  std::string ProblemOf(const PartitionLag& lag) const {
    if (!lag.is_covered) {
      return "is uncovered; " + FindCoverageFault(topics.input, topics.group)->advice;
    }
    if (!lag.gone.empty()) return "is gone: " + lag.gone;
    if (absl::Milliseconds(lag.age_ms) <= age_max) return "";
    return "has an unread record that is older than --max-age";
  }
};

ExitCode ShowLag::Run(Session& session) {
  if (const auto failed = topics.Describe(session, /*creates=*/false)) return *failed;
  const auto fail = [&](const Error& error) {
    return session.Fail(CallKind::kRead, topics.What(session), error, "quorumctl status");
  };
  const Result<v1::Owners> members =
      session.admin.DescribeOwners(topics.group_name, topics.input_name, session.Call());
  if (!members.ok()) return fail(members.error());
  std::map<uint32_t, std::string> owners;
  for (const v1::Owners::Member& member : members.value().members()) {
    for (const v1::Holding& held : member.partitions()) owners[held.partition()] = member.member();
  }
  Table table(
      {"PARTITION", "STATE", Numeric("OFFSET"), Numeric("BEHIND"), Numeric("AGE"), "OWNER"});
  Json entries = Json::array();
  std::vector<std::string> problems;
  for (uint32_t index = 0; index < topics.input.partition_count(); ++index) {
    const Result<PartitionLag> result = LagOf(topics, index, session);
    if (!result.ok()) return fail(result.error());
    const PartitionLag& lag = result.value();
    const std::string name = absl::StrCat(topics.input_name, ":", index);
    entries.push_back(JsonOfLag(index, lag, owners[index]));
    table.AddRow({name, lag.state(),
                  lag.position.has_value() ? absl::StrCat(lag.position->offset.value()) : "",
                  Cell(lag.gone.empty(), lag.behind), lag.behind > 0 ? AgeText(lag.age_ms) : "",
                  text::Escaped(owners[index])});
    if (const std::string problem = ProblemOf(lag); !problem.empty()) {
      problems.push_back(absl::StrCat(name, " ", problem));
    }
  }
  session.Show(
      {{"topic", topics.input_name}, {"group", topics.group_name}, {"partitions", entries}},
      table.ToString());
  for (const std::string& problem : problems) session.Warn(problem);
  return problems.empty() ? ExitCode::kDone : ExitCode::kUnhealthy;
}

const Verb<ShowLag> kLagVerb("lag", kLagHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
