#include "client/quorumctl/consume/group_lag.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cpp/read/tail_cursor.h"
#include "client/get.h"
#include "client/read.h"
#include "service/base/system_clock.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

// Finds the first unread record. The read is linearizable and follows that of the position, so a
// valid position never lies above its high watermark.
std::optional<Error> FindFirstUnread(const GroupCalls& calls, const Topic& input, uint32_t index,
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
    Result<v1::ReadResponse> result = ReadLog(calls.client(), spec, calls.Call());
    if (!result.ok()) return result.error();
    v1::ReadResponse& page = result.value();
    const Offset end(page.high_watermark());
    if (page.has_snapshot_begin()) {
      const v1::TailResponse::Reset& reset = page.snapshot_begin();
      const Offset snapshot_end(reset.snapshot().end_offset());
      if (lag->position.has_value()) return PositionRemovedError(snapshot_end, reset.kind());
      // A group gets the changes of keys, and not their snapshot.
      if (IsCompacted(input) && spec.start < snapshot_end) {
        spec.start = snapshot_end;
        spec.last_epoch.reset();
        continue;
      }
    }
    if (spec.start > end) return PositionAheadError(end);
    for (v1::RecordBatch& batch : *page.mutable_batches()) {
      const std::vector<TailRecord> records = TakeRecords(&batch);
      if (records.empty()) continue;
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

// Returns why a member would refuse to start at the position.
std::optional<Error> JudgeAsMember(const GroupCalls& calls, const Topic& input, uint32_t index,
                                   const GroupPosition& position) {
  const Result<TopicOffsets> listed =
      Admin(calls.client()).ListOffsets(input.name(), {index}, calls.Call());
  if (!listed.ok()) return listed.error();
  const PartitionOffsets& offsets = listed.value().partitions(0);
  if (offsets.has_error()) return EntryErrorOf(offsets);
  return JudgePosition(position, listed.value().topic_id(), offsets);
}

PartitionLag MeasurePartition(const GroupCalls& calls, const Topic& input, const Topic& group,
                              uint32_t index) {
  PartitionLag lag;
  lag.is_covered = index < group.partition_count();
  if (lag.is_covered) {
    const Result<KeyState> stored =
        GetKey(calls.client(), {group.name(), input.name(), index}, calls.Call());
    if (!stored.ok()) {
      lag.error = stored.error();
      return lag;
    }
    if (const std::optional<std::string>& value = stored.value().value) {
      const Result<GroupPosition> position = GroupPosition::Parse(*value);
      if (!position.ok()) {
        lag.gone = "the stored value is no position: " + position.error().message;
        return lag;
      }
      lag.position = position.value();
    }
  }
  lag.error = FindFirstUnread(calls, input, index, &lag);
  if (!lag.position.has_value()) return lag;
  if (!lag.error.has_value()) lag.error = JudgeAsMember(calls, input, index, *lag.position);
  if (lag.error.has_value() && WhyGone(*lag.error).has_value()) {
    lag.gone = *WhyGone(*lag.error);
    lag.error.reset();
  }
  return lag;
}

void AddOwners(const GroupCalls& calls, GroupLag* lag) {
  const Result<v1::Owners> owners =
      Admin(calls.client()).DescribeOwners(lag->group.name(), lag->input.name(), calls.Call());
  if (!owners.ok()) {
    lag->owners_error = owners.error();
    return;
  }
  for (const v1::Owners::Member& member : owners.value().members()) {
    for (const v1::Holding& held : member.partitions()) {
      if (held.partition() >= lag->partitions.size()) continue;
      lag->partitions[held.partition()].owner = member.member();
    }
  }
}

Json PartitionLagJson(size_t index, const PartitionLag& lag) {
  Json json = {{"partition", index}, {"state", LagStateName(lag.state())}};
  if (lag.position.has_value()) json["offset"] = absl::StrCat(lag.position->offset.value());
  if (lag.is_measured()) {
    json["behind"] = absl::StrCat(lag.behind);
    json["ageMs"] = absl::StrCat(lag.age_ms);
  } else {
    json["reason"] = text::AsUtf8(lag.error.has_value() ? lag.error->ToString() : lag.gone);
  }
  if (!lag.owner.empty()) json["owner"] = lag.owner;
  return json;
}

}  // namespace

const char* LagStateName(LagState state) {
  constexpr std::array kNames = {"current", "behind", "unknown", "uncovered", "gone"};
  static_assert(kNames.size() == static_cast<size_t>(LagState::kGone) + 1);
  return kNames.at(static_cast<size_t>(state));
}

LagState PartitionLag::state() const {
  if (!is_covered) return LagState::kUncovered;
  if (!gone.empty()) return LagState::kGone;
  if (error.has_value()) return LagState::kUnknown;
  return behind > 0 ? LagState::kBehind : LagState::kCurrent;
}

void MeasureGroups(GroupCalls& calls, bool with_owners, std::vector<GroupLag>* groups) {
  std::vector<std::pair<GroupLag*, uint32_t>> places;
  for (GroupLag& lag : *groups) {
    lag.partitions.resize(lag.input.partition_count());
    for (uint32_t i = 0; i < lag.input.partition_count(); ++i) places.emplace_back(&lag, i);
  }
  calls.ForEach(places.size(), [&](size_t at) {
    const auto [lag, index] = places[at];
    lag->partitions[index] = MeasurePartition(calls, lag->input, lag->group, index);
  });
  if (!with_owners) return;
  calls.ForEach(groups->size(), [&](size_t at) { AddOwners(calls, &(*groups)[at]); });
}

Json GroupLagJson(const GroupLag& lag) {
  Json entries = Json::array();
  for (size_t index = 0; index < lag.partitions.size(); ++index) {
    entries.push_back(PartitionLagJson(index, lag.partitions[index]));
  }
  return {{"topic", lag.input.name()}, {"group", lag.group.name()}, {"partitions", entries}};
}

}  // namespace quorum::client::quorumctl
