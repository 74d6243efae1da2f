#include "client/quorumctl/consume/seek_plan.h"

#include <google/protobuf/util/time_util.h>

#include <utility>
#include <variant>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/text/quantities.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kRepeatAllAdvice[] = "to repeat every record, use --to=earliest instead";

class SeekPlanner {
 public:
  SeekPlanner(const GroupCalls& calls, const SeekPlace& place, const PartitionLag& old)
      : calls_(calls), place_(place), input_(place.input), old_(old) {}

  SeekPlan Skip(Offset offset) const;
  SeekPlan Repair() const;
  SeekPlan KeepOffset() const;
  SeekPlan To(const TailStart& start, bool goes_forward) const;

  static SeekPlan Refuse(std::string why, std::string advice) {
    return {SeekPlan::Kind::kRefuse, std::move(why), std::move(advice)};
  }
  static SeekPlan Fail(const Error& error) { return {SeekPlan::Kind::kFail, "", "", {}, error}; }

 private:
  static SeekPlan Move(const GroupPosition& position, std::string note = "") {
    return {SeekPlan::Kind::kMove, std::move(note), "", position};
  }
  static SeekPlan Stay(std::string why) { return {SeekPlan::Kind::kStay, std::move(why)}; }

  SeekPlan ToStart(const TailStart& start) const;
  SeekPlan ToFirstRetained() const;
  SeekPlan ToOffset(Offset offset) const;
  SeekPlan ToTime(std::optional<int64_t> time_ms) const;
  SeekPlan RefuseRepair() const;
  bool WasAheadOfBackup() const;
  bool IsOfThisTopic() const { return old_.position->topic_id == input_.topic_id(); }
  // Only for the options that are safe to run late or twice.
  std::string CommandWith(const std::string& target, const char* option) const {
    return Suggest("seek", {target}, {"--group=" + place_.group.name(), option});
  }

  const GroupCalls& calls_;
  const SeekPlace& place_;
  const Topic& input_;
  const PartitionLag& old_;
};

SeekPlan SeekPlanner::Skip(Offset offset) const {
  if (old_.gone.has_value()) return Stay("the position is gone: " + old_.Reason());
  if (old_.behind == 0) return Stay("the group has no unread record");
  if (old_.unread.offset != offset) {
    return Stay(absl::StrCat("the first unread record has offset ", old_.unread.offset.value()));
  }
  return Move({old_.unread.topic_id, offset + 1, old_.unread.last_epoch});
}

SeekPlan SeekPlanner::Repair() const {
  if (!old_.gone.has_value()) return Stay("no position is gone");
  SeekPlan first = ToFirstRetained();
  if (first.kind != SeekPlan::Kind::kMove || !old_.stored.has_value()) return first;
  if (!old_.position.has_value()) return RefuseRepair();
  if (old_.position->topic_id.has_value() && !IsOfThisTopic()) {
    if (!IsCompacted(input_)) return RefuseRepair();
    // All that a group can read of a restored topic of keys was written after the restore.
    if (first.text.empty()) first.text = "the group skips the unread changes of the earlier topic";
    return first;
  }
  if (int64_t end = 0; absl::SimpleAtoi(old_.gone->Detail("restored_end"), &end)) {
    if (!WasAheadOfBackup()) {
      return Refuse(
          "the group has read another log than the backup's, so it may not have seen the "
          "restored records",
          absl::StrCat(kRepeatAllAdvice, ", or name an offset with --to"));
    }
    if (first.position.offset < Offset(end)) first = ToOffset(Offset(end));
    if (first.kind != SeekPlan::Kind::kMove) return first;
  } else if (old_.gone->reason == v1::ERROR_REASON_RECORDS_LOST ||
             old_.position->offset >= first.position.offset) {
    return RefuseRepair();
  }
  return Move(first.position, absl::StrCat("the group misses any unread records below offset ",
                                           first.position.offset.value()));
}

// Only then has the group seen all restored records. Epochs never fall along one log.
bool SeekPlanner::WasAheadOfBackup() const {
  const std::optional<v1::PartitionOrigin> origin = OriginOf(input_, place_.index);
  return origin.has_value() && old_.position->offset > Offset(origin->offset()) &&
         old_.position->last_epoch >= Epoch(origin->epoch());
}

SeekPlan SeekPlanner::RefuseRepair() const {
  const std::string why = old_.Reason() + "; a repair would repeat every record";
  if (!old_.position.has_value() || IsOfThisTopic() || IsCompacted(input_)) {
    return Refuse(why, kRepeatAllAdvice);
  }
  if (!OriginOf(input_, place_.index).has_value()) {
    return Refuse(why, absl::StrCat(kRepeatAllAdvice, "; --keep-offsets needs a restored topic"));
  }
  return Refuse(why, absl::StrCat(kRepeatAllAdvice, "; to carry the group over the restore, run: ",
                                  CommandWith(input_.name(), "--keep-offsets")));
}

SeekPlan SeekPlanner::KeepOffset() const {
  if (!old_.gone.has_value() || !old_.position.has_value() || IsOfThisTopic()) {
    return Stay("no position belongs to an earlier topic");
  }
  if (IsCompacted(input_)) {
    return Refuse("a group cannot read the restored records of a topic of keys",
                  "to skip them, run: " + CommandWith(input_.name(), "--repair"));
  }
  const std::optional<v1::PartitionOrigin> origin = OriginOf(input_, place_.index);
  if (!origin.has_value()) {
    return Refuse("the partition was not restored, so its offsets name other records",
                  "to read them all, use --to=earliest instead");
  }
  GroupPosition kept = *old_.position;
  kept.topic_id = input_.topic_id();
  // New records reuse the offsets above the backup. By its epoch, a node sees that they are others.
  // A lower epoch stays, because it shows that the group has read another log than the backup's.
  const Epoch highest(origin->epoch());
  const bool has_lower_epoch = kept.last_epoch > Epoch(0) && kept.last_epoch < highest;
  if (kept.offset > Offset(origin->offset()) && !has_lower_epoch) kept.last_epoch = highest;
  const PartitionLag lag = MeasureFrom(calls_, input_, place_.index, kept);
  if (lag.error.has_value()) return Fail(*lag.error);
  if (!lag.gone.has_value()) return Move(kept);
  const std::string partition = PartitionName{input_.name(), place_.index}.ToString();
  return Move(kept, absl::StrCat("the position is still gone: ", lag.Reason(),
                                 "; to go on, run: ", CommandWith(partition, "--repair")));
}

SeekPlan SeekPlanner::To(const TailStart& start, bool goes_forward) const {
  if (place_.has_members && !old_.gone.has_value()) {
    return Refuse("the group has members, which would overwrite the position",
                  "stop them first; see them with: " +
                      Suggest("owners", {place_.group.name()}, {"--name=" + input_.name()}));
  }
  SeekPlan plan = ToStart(start);
  if (plan.kind != SeekPlan::Kind::kMove) return plan;
  if (std::holds_alternative<TailFromEarliest>(start) && old_.gone.has_value()) return plan;
  const int64_t end = plan.position.offset.value();
  std::string skipped;
  if (old_.gone.has_value()) {
    skipped = absl::StrCat("the group misses any unread records below offset ", end);
  } else if (plan.position.offset <= old_.unread.offset) {
    return plan;
  } else if (goes_forward || std::holds_alternative<Offset>(start) ||
             std::holds_alternative<TailFromLatest>(start)) {
    skipped = absl::StrCat("the group skips the unread records from offset ",
                           old_.unread.offset.value(), " to ", end - 1);
  } else if (!old_.stored.has_value()) {
    // Only the members know where they would start, which may be after the time.
    return Move(old_.unread,
                "no position was stored, so the group gets all records; with a time, --forward "
                "skips those before it");
  } else {
    return Stay(
        "the position stays, because it is behind that point; with a time, --forward skips "
        "the unread records before it");
  }
  absl::StrAppend(&plan.text, plan.text.empty() ? "" : "; ", skipped);
  return plan;
}

SeekPlan SeekPlanner::ToStart(const TailStart& start) const {
  if (const auto* offset = std::get_if<Offset>(&start)) return ToOffset(*offset);
  if (const auto* time = std::get_if<TailFromTime>(&start)) return ToTime(time->timestamp_ms);
  return std::holds_alternative<TailFromLatest>(start) ? ToTime(std::nullopt) : ToFirstRetained();
}

// The log's first offset would not do, because restored records lie below it.
SeekPlan SeekPlanner::ToFirstRetained() const {
  const PartitionLag lag = MeasureFrom(calls_, input_, place_.index, std::nullopt);
  if (lag.error.has_value()) return Fail(*lag.error);
  if (!lag.snapshot_end.has_value()) return Move(lag.unread);
  return Move({input_.topic_id(), *lag.snapshot_end, std::nullopt},
              absl::StrCat("the group skips all unread changes below offset ",
                           lag.snapshot_end->value(), ", because only a snapshot of them is left"));
}

SeekPlan SeekPlanner::ToOffset(Offset offset) const {
  const PartitionLag lag = MeasureFrom(calls_, input_, place_.index,
                                       GroupPosition{input_.topic_id(), offset, std::nullopt});
  if (lag.error.has_value()) return Fail(*lag.error);
  if (!lag.gone.has_value()) return Move(lag.unread);
  return Refuse(absl::StrCat("no group can read from offset ", offset.value(), ": ", lag.Reason()),
                "name another offset, or use --to=earliest or --to=latest");
}

// Without a time, it moves to the end.
SeekPlan SeekPlanner::ToTime(std::optional<int64_t> time_ms) const {
  const Result<TopicOffsets> listed =
      Admin(calls_.client()).ListOffsetsAt(input_.name(), {place_.index}, time_ms, calls_.Call());
  if (!listed.ok()) return Fail(listed.error());
  const PartitionOffsets& offsets = listed.value().partitions(0);
  if (const std::optional<Error> error = EntryErrorOf(offsets)) return Fail(*error);
  if (!time_ms.has_value()) return ToOffset(Offset(offsets.latest_offset()));
  SeekPlan plan = offsets.timestamp_offset() == 0 ? ToFirstRetained()
                                                  : ToOffset(Offset(offsets.timestamp_offset()));
  if (plan.kind != SeekPlan::Kind::kMove || !plan.text.empty()) return plan;
  const std::optional<v1::PartitionOrigin> origin = OriginOf(input_, place_.index);
  const int64_t complete_ms =
      google::protobuf::util::TimeUtil::TimestampToMilliseconds(offsets.complete_since());
  if (origin.has_value() && plan.position.offset < Offset(origin->offset())) {
    plan.text = "restored records have no append times, so the group gets all of them";
  } else if (*time_ms < complete_ms) {
    plan.text = "the log has every record only since " + text::FormatTime(complete_ms);
  }
  return plan;
}

}  // namespace

SeekPlan PlanSeek(const GroupCalls& calls, const SeekPlace& place, const PartitionLag& old,
                  const SeekGoal& goal) {
  if (!old.is_covered) {
    const GroupFault fault = FindCoverageFault(place.input, place.group).value();
    return SeekPlanner::Refuse(fault.why, fault.advice);
  }
  if (old.error.has_value()) return SeekPlanner::Fail(*old.error);
  const SeekPlanner planner(calls, place, old);
  if (goal.skip.has_value()) return planner.Skip(*goal.skip);
  if (goal.to.has_value()) return planner.To(*goal.to, goal.goes_forward);
  return goal.repairs ? planner.Repair() : planner.KeepOffset();
}

}  // namespace quorum::client::quorumctl
