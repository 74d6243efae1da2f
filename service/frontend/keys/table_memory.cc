#include "service/frontend/keys/table_memory.h"

#include <algorithm>

#include "service/base/check.h"

namespace quorum::transport {
namespace {

bool IsRecent(MonoTime time, MonoTime now) { return now < time + TableMemory::kIdleAfter; }

}  // namespace

void TableMemory::Add(PartitionId id, bool leases_keys) {
  CHECK(tables_.emplace(id, Table{leases_keys}).second) << id;
  if (leases_keys) lease_topics_.try_emplace(id.topic, 0);
}

void TableMemory::Remove(PartitionId id) {
  NoteDropped(id);
  tables_.erase(id);
  const auto sibling = tables_.lower_bound({id.topic, 0});
  if (sibling == tables_.end() || sibling->first.topic != id.topic) lease_topics_.erase(id.topic);
}

void TableMemory::NoteUse(PartitionId id, TableNeed need, MonoTime now) {
  Table& table = tables_.at(id);
  table.used_at = now;
  if (need == TableNeed::kRequired) table.required_at = now;
}

bool TableMemory::MayLoad(PartitionId id, TableNeed need, MonoTime now) const {
  const Table& table = tables_.at(id);
  if (table.leases_keys) return true;
  const bool waits =
      IsRecent(need == TableNeed::kRequired ? table.refused_at : table.failed_at, now);
  return limit_ > 0 && (!waits || total_.current + table.known_bytes <= limit_);
}

std::vector<PartitionId> TableMemory::Resize(PartitionId id, size_t bytes, bool complete,
                                             MonoTime now) {
  Table& table = tables_.at(id);
  // A refresh that is under way elsewhere may still fail, so it does not count against a complete
  // one.
  const auto measure = complete ? &Size::settled : &Size::current;
  const bool grows = bytes > table.size.*measure;
  SetSize(id, {bytes, complete ? bytes : table.size.settled});
  table.known_bytes = complete ? bytes : std::max(table.known_bytes, bytes);
  if (complete) table.failed_at = table.refused_at = MonoTime::min();
  std::vector<PartitionId> evicted;
  while (grows && total_.*measure > limit_ + (complete ? 0 : limit_ / 8)) {
    const std::optional<PartitionId> victim = ChooseVictim(table, measure, now);
    if (!victim.has_value() && table.leases_keys) break;
    NoteDropped(evicted.emplace_back(victim.value_or(id)));
    if (victim.has_value()) continue;
    table.failed_at = now;
    if (IsRecent(table.required_at, now)) table.refused_at = now;
    break;
  }
  return evicted;
}

std::optional<PartitionId> TableMemory::ChooseVictim(const Table& growing, size_t Size::*measure,
                                                     MonoTime now) const {
  const bool is_required = growing.leases_keys || IsRecent(growing.required_at, now);
  // It would fail anyway.
  if (!growing.leases_keys && growing.size.current + leased_bytes_ > limit_) return std::nullopt;
  const std::pair<const PartitionId, Table>* idlest = nullptr;
  const std::pair<const PartitionId, Table>* largest = nullptr;
  for (const auto& entry : tables_) {
    const Table& table = entry.second;
    if (&table == &growing || table.leases_keys || table.size.*measure == 0) continue;
    const bool yields = !IsRecent(is_required ? table.required_at : table.used_at, now);
    if (yields && (idlest == nullptr || table.used_at < idlest->second.used_at)) idlest = &entry;
    if (largest == nullptr || table.size.*measure > largest->second.size.*measure) largest = &entry;
  }
  if (idlest != nullptr) return idlest->first;
  if (largest == nullptr || !is_required) return std::nullopt;
  const bool wins = growing.leases_keys || largest->second.size.*measure >= 2 * growing.known_bytes;
  return wins ? std::optional(largest->first) : std::nullopt;
}

void TableMemory::NoteDropped(PartitionId id) { SetSize(id, {}); }

void TableMemory::NoteCompacted(PartitionId id) {
  Table& table = tables_.at(id);
  table.failed_at = table.refused_at = MonoTime::min();
}

void TableMemory::SetSize(PartitionId id, Size size) {
  Table& table = tables_.at(id);
  const size_t growth = size.current - table.size.current;
  total_.current += growth;
  total_.settled += size.settled - table.size.settled;
  table.size = size;
  if (!table.leases_keys) return;
  leased_bytes_ += growth;
  lease_topics_.at(id.topic) += growth;
}

KeyLimit TableMemory::NodeLeaseLimit(size_t topic_bytes) const {
  const bool is_modest = topic_bytes < limit_ / 2 / lease_topics_.size();
  return {KeyLimit::Kind::kNodeLeases, leased_bytes_, limit_ / 2 + (is_modest ? limit_ / 4 : 0)};
}

std::optional<KeyLimit> TableMemory::FindLackOfLeaseRoom(PartitionId id) const {
  const KeyLimit own{KeyLimit::Kind::kPartitionLeases, BytesOf(id), lease_table_bytes_max_,
                     id.index};
  for (const KeyLimit& limit : {own, NodeLeaseLimit(lease_topics_.at(id.topic))}) {
    if (limit.used_bytes >= limit.limit_bytes) return limit;
  }
  return std::nullopt;
}

TopicId TableMemory::LargestLeaseTopic() const {
  CHECK(!lease_topics_.empty());
  const auto is_smaller = [](const auto& a, const auto& b) { return a.second < b.second; };
  return std::max_element(lease_topics_.begin(), lease_topics_.end(), is_smaller)->first;
}

std::map<TopicId, KeyLimit> TableMemory::NearestLimits(MonoTime now) const {
  size_t busy_bytes = 0;
  for (const auto& [id, table] : tables_) {
    if (table.leases_keys || IsRecent(table.used_at, now)) busy_bytes += table.size.current;
  }
  std::map<TopicId, KeyLimit> nearest;
  const auto offer = [&nearest](TopicId topic, const KeyLimit& limit) {
    KeyLimit& known = nearest.try_emplace(topic, limit).first->second;
    if (limit.ratio() > known.ratio()) known = limit;
  };
  for (const auto& [id, table] : tables_) {
    if (table.leases_keys) {
      offer(id.topic, {KeyLimit::Kind::kPartitionLeases, table.size.current, lease_table_bytes_max_,
                       id.index});
      // The lower limit shows before the topic has reached its share.
      offer(id.topic, NodeLeaseLimit(lease_topics_.at(id.topic) * 5 / 4));
    } else {
      const bool counts = table.size.current > 0 && IsRecent(table.used_at, now);
      const size_t more = IsTooLarge(id, now) ? table.known_bytes : table.size.current;
      offer(id.topic, {KeyLimit::Kind::kTableMemory, busy_bytes + (counts ? 0 : more), limit_});
    }
  }
  return nearest;
}

bool TableMemory::IsTooLarge(PartitionId id, MonoTime now) const {
  return IsRecent(tables_.at(id).failed_at, now);
}

}  // namespace quorum::transport
