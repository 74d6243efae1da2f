// `quorumctl seek`.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/kv.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/consume/group_calls.h"
#include "client/quorumctl/consume/group_lag.h"
#include "client/quorumctl/consume/group_topics.h"
#include "client/quorumctl/consume/seek_plan.h"
#include "client/quorumctl/consume/stray_members.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/records/reading.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kSeekHelp[] = R"(Move the positions of a consumer group.

Examples:
  quorumctl seek orders:0 --group=billing --skip=797 --topic-id=7
  quorumctl seek orders --group=billing --repair
  quorumctl seek orders --group=billing --keep-offsets
  quorumctl seek orders --group=billing --to=2h --dry-run

Moves:
  - --skip moves past one record, if that is the first unread one. A member's error has the command.
  - --repair moves positions that are gone to the first retained record, or to the end of the
    restored records if the group was ahead of them. It refuses if that would repeat every record,
    or if the group has read another log than the backup's.
  - On a topic of keys, the first retained record follows the snapshot, so the group skips the
    changes in the snapshot. After a restore, these are all restored records.
  - --keep-offsets gives each position the id of the restored topic. A position that was ahead of
    the backup stays gone until --repair. A topic of keys needs --repair instead.
  - These three are safe to run late or twice, and the members may keep running.
  - --to moves any position. While the group has members, it moves only positions that are gone.
  - A time and earliest only rewind, so a position that is behind that point stays, unless it is
    gone. latest, an offset, and a time with --forward can skip unread records, and say so.
  - Without a stored position, such a rewind stores the first retained record.
  - A time is an append time or an age, such as 2026-01-31T12:00Z or 2h. A number is an offset.

Writes:
  - Each partition moves by itself, and only if nobody has stored another position meanwhile.
  - Nothing moves while members have joined the group's topic under a name that is no input's.
  - The command needs the role read on the input, and read and write on the group.

Exit codes:
  - 8 if no position fits the move or --topic-id, so nothing has moved.
  - 5 if a move is refused, 8 if a position has changed meanwhile, and otherwise the code of a
    failed call. The other partitions still move, and the output lists them.)";

struct SeekStep {
  uint32_t index = 0;
  PartitionLag old = {};
  SeekPlan plan = {};
  std::optional<Error> write_error = {};

  bool moves() const { return plan.kind == SeekPlan::Kind::kMove && !write_error.has_value(); }
};

struct SeekGroup : Command {
  Target target;
  GroupTopics topics;
  SeekGoal goal;
  std::optional<int64_t> time_ms;
  std::optional<uint64_t> topic_id;
  bool dry_run = false;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target, "The input, or one of its partitions").Required();
    options.NonEmpty("--group", &topics.group_name, "The consumer group").Utf8().Required();
    options.Number("--skip", &goal.skip, 0, kOffsetMax, "Move past the record with this offset")
        .Needs("--topic-id");
    options.Flag("--repair", &goal.repairs, "Move the positions that are gone");
    options.Flag("--keep-offsets", &goal.keeps_offsets, "Carry the positions over a restore");
    Option& to =
        DeclareInstant(options, "--to", &time_ms, "Move to earliest, latest, a time or an offset");
    to.take = [this, take_time = to.take](const std::string& value) {
      if (absl::EqualsIgnoreCase(value, "earliest")) {
        goal.to = TailFromEarliest{};
      } else if (absl::EqualsIgnoreCase(value, "latest")) {
        goal.to = TailFromLatest{};
      } else if (const std::optional<uint64_t> offset = ParseNumber(value, 0, kOffsetMax)) {
        goal.to = Offset(static_cast<int64_t>(*offset));
      } else if (const std::string fault = take_time(value); !fault.empty()) {
        return fault + "; or write earliest, latest or an offset";
      }
      return std::string();
    };
    options.Flag("--forward", &goal.goes_forward, "Let the time of --to skip unread records");
    options.TopicId("--topic-id", &topic_id, "Move nothing unless the input has this topic id");
    options.Flag("--dry-run", &dry_run, "Only show the moves");
  }
  std::string Check(const Globals& globals) override {
    topics.input_name = target.topic;
    if (time_ms.has_value()) goal.to = TailFromTime{*time_ms};
    if (goal.goes_forward && !time_ms.has_value()) return "--forward needs a time in --to";
    size_t goals = 0;
    for (const char* name : {"--skip", "--repair", "--keep-offsets", "--to"}) {
      goals += globals.given.count(name);
    }
    return goals == 1 ? "" : "give one of --skip, --repair, --keep-offsets and --to";
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, topics.group_name}; }
  ExitCode Run(Session& session) override;

  std::string What(const Target& place) const {
    return absl::StrCat("seek ", place.ToString(), " in group ", topics.group_name);
  }
  std::string Look() const {
    return Suggest("lag", {target.topic}, {"--group=" + topics.group_name});
  }
  // Returns the exit code if the arguments do not fit the input.
  std::optional<ExitCode> CheckInput(const Session& session) const;
  void Take(const GroupCalls& calls, bool has_members, SeekStep* step) const;
  void Print(const Session& session, const std::vector<SeekStep>& steps) const;
  // Explains the first partition that should have moved but has not, and returns the exit code.
  ExitCode Conclude(Session& session, const std::vector<SeekStep>& steps) const;
};

std::optional<ExitCode> SeekGroup::CheckInput(const Session& session) const {
  const uint32_t count = topics.input.partition_count();
  if (topic_id.has_value() && *topic_id != topics.input.topic_id()) {
    return session.Abort(ExitCode::kConditionFailed, What(target),
                         absl::StrCat("the topic has the id ", topics.input.topic_id()),
                         "see the positions: " + Look());
  }
  if (target.partition >= count) {
    return session.Abort(ExitCode::kNotFound, What(target),
                         absl::StrCat("the last partition is ", count - 1),
                         "see the partitions: " + Look());
  }
  const bool names_offset =
      goal.skip.has_value() || (goal.to.has_value() && std::holds_alternative<Offset>(*goal.to));
  if (!names_offset || target.partition.has_value() || count == 1) return std::nullopt;
  return session.Abort(ExitCode::kUsage, What(target), "an offset belongs to one partition",
                       absl::StrCat("name it, such as ", target.topic, ":0"));
}

void SeekGroup::Take(const GroupCalls& calls, bool has_members, SeekStep* step) const {
  step->old = MeasurePartition(calls, topics.input, topics.group, step->index);
  step->plan =
      PlanSeek(calls, {topics.input, topics.group, step->index, has_members}, step->old, goal);
  if (!step->moves() || dry_run) return;
  const KV positions(calls.client(), topics.group_name, KVOptions{calls.Call(), step->index});
  const KeyCondition unchanged =
      step->old.stored.has_value() ? IfVersion(step->old.version) : IfAbsent();
  const Result<KeyEntry> written =
      positions.Put(target.topic, step->plan.position.ToJson(), {unchanged});
  if (!written.ok()) step->write_error = written.error();
}

void SeekGroup::Print(const Session& session, const std::vector<SeekStep>& steps) const {
  Table table({"PARTITION", "OLD", "NEW"});
  Json moves = Json::array();
  for (const SeekStep& step : steps) {
    if (!step.moves()) continue;
    const std::string position = step.plan.position.ToJson();
    table.AddRow({Target{target.topic, step.index}.ToString(),
                  text::Shown(step.old.stored.value_or("")), position});
    moves.push_back({{"partition", step.index}});
    if (step.old.stored.has_value()) moves.back()["old"] = text::AsUtf8(*step.old.stored);
    moves.back()["new"] = position;
  }
  if (moves.empty()) return;
  session.Show({{"topic", target.topic},
                {"group", topics.group_name},
                {"dryRun", dry_run},
                {"partitions", moves}},
               table.ToString());
  for (const SeekStep& step : steps) {
    const bool is_left_behind = goal.to.has_value() && step.plan.kind == SeekPlan::Kind::kStay;
    if (!(step.moves() || is_left_behind) || step.plan.text.empty()) continue;
    session.Warn(absl::StrCat(target.topic, ":", step.index, ": ", step.plan.text));
  }
  if (dry_run) session.Note("quorumctl: this is a dry run, so nothing has moved");
}

ExitCode SeekGroup::Conclude(Session& session, const std::vector<SeekStep>& steps) const {
  std::vector<const SeekStep*> failed;
  bool has_moved = false;
  for (const SeekStep& step : steps) {
    has_moved = has_moved || step.moves();
    if (!step.moves() && step.plan.kind != SeekPlan::Kind::kStay) failed.push_back(&step);
  }
  if (failed.empty()) {
    if (has_moved) return ExitCode::kDone;
    return session.Abort(ExitCode::kConditionFailed, What(target), steps[0].plan.text,
                         "see the positions: " + Look());
  }
  if (failed.size() > 1) {
    session.Warn(absl::StrCat(failed.size(), " partitions have failed, and the first one follows"));
  }
  const SeekStep& step = *failed[0];
  const std::string what = What({target.topic, step.index});
  if (step.write_error.has_value()) {
    session.need = {v1::ACCESS_ROLE_WRITE, topics.group_name};
    return session.Report(what, *step.write_error, ExitCodeOfWrite(*step.write_error), Look());
  }
  if (step.plan.error.has_value())
    return session.Fail(CallKind::kRead, what, *step.plan.error, Look());
  return session.Abort(ExitCode::kRefused, what, step.plan.text, step.plan.advice);
}

ExitCode SeekGroup::Run(Session& session) {
  if (const auto failed = topics.Describe(session, /*creates=*/false)) return *failed;
  if (const auto failed = CheckInput(session)) return *failed;
  const Result<v1::Owners> owners =
      session.admin.DescribeOwners(topics.group_name, target.topic, session.Call());
  if (!owners.ok()) return session.Fail(CallKind::kRead, What(target), owners.error(), Look());
  const bool has_members = !owners.value().members().empty();
  GroupCalls calls(session.client, session.timeout);
  const auto strays = FindStrayNames(calls, topics.group, target.topic, owners.value());
  if (!strays.ok()) return session.Fail(CallKind::kRead, What(target), strays.error(), Look());
  if (!strays.value().empty()) {
    const StrayText text = DescribeStrays(strays.value().front(), topics.group, target.topic);
    return session.Abort(ExitCode::kRefused, What(target), text.why, text.advice);
  }
  std::vector<SeekStep> steps;
  for (uint32_t index = 0; index < topics.input.partition_count(); ++index) {
    if (target.partition.value_or(index) == index) steps.push_back({index});
  }
  calls.ForEach(steps.size(), [&](size_t at) { Take(calls, has_members, &steps[at]); });
  Print(session, steps);
  return Conclude(session, steps);
}

const Verb<SeekGroup> kSeekVerb("seek", kSeekHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
