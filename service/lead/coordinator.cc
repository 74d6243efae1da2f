#include "service/lead/coordinator.h"

#include <algorithm>
#include <numeric>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/plant.h"

namespace quorum::lead {

Coordinator::Coordinator(uint32_t partition_count, const Settings& settings, MonoTime leads_since)
    : partition_count_(partition_count),
      leads_since_(leads_since),
      topic_{settings, leads_since, ConfirmedDeadline(leads_since + settings.timeout),
             ReadIndexRounds()} {
  if (Planted(Plant::kNewCoordinatorDoesNotWait)) topic_.settling = ConfirmedDeadline(leads_since);
}

Effects Coordinator::Step(const Event& event, MonoTime now) {
  CHECK(now >= topic_.now);
  // Each wake-up time is computed for the moment of the last step.
  for (auto& [name, group] : groups_) {
    if (now >= group.wake_at()) touched_.emplace(name, &group);
  }
  topic_.now = now;
  std::visit([this](const auto& kind) { On(kind); }, event);
  for (const auto& [name, group] : std::exchange(touched_, {})) {
    group->Finish();
    // Until then the group remembers which partitions were released, and need not wait.
    if (now >= topic_.settling.at() && group->MayBeForgotten()) groups_.erase(name);
  }
  if (groups_.empty()) topic_.read_index_rounds.Cancel();
  if (const auto round = topic_.read_index_rounds.Begin(now, topic_.settings.timeout)) {
    topic_.effects.emplace_back(*round);
  }
  return std::exchange(topic_.effects, {});
}

MonoTime Coordinator::wake_at() const {
  MonoTime at = topic_.read_index_rounds.wake_at();
  for (const auto& [name, group] : groups_) at = std::min(at, group.wake_at());
  return at;
}

Owners Coordinator::Describe(const std::string& name) const {
  Owners owners;
  if (const auto found = groups_.find(name); found != groups_.end()) {
    found->second.Describe(&owners);
  } else {
    owners.unowned.resize(partition_count_);
    std::iota(owners.unowned.begin(), owners.unowned.end(), 0);
  }
  for (const auto& [other, group] : groups_) {
    if (!group.empty()) owners.groups.push_back(other);
  }
  return owners;
}

uint64_t Coordinator::VersionOf(const std::string& name) const {
  const auto found = groups_.find(name);
  return std::max(topic_.names_version, found == groups_.end() ? 0 : found->second.version());
}

GroupCounts Coordinator::Count() const {
  GroupCounts counts;
  for (const auto& [name, group] : groups_) group.AddTo(&counts);
  return counts;
}

void Coordinator::On(const Join& join) {
  if (groups_.count(join.group) == 0 && !MakeRoom()) {
    topic_.effects.emplace_back(EndStream{join.stream, EndStream::Reason::kTooManyGroups});
  } else {
    groups_.try_emplace(join.group, join.group, partition_count_, &topic_);
    Touch(join.group)->On(join);
  }
}

template <typename OfStream>
void Coordinator::On(const OfStream& event) {
  const auto found = topic_.streams.find(event.stream);
  if (found == topic_.streams.end()) return;
  const auto [group, member] = found->second;
  Touch(group->name())->On(member, event);
}

void Coordinator::On(const RoundEnded& ended) {
  if (!topic_.read_index_rounds.End(ended.round, ended.confirmed, topic_.now)) return;
  for (const auto& [name, group] : groups_) Touch(name)->OnRoundConfirmed();
}

void Coordinator::On(const BindingsReported& reported) {
  if (Group* group = Touch(reported.group)) group->On(reported);
}

void Coordinator::On(const SettingsChanged& changed) {
  const Settings before = std::exchange(topic_.settings, changed.settings);
  // The members may have learned either timeout from an earlier coordinator.
  const MonoTime longer = leads_since_ + changed.settings.timeout;
  if (topic_.now < topic_.settling.at() && topic_.settling.at() < longer) {
    topic_.settling = ConfirmedDeadline(longer);
  }
  for (const auto& [name, group] : groups_) Touch(name)->OnSettingsChanged(before);
  if (changed.partition_count <= partition_count_) return;
  partition_count_ = changed.partition_count;
  topic_.names_version = ++topic_.version;
  for (auto& [name, group] : groups_) group.Grow(partition_count_);
}

Group* Coordinator::Touch(const std::string& name) {
  const auto found = groups_.find(name);
  if (found == groups_.end()) return nullptr;
  return touched_[name] = &found->second;
}

bool Coordinator::MakeRoom() {
  if (groups_.size() < kGroupsMax) return true;
  const auto found = std::find_if(groups_.begin(), groups_.end(),
                                  [](const auto& entry) { return entry.second.MayBeForgotten(); });
  if (found == groups_.end()) return false;
  touched_.erase(found->first);
  groups_.erase(found);
  return true;
}

}  // namespace quorum::lead
