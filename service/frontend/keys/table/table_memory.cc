#include "service/frontend/keys/table/table_memory.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"

namespace quorum::frontend {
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
  if (need != TableNeed::kWarming) table.used_at = now;
  if (need == TableNeed::kRequired) table.required_at = now;
}

bool TableMemory::MayLoad(PartitionId id, TableNeed need, MonoTime now) const {
  const Table& table = tables_.at(id);
  if (table.leases_keys) return true;
  if (need == TableNeed::kWarming) return total_.current + table.known_bytes < limit_ / 2;
  const bool waits =
      IsRecent(need == TableNeed::kRequired ? table.refused_at : table.failed_at, now);
  return limit_ > 0 && (!waits || total_.current + table.known_bytes <= Capacity() ||
                        (need == TableNeed::kRequired && MayReclaim(id)));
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
  if (IsUnused(id) && grows && total_.current > limit_ / 2) {
    NoteDropped(id);
    return {id};
  }
  const bool is_required = table.leases_keys || IsRecent(table.required_at, now);
  const bool can_fit = table.leases_keys || bytes + leased_.current <= Capacity();
  std::vector<PartitionId> evicted;
  while (grows && total_.*measure > Capacity(measure) + (complete ? 0 : limit_ / 8)) {
    std::optional<PartitionId> victim = can_fit ? FindIdleVictim(id, measure, now) : std::nullopt;
    if (!victim.has_value() && can_fit && is_required) {
      victim = FindBusyVictim(id, measure);
      if (victim.has_value() && !table.leases_keys && !MayReclaim(id) &&
          tables_.at(*victim).size.settled > 0) {
        tables_.at(*victim).displaced_by = id.topic;
      }
    }
    if (!victim.has_value() && table.leases_keys) break;
    NoteDropped(evicted.emplace_back(victim.value_or(id)));
    if (victim.has_value()) continue;
    table.failed_at = now;
    if (is_required) table.refused_at = now;
    if (is_required && MayReclaim(id)) table.displaced_by.reset();
    return evicted;
  }
  if (complete) table.displaced_by.reset();
  return evicted;
}

// To a required table, one that only Gets use is idle too.
std::optional<PartitionId> TableMemory::FindIdleVictim(PartitionId growing, Measure measure,
                                                       MonoTime now) const {
  const bool is_required = IsRecent(tables_.at(growing).required_at, now);
  std::optional<PartitionId> idlest;
  MonoTime used_at = kNever;
  for (const auto& [id, table] : tables_) {
    if (id == growing || table.leases_keys || table.size.*measure == 0) continue;
    if (IsRecent(is_required ? table.required_at : table.used_at, now)) continue;
    if (table.used_at < used_at) std::tie(idlest, used_at) = std::pair(id, table.used_at);
  }
  return idlest;
}

// Topics are compared as a whole, or one with many small partitions would beat any other.
std::optional<PartitionId> TableMemory::FindBusyVictim(PartitionId growing, Measure measure) const {
  struct Rival {
    size_t bytes = 0;
    std::pair<size_t, uint32_t> largest_table;
  };
  std::map<TopicId, Rival> rivals;
  for (const auto& [id, table] : tables_) {
    if (id == growing || table.leases_keys || table.size.*measure == 0) continue;
    Rival& rival = rivals[id.topic];
    rival.bytes += table.size.*measure;
    rival.largest_table = std::max(rival.largest_table, {table.size.*measure, id.index});
  }
  const Table& own = tables_.at(growing);
  const size_t own_bytes = own.leases_keys ? 0 : KnownBytesOf(growing.topic);
  const bool reclaims = MayReclaim(growing);
  std::optional<PartitionId> victim;
  size_t most = 0;
  for (const auto& [topic, rival] : rivals) {
    const bool yields = topic == growing.topic ? rival.largest_table.first >= 2 * own.known_bytes
                                               : rival.bytes >= 2 * own_bytes ||
                                                     (reclaims && topic == own.displaced_by);
    if (!yields || rival.bytes <= most) continue;
    victim = PartitionId{topic, rival.largest_table.second};
    most = rival.bytes;
  }
  return victim;
}

bool TableMemory::MayReclaim(PartitionId id) const {
  const std::optional<TopicId>& by = tables_.at(id).displaced_by;
  return by.has_value() && 2 * KnownBytesOf(*by) > KnownBytesOf(id.topic);
}

size_t TableMemory::KnownBytesOf(TopicId topic) const {
  size_t bytes = 0;
  auto next = tables_.lower_bound({topic, 0});
  for (; next != tables_.end() && next->first.topic == topic; ++next)
    bytes += next->second.known_bytes;
  return bytes;
}

void TableMemory::NoteDropped(PartitionId id) { SetSize(id, {}); }

void TableMemory::NoteCompacted(PartitionId id) {
  // It still counts as too large, because nothing may have shrunk.
  tables_.at(id).refused_at = MonoTime::min();
}

void TableMemory::SetSize(PartitionId id, Size size) {
  Table& table = tables_.at(id);
  const size_t growth = size.current - table.size.current;
  const size_t settled_growth = size.settled - table.size.settled;
  total_.current += growth;
  total_.settled += settled_growth;
  table.size = size;
  if (!table.leases_keys) return;
  leased_.current += growth;
  leased_.settled += settled_growth;
  lease_topics_.at(id.topic) += growth;
}

size_t TableMemory::Capacity(Measure measure) const {
  return std::max(limit_, leased_.*measure + reserve());
}

KeyLimit TableMemory::NodeLeaseLimit(size_t topic_bytes) const {
  const bool below_fair_share = topic_bytes < limit_ / 2 / lease_topics_.size();
  return {KeyLimit::Kind::kNodeLeases, leased_.current,
          limit_ / 2 + (below_fair_share ? limit_ / 4 : 0), std::nullopt, below_fair_share};
}

std::optional<KeyLimit> TableMemory::CheckLeaseQuota(PartitionId id, size_t write_bytes) const {
  const KeyLimit own{KeyLimit::Kind::kPartitionLeases, BytesOf(id), lease_table_bytes_max_,
                     id.index};
  if (own.used_bytes >= own.limit_bytes) return own;
  const size_t topic_bytes = lease_topics_.at(id.topic);
  const bool is_reserved = topic_bytes + write_bytes < reserve() / lease_topics_.size();
  const KeyLimit node = NodeLeaseLimit(topic_bytes);
  if (node.used_bytes >= node.limit_bytes && !is_reserved) return node;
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
    } else if (IsUnused(id)) {
      offer(id.topic, {KeyLimit::Kind::kTableMemory, table.size.current, limit_});
    } else {
      const bool counts = table.size.current > 0 && IsRecent(table.used_at, now);
      const size_t more = IsTooLarge(id, now) ? table.known_bytes : table.size.current;
      offer(id.topic, {KeyLimit::Kind::kTableMemory, busy_bytes + (counts ? 0 : more), limit_});
    }
  }
  return nearest;
}

size_t TableMemory::RoomFor(PartitionId id, MonoTime now) const {
  size_t held = leased_.current;
  std::map<TopicId, size_t> rivals;
  size_t largest_rival = 0;
  for (const auto& [other, table] : tables_) {
    if (other == id || table.leases_keys || !IsRecent(table.required_at, now)) continue;
    held += table.size.current;
    if (other.topic != id.topic)
      largest_rival = std::max(largest_rival, rivals[other.topic] += table.size.current);
  }
  return std::max(Capacity() - std::min(Capacity(), held), largest_rival / 2);
}

bool TableMemory::IsTooLarge(PartitionId id, MonoTime now) const {
  return IsRecent(tables_.at(id).failed_at, now);
}

}  // namespace quorum::frontend
