// Damage of single rows in each column family, while the node is stopped. Only a start reads most
// of these rows, so the faults test the code that rebuilds a replica from a damaged disk.
//
// A start must find the damage. It refuses the directory if the row belongs to the node, or holds a
// birth or a vote. It drops an image whose manifest is damaged. Otherwise it quarantines the
// replica, which is then refilled.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/recover.h"
#include "tests/sim/faults/faults.h"

namespace quorum::sim {
namespace {

using storage::ColumnFamily;

// The replica that a damaged row quarantines. Absent if the row makes the directory unusable.
std::optional<PartitionId> OwnerOfRow(ColumnFamily family, const std::string& key) {
  if (family == ColumnFamily::kQuorumState) return std::nullopt;
  if (family != ColumnFamily::kDefault) {
    return storage::ParsePartitionKey(key.substr(0, storage::kPartitionKeySize));
  }
  const std::optional<storage::ParsedReplicaKey> parsed = storage::ParseReplicaKey(key);
  if (!parsed.has_value() || parsed->field == storage::ReplicaField::kBirth) return std::nullopt;
  return parsed->partition;
}

storage::MemoryImage WithFlippedBit(const SimNode& node, ColumnFamily family,
                                    const std::string& key, Prng& prng) {
  storage::MemoryImage image = node.disk().SaveDatabase();
  const storage::MemoryImage::Family& rows = image.family(family);
  const auto position = static_cast<size_t>(std::distance(rows.begin(), rows.find(key)));
  CHECK(image.FlipBit(family, position, prng.Below(8 * rows.at(key).size())));
  return image;
}

// The two voters before the latest set, if that set has added a third one to this replica's pair.
std::vector<ReplicaKey> PairBeforeGrowth(const raft::Replica& replica, const ReplicaKey& self) {
  const std::optional<Offset> grown_at = replica.voters().LatestOffset();
  if (replica.quarantine().has_value() || grown_at < replica.log().start()) return {};
  const VoterSet& before = replica.voters().At(*grown_at);
  const bool has_grown = before.size() == 2 && replica.voters().Latest().size() == 3;
  return has_grown && before.Contains(self) ? KeysOf(before) : std::vector<ReplicaKey>();
}

}  // namespace

void Faults::DamageAnyRow(SimNode& node) {
  if (!node.up() || node.forgetful()) return;
  StopFor(node, Duration::zero());
  const ColumnFamily family = storage::kColumnFamilies[prng_.Below(storage::kColumnFamilyCount)];
  const storage::MemoryImage::Family& rows = node.disk().image().family(family);
  if (rows.empty()) return;
  const std::string key =
      std::next(rows.begin(), static_cast<int64_t>(prng_.Below(rows.size())))->first;
  const std::optional<PartitionId> partition = OwnerOfRow(family, key);
  if (!partition.has_value()) return DamageNodeRow(node, family, key);
  if (!DamageRow(node, *partition, family, key)) return;
  if (prng_.Chance(500'000)) DemandRefill(node, *partition, 8);
}

// The operator replaces such a disk. The old one may come back later, so it stays undamaged.
void Faults::DamageNodeRow(SimNode& node, ColumnFamily family, const std::string& key) {
  if (storage::RecoverImage(WithFlippedBit(node, family, key, prng_), {}).has_value()) {
    return world_.failure.Report("damage", ToText(node.key()), " accepts a damaged row of ",
                                 storage::NameOf(family));
  }
  world_.statistics.Add(Counter::kNodeRowsDamaged);
  Wipe(node);
}

bool Faults::DamageRow(SimNode& node, PartitionId partition, ColumnFamily family,
                       const std::string& key) {
  if (world_.catalog.partitions().count(partition) == 0 || node.disk().fenced() ||
      world_.oracle.IsLeftBehind(node.key(), partition) || !MayDamage(node, partition)) {
    return false;
  }
  node.disk().RestoreDatabase(WithFlippedBit(node, family, key, prng_));
  world_.tracer.Note(node.id(), absl::StrCat(ToText(partition), " a bit of a row of ",
                                             storage::NameOf(family), " flips"));
  world_.statistics.Add(family == ColumnFamily::kVoters ? Counter::kVoterRowsDamaged
                                                        : Counter::kReplicaRowsDamaged);
  const std::optional<storage::ParsedManifestKey> manifest =
      family == ColumnFamily::kSnapshots ? storage::ParseManifestKey(key) : std::nullopt;
  if (manifest.has_value()) {
    node.images().OnDamaged(partition, manifest->image);
    MarkDestroyed(partition, node.key());
    return false;
  }
  MarkDamaged(node, partition);
  StartAgain(node);
  const raft::Replica* replica = node.Find(partition);
  if (replica != nullptr && !replica->quarantine().has_value()) {
    world_.failure.Report("damage", ToText(partition), " ", ToText(node.key()),
                          " accepts a damaged row of ", storage::NameOf(family));
  }
  return true;
}

void Faults::HideThirdVoter() {
  if (world_.queue.now() < voters_unhidden_until_) return;
  for (const auto& node : nodes_) {
    if (node->forgetful()) continue;
    for (const PartitionId& partition : node->Partitions()) {
      const std::vector<ReplicaKey> pair = PairBeforeGrowth(*node->Find(partition), node->key());
      if (pair.empty() || world_.catalog.partitions().count(partition) == 0) continue;
      const ReplicaKey behind = pair[pair[0] == node->key() ? 1 : 0];
      SimNode* leader = LeaderOf(partition);
      if (leader == nullptr || !MayDamage(*node, partition)) continue;
      if (Has(pair, leader->key())) {
        // The third voter must lead, so that the next call finds the other two as followers.
        const std::vector<ReplicaKey> all = KeysOf(node->Find(partition)->voters().Latest());
        const auto is_third = [&pair](const ReplicaKey& key) { return !Has(pair, key); };
        const ReplicaKey third = *std::find_if(all.begin(), all.end(), is_third);
        const auto done = [](raft::RaftError, const shard::LeaderHint&) {};
        (void)leader->Post(partition, shard::ResignCall{partition, third, done});
        return;
      }
      const Duration length = 4 * world_.options.raft.election_timeout;
      voters_unhidden_until_ = world_.queue.now() + 3 * length;
      return HideThirdVoter(*node, partition, behind, CutOff(NodeOf(behind), length),
                            world_.queue.now() + length);
    }
  }
}

// The replica stores a commit soon after its acknowledgement, and then demands that much of each
// source. So the fault looks often.
void Faults::HideThirdVoter(SimNode& node, PartitionId partition, const ReplicaKey& behind,
                            const std::function<void()>& mend, WorldTime until) {
  const Duration election = world_.options.raft.election_timeout;
  const raft::Replica* replica = node.Find(partition);
  const raft::Replica* other = NodeOf(behind).Find(partition);
  const SimNode* leader = LeaderOf(partition);
  if (replica == nullptr || other == nullptr || leader == nullptr || node.forgetful() ||
      world_.queue.now() > until || PairBeforeGrowth(*replica, node.key()).empty()) {
    return mend();
  }
  const auto& views = world_.oracle.partitions().at(partition).replicas;
  if (other->log().EndPoint() >= views.at(node.key()).acknowledged) {
    return After(election / 100, [this, &node, partition, behind, mend, until] {
      HideThirdVoter(node, partition, behind, mend, until);
    });
  }
  const std::string key = storage::OffsetKey(partition, *replica->voters().LatestOffset());
  CutOff(*leader, 6 * election);
  mend();
  StopFor(node, Duration::zero());
  if (node.disk().image().family(ColumnFamily::kVoters).count(key) == 0) return;
  if (!DamageRow(node, partition, ColumnFamily::kVoters, key)) return;
  world_.statistics.Add(Counter::kThirdVotersHidden);
  DemandRefill(node, partition, 8);
}

}  // namespace quorum::sim
