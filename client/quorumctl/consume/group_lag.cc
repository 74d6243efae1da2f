#include "client/quorumctl/consume/group_lag.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "base/text/shown.h"
#include "client/cpp/read/tail_cursor.h"
#include "client/get.h"
#include "client/quorumctl/consume/stray_members.h"
#include "client/read.h"

namespace quorum::client::quorumctl {
namespace {

void NoteUnread(const Topic& input, uint32_t index, const v1::ReadResponse& page,
                int64_t appended_ms, const TailRecord& first, PartitionLag* lag) {
  const std::optional<v1::PartitionOrigin> origin = OriginOf(input, index);
  // Restored records have only the timestamps of their producers.
  const bool is_restored = origin.has_value() && first.offset < Offset(origin->offset());
  const int64_t time_ms = is_restored ? first.timestamp_ms : appended_ms;
  const int64_t now_ms = SystemClock().WallTimeMs();
  // Each epoch begins with a control record, so the record before has the same epoch.
  lag->unread = {page.topic_id(), first.offset, first.leader_epoch};
  lag->behind = Offset(page.high_watermark()) - first.offset;
  lag->age_ms = now_ms - std::clamp<int64_t>(time_ms, 0, now_ms);
}

// Finds the first unread record. The read is linearizable and follows that of the position, so a
// valid position never lies above its high watermark.
Result<PartitionLag> FindFirstUnread(const GroupCalls& calls, const Topic& input, uint32_t index,
                                     const std::optional<GroupPosition>& position) {
  PartitionLag lag;
  ReadSpec spec{{input.name(), index}};
  spec.max_records = 1;
  spec.linearizable = true;
  if (position.has_value()) {
    spec.start = position->offset;
    spec.topic_id = position->topic_id;
    spec.last_epoch = position->last_epoch;
    spec.restored_offsets = spec.topic_id.has_value();
  }
  // A group gets the changes of keys, and not their snapshot.
  std::optional<Offset> keys_end;
  for (;;) {
    Result<v1::ReadResponse> result = ReadLog(calls.client(), spec, calls.Call());
    if (!result.ok()) return result.error();
    v1::ReadResponse& page = result.value();
    if (page.has_snapshot_begin()) {
      const v1::TailResponse::Reset& reset = page.snapshot_begin();
      const Offset snapshot_end(reset.snapshot().end_offset());
      if (position.has_value()) return PositionRemovedError(snapshot_end, reset.kind());
      if (IsCompacted(input)) keys_end = snapshot_end;
    }
    const Offset end(page.high_watermark());
    if (spec.start > end) return PositionAheadError(end);
    for (v1::RecordBatch& batch : *page.mutable_batches()) {
      const std::vector<TailRecord> records = TakeRecords(&batch);
      if (records.empty()) continue;
      if (records[0].offset < keys_end) {
        lag.snapshot_end = keys_end;
        lag.gone = ClientError(google::rpc::OUT_OF_RANGE,
                               absl::StrCat("no position is stored, and the changes below offset ",
                                            keys_end->value(), " are compacted into a snapshot"));
      } else {
        NoteUnread(input, index, page, batch.base_timestamp_ms(), records[0], &lag);
      }
      return lag;
    }
    if (!ContinueAfter(page, &spec)) {
      lag.unread = {page.topic_id(), *spec.start, spec.last_epoch};
      return lag;
    }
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
  const auto strays = FindStrayNames(calls, lag->group, lag->input.name(), owners.value());
  if (strays.ok()) {
    lag->stray_names = strays.value();
  } else {
    lag->owners_error = strays.error();
  }
}

Json PartitionLagJson(size_t index, const PartitionLag& lag) {
  Json json = {{"partition", index}, {"state", LagStateName(lag.state())}};
  if (lag.position.has_value()) json["offset"] = absl::StrCat(lag.position->offset.value());
  if (lag.is_measured()) {
    json["behind"] = absl::StrCat(lag.behind);
    json["ageMs"] = absl::StrCat(lag.age_ms);
  } else {
    json["reason"] = text::AsUtf8(lag.Reason());
  }
  if (!lag.owner.empty()) json["owner"] = lag.owner;
  return json;
}

}  // namespace

const char* LagStateName(LagState state) {
  constexpr std::array kNames = {"current", "behind", "unknown", "uncovered", "gone", "blocked"};
  static_assert(kNames.size() == static_cast<size_t>(LagState::kBlocked) + 1);
  return kNames.at(static_cast<size_t>(state));
}

LagState PartitionLag::state() const {
  if (!blocked.empty()) return LagState::kBlocked;
  if (!is_covered) return LagState::kUncovered;
  if (gone.has_value()) return LagState::kGone;
  if (error.has_value()) return LagState::kUnknown;
  return behind > 0 ? LagState::kBehind : LagState::kCurrent;
}

std::string PartitionLag::Reason() const {
  if (gone.has_value()) return WhyGone(*gone).value();
  return error.has_value() ? error->ToString() : blocked;
}

std::optional<v1::PartitionOrigin> OriginOf(const Topic& input, uint32_t index) {
  if (static_cast<int>(index) >= input.origins_size()) return std::nullopt;
  return input.origins(static_cast<int>(index));
}

PartitionLag MeasureFrom(const GroupCalls& calls, const Topic& input, uint32_t index,
                         const std::optional<GroupPosition>& position) {
  const Result<PartitionLag> found = FindFirstUnread(calls, input, index, position);
  PartitionLag lag = found.ok() ? found.value() : PartitionLag{.error = found.error()};
  lag.position = position;
  if (!position.has_value()) return lag;
  if (!lag.error.has_value()) lag.error = JudgeAsMember(calls, input, index, *position);
  if (lag.error.has_value() && WhyGone(*lag.error).has_value()) std::swap(lag.gone, lag.error);
  return lag;
}

PartitionLag MeasurePartition(const GroupCalls& calls, const Topic& input, const Topic& group,
                              uint32_t index) {
  PartitionLag lag;
  if (const std::optional<GroupFault> fault = FindInputFault(input, group.name())) {
    lag.blocked = absl::StrCat(fault->why, "; ", fault->advice);
    return lag;
  }
  if (index >= group.partition_count()) {
    lag = MeasureFrom(calls, input, index, std::nullopt);
    lag.is_covered = false;
    return lag;
  }
  const Result<KeyState> key =
      GetKey(calls.client(), {group.name(), input.name(), index}, calls.Call());
  if (!key.ok()) {
    lag.error = key.error();
    return lag;
  }
  if (!key.value().value.has_value()) return MeasureFrom(calls, input, index, std::nullopt);
  const Result<GroupPosition> position = GroupPosition::Parse(*key.value().value);
  if (position.ok()) {
    lag = MeasureFrom(calls, input, index, position.value());
  } else {
    lag.gone = ClientError(google::rpc::OUT_OF_RANGE,
                           "the stored value is no position: " + position.error().message);
  }
  lag.stored = key.value().value;
  lag.version = key.value().version;
  lag.stored_ms = key.value().timestamp_ms;
  return lag;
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
  Json json = {{"topic", lag.input.name()}, {"group", lag.group.name()}, {"partitions", entries}};
  if (!lag.stray_names.empty()) json["strayNames"] = lag.stray_names;
  return json;
}

}  // namespace quorum::client::quorumctl
