#include "service/shard/state/agenda.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorum::shard {

void Agenda::LookAt(PartitionId partition, MonoTime at) {
  if (at == kNever) return;
  MonoTime& filed = filed_.try_emplace(partition, kNever).first->second;
  if (at < filed) deadlines_.Move(partition, &filed, at);
}

std::vector<PartitionId> Agenda::TakeDue() {
  std::vector<PartitionId> due;
  while (deadlines_.IsDue(context_.now) && due.size() < context_.config.round_timers_max) {
    due.push_back(deadlines_.first());
    deadlines_.Move(due.back(), &filed_.at(due.back()), kNever);
    filed_.erase(due.back());
  }
  return due;
}

void Agenda::SetAlarm(PartitionId partition, Alarm alarm, const std::string& text) {
  if (text.empty()) {
    const auto found = alarms_.find(partition);
    if (found == alarms_.end() || found->second.erase(alarm) == 0) return;
    if (found->second.empty()) alarms_.erase(found);
  } else if (std::exchange(alarms_[partition][alarm], text) == text) {
    return;
  }
  context_.seams.observer.OnAlarm(partition, alarm, text);
}

std::string Agenda::Alarms(PartitionId partition) const {
  std::string all;
  const auto found = alarms_.find(partition);
  if (found == alarms_.end()) return all;
  for (const auto& [alarm, text] : found->second) {
    absl::StrAppend(&all, all.empty() ? "" : " ", text);
  }
  return all;
}

void Agenda::EndAlarms(PartitionId partition) {
  while (alarms_.count(partition) > 0) {
    SetAlarm(partition, alarms_.at(partition).begin()->first, "");
  }
}

}  // namespace quorum::shard
