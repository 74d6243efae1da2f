#include "tests/sim/oracles/oracle_catalog.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "base/log/record_codec.h"
#include "base/overloaded.h"
#include "service/controller/catalog/catalog_records.h"
#include "storage/layout/key_codec.h"

namespace quorum::sim {
namespace {

using controller::Catalog;

bool SamePlan(const controller::PartitionPlan& a, const controller::PartitionPlan& b) {
  return a.id == b.id && a.assignment == b.assignment && a.life == b.life &&
         a.created_at == b.created_at && a.version == b.version && a.origin == b.origin &&
         a.leaving == b.leaving && a.reason == b.reason && a.pinned == b.pinned;
}

bool SameDrain(const controller::NodeDrain& a, const controller::NodeDrain& b) {
  return a.reduce == b.reduce;
}

bool SameDirectory(const controller::Directory& a, const controller::Directory& b) {
  return a.node == b.node && a.retired.has_value() == b.retired.has_value();
}

bool SameTopic(const controller::Topic& a, const controller::Topic& b) {
  return a.id == b.id && a.name == b.name && a.partition_count == b.partition_count &&
         a.replica_count == b.replica_count && a.policy == b.policy;
}

// Whether the maps have the same keys, and `same` is true for the values of each key.
template <typename Map, typename Same>
bool SameMaps(const Map& a, const Map& b, const Same& same) {
  return a.size() == b.size() &&
         std::equal(a.begin(), a.end(), b.begin(), [&](const auto& left, const auto& right) {
           return left.first == right.first && same(left.second, right.second);
         });
}

bool SameCatalog(const Catalog& a, const Catalog& b) {
  return a.next_topic_id() == b.next_topic_id() && a.next_producer_id() == b.next_producer_id() &&
         a.format_level() == b.format_level() && a.founding_number() == b.founding_number() &&
         a.brokers() == b.brokers() && a.names() == b.names() &&
         SameMaps(a.topics(), b.topics(), SameTopic) &&
         SameMaps(a.partitions(), b.partitions(), SamePlan) && a.moving() == b.moving() &&
         SameMaps(a.drains(), b.drains(), SameDrain) &&
         SameMaps(a.directories(), b.directories(), SameDirectory);
}

}  // namespace

bool Has(const std::vector<ReplicaKey>& keys, const ReplicaKey& key) {
  return std::find(keys.begin(), keys.end(), key) != keys.end();
}

VoterSet MakeVoterSet(const std::vector<ReplicaKey>& keys) {
  std::vector<Voter> voters;
  voters.reserve(keys.size());
  for (const ReplicaKey& key : keys) voters.push_back(Voter{key, ""});
  return VoterSet(std::move(voters));
}

bool PartitionFact::NamesNode(NodeId node) const {
  return std::any_of(voters.begin(), voters.end(),
                     [&](const ReplicaKey& key) { return key.id == node; });
}

bool PartitionFact::NamesVoter(const ReplicaKey& key) const { return Has(voters, key); }

const PartitionFact& CatalogOracle::Fact(PartitionId partition) const {
  for (const auto* facts : {&partitions_, &deleted_}) {
    const auto found = facts->find(partition);
    if (found != facts->end()) return found->second;
  }
  return forgotten_.at(partition);
}

uint32_t CatalogOracle::AllowedLevel() const {
  return std::max(highest_level_, recovered_end_ > Offset(0) ? kFormatLevelMin : 0);
}

void CatalogOracle::OnFounded(const std::vector<ReplicaKey>& voters) {
  PartitionFact fact;
  fact.voters = fact.plans[Offset(0)] = voters;
  fact.created = true;
  partitions_[kMetadataPartition] = fact;
  oracle_.OnPartition(kMetadataPartition, MakeVoterSet(voters));
  for (const ReplicaKey& key : voters) {
    born_.insert({kMetadataPartition, key});
    named_.insert(key);
    oracle_.OnFounded(key);
  }
}

void CatalogOracle::Advance() { Replay(kOffsetLimit); }

void CatalogOracle::OnRecovered(Offset from) {
  statistics_.Add(Counter::kCatalogRecoveries);
  kept_end_ = from;
  recovered_end_ = oracle_.Committed(kMetadataPartition).end();
  for (const auto& [partition, fact] : partitions_) {
    earlier_plans_[partition].insert(fact.plans.begin(), fact.plans.end());
  }
  PartitionFact metadata = partitions_.extract(kMetadataPartition).mapped();
  metadata.plans.erase(std::next(metadata.plans.begin()), metadata.plans.end());
  metadata.voters = metadata.first_voters();
  forgotten_.merge(partitions_);
  forgotten_.merge(deleted_);
  partitions_[kMetadataPartition] = std::move(metadata);
  topics_.clear();
  retired_.clear();
  compared_.clear();
  catalog_ = Catalog();
  taken_ = 0;
  // The kept records were counted and announced before.
  const Statistics counted = statistics_;
  OnPartition on_partition = std::exchange(on_partition_, nullptr);
  OnLaterRecord on_plan = std::exchange(on_plan_, nullptr);
  Replay(from);
  statistics_ = counted;
  on_partition_ = std::move(on_partition);
  on_plan_ = std::move(on_plan);
  Advance();
  // Without a record, the voters of `__metadata` are its assignment.
  if (catalog_.FindPlan(kMetadataPartition) == nullptr) {
    const VoterSet& voters = oracle_.partitions().at(kMetadataPartition).CommittedVoters();
    partitions_.at(kMetadataPartition).voters = KeysOf(voters);
  }
}

// The uncommitted records of a base may give the same id as the committed ones that are lost. No
// survivor can know that (docs/guarantees.md).
void CatalogOracle::OnIdRepeated(Offset offset, const char* kind, uint64_t id) {
  if (offset < kept_end_) return;
  if (offset < recovered_end_) return failure_.Abandon(Counter::kRepeatedIds);
  failure_.Report("catalog", kind, " id ", id, " is given a second time");
}

void CatalogOracle::Replay(Offset end) {
  const ReplicaLog& log = oracle_.Committed(kMetadataPartition);
  for (; taken_ < log.size() && log[taken_].base_offset() < end; ++taken_) {
    const auto records = DecodeRecords(log[taken_]);
    if (!records.ok()) {
      failure_.Report("catalog", "the records at ", log[taken_].base_offset().value(),
                      " cannot be read");
      return;
    }
    for (const DecodedRecord& record : *records) {
      const auto decoded = controller::DecodeCatalogRecord(record.fields);
      if (!decoded.ok()) {
        failure_.Report("catalog", "the record at ", record.offset.value(), " cannot be read");
        return;
      }
      if (decoded->has_value()) Apply(record.offset, **decoded);
    }
    catalog_.AdvanceTo(log[taken_].next_offset());
  }
}

void CatalogOracle::Apply(Offset offset, const controller::CatalogRecord& record) {
  if (!catalog_.Apply(offset, record)) {
    failure_.Report("catalog", "the committed record at ", offset.value(),
                    " contradicts what was committed before it");
  }
  std::visit(Overloaded{
                 [&](const controller::Broker& broker) { OnBroker(broker); },
                 [&](const controller::Directory& directory) { OnDirectory(offset, directory); },
                 [&](const controller::Topic& topic) { OnTopic(offset, topic); },
                 [&](const controller::PartitionPlan& plan) { OnPlan(offset, plan); },
                 [&](const controller::TopicDeletion& deletion) { OnDeletion(offset, deletion); },
                 [&](const controller::NodeRemoval&) { statistics_.Add(Counter::kNodesRemoved); },
                 [&](const controller::ClusterLevel& level) {
                   highest_level_ = std::max(highest_level_, level.level);
                   if (!topics_.empty()) statistics_.Add(Counter::kUpgrades);
                 },
                 [](const auto&) {},
             },
             record);
}

void CatalogOracle::OnTopic(Offset offset, const controller::Topic& topic) {
  if (on_policy_) on_policy_(topic.id, topic.policy);
  const auto known = topics_.find(topic.id);
  if (known != topics_.end() && known->second.name == topic.name &&
      !known->second.deleted_at.has_value()) {
    return statistics_.Add(Counter::kAlterations);
  }
  const bool found = catalog_.WasFound(topic.id);
  statistics_.Add(found ? Counter::kTopicsFound : Counter::kTopicsCreated);
  if (!topics_.emplace(topic.id, TopicFact{topic.name, offset, std::nullopt, found}).second ||
      (topic.id <= highest_topic_ && !found)) {
    OnIdRepeated(offset, "topic", topic.id.value());
  }
  highest_topic_ = std::max(highest_topic_, topic.id);
}

void CatalogOracle::OnPlan(Offset offset, const controller::PartitionPlan& plan) {
  const auto known = partitions_.find(plan.id);
  if (known != partitions_.end()) return OnLaterPlan(plan, known->second);
  PartitionFact fact;
  if (const auto forgotten = forgotten_.extract(plan.id)) {
    fact.voters = fact.plans[Offset(0)] = forgotten.mapped().first_voters();
    fact.created = plan.life == controller::PartitionLife::kCreated;
    if (!fact.created) OnIdRepeated(offset, "partition", plan.id.index);
    return OnLaterPlan(plan, partitions_[plan.id] = fact);
  }
  fact.voters = fact.plans[Offset(0)] = plan.assignment;
  partitions_[plan.id] = fact;
  oracle_.OnPartition(plan.id, MakeVoterSet(plan.assignment),
                      plan.origin.value_or(OffsetAndEpoch()));
  if (on_partition_) on_partition_(plan.id, fact);
}

void CatalogOracle::OnLaterPlan(const controller::PartitionPlan& plan, PartitionFact& fact) {
  const Offset version = fact.plans.rbegin()->first;
  if (plan.version < version || (plan.version == version && plan.assignment != fact.voters)) {
    failure_.Report("catalog", ToText(plan.id), " has a new plan without a higher version");
  }
  if (!fact.created && plan.assignment != fact.voters) {
    failure_.Report("catalog", ToText(plan.id), " is assigned to others while it is being created");
  }
  fact.voters = fact.plans[plan.version] = plan.assignment;
  if (plan.version > Offset(0) && on_plan_) on_plan_(plan);
  const bool created = plan.life == controller::PartitionLife::kCreated;
  if (!std::exchange(fact.created, created) && created && on_partition_) {
    on_partition_(plan.id, fact);
  }
}

void CatalogOracle::OnBroker(const controller::Broker& broker) {
  statistics_.Add(Counter::kRegistrations);
  if (!IsRetired(broker.key)) return;
  failure_.Report("catalog", "the retired ", ToText(broker.key), " registers again");
}

void CatalogOracle::OnDirectory(Offset offset, const controller::Directory& directory) {
  const ReplicaKey key{directory.node, directory.id};
  // An upgrade also names the voters of the catalog, which may not have registered yet.
  const bool votes = oracle_.partitions().at(kMetadataPartition).CommittedVoters().Contains(key);
  if (!directory.has_registered() && !directory.retired.has_value() && !HasNamed(key) && !votes) {
    statistics_.Add(Counter::kNodeIds);
    const auto has_id = [&](const ReplicaKey& other) { return other.id == key.id; };
    if (std::any_of(named_.begin(), named_.end(), has_id)) {
      OnIdRepeated(offset, "node", static_cast<uint64_t>(key.id.value()));
    }
  }
  named_.insert(key);
  if (!directory.retired.has_value()) {
    if (IsRetired(key)) failure_.Report("catalog", ToText(key), " is no longer retired");
  } else if (retired_.insert(key).second && directory.retired->successor.has_value()) {
    statistics_.Add(Counter::kDisksReplaced);
  }
}

void CatalogOracle::OnDeletion(Offset offset, const controller::TopicDeletion& deletion) {
  const auto topic = topics_.find(deletion.id);
  // After an upgrade, a tombstone repeats each older deletion.
  if (topic != topics_.end() && topic->second.deleted_at.has_value()) return;
  statistics_.Add(Counter::kTopicsDeleted);
  ever_deleted_.insert(deletion.id);
  if (topic != topics_.end()) topic->second.deleted_at = offset;
  for (auto* facts : {&partitions_, &forgotten_}) {
    for (auto it = facts->begin(); it != facts->end();) {
      const auto fact = it++;
      if (fact->first.topic == deletion.id) deleted_.insert(facts->extract(fact));
    }
  }
}

void CatalogOracle::CheckNode(NodeId node, const Catalog& catalog, bool caught_up) {
  if (caught_up && catalog.position() < committed_at_start_[node]) {
    failure_.Report("catalog", "node ", node.value(), " denies topics after reading up to ",
                    catalog.position().value(), "; committed at its start was ",
                    committed_at_start_[node].value());
  }
  if (catalog.position() > position()) {
    failure_.Report("catalog", "node ", node.value(), " has read up to ",
                    catalog.position().value(), "; committed is ", position().value());
  }
  // Two catalogs can be compared only if both have read equally far. Once for each offset is
  // enough.
  Offset& compared = compared_[node];
  if (catalog.position() != position() || compared == position()) return;
  compared = position();
  if (SameCatalog(catalog, catalog_)) return;
  failure_.Report("catalog", "node ", node.value(), " holds another catalog at ",
                  position().value(), " than the records there say");
}

void CatalogOracle::OnSubmit(const ProcessId& process, const storage::WriteSet& set) {
  for (const storage::Write& write : set.writes) {
    std::visit(Overloaded{
                   [&](const storage::BirthReplica& birth) { CheckBirth(process, birth); },
                   [&](const storage::BuryReplica& burial) { CheckBurial(process, burial); },
                   [&](const storage::ForgetReplica& forget) {
                     if (deleted_.count(forget.partition) > 0) return;
                     failure_.Report("I23", ToText(forget.partition), " ", ToText(process.key),
                                     " forgets its votes, and the partition is not deleted");
                   },
                   [&](const storage::PutCatalogPosition& put) {
                     if (put.offset <= catalog_.PositionOf(position())) return;
                     failure_.Report("catalog", ToText(process.key), " has acted up to ",
                                     put.offset.value(), "; committed is ", position().value());
                   },
                   [](const auto&) {},
               },
               write);
  }
}

void CatalogOracle::NoteBadBirth(const ProcessId& process, PartitionId partition,
                                 const char* what) {
  if (!bad_birth_.empty()) return;
  bad_birth_ = absl::StrCat(ToText(partition), " ", ToText(process.key), " starts from ", what);
}

void CatalogOracle::CheckBirth(const ProcessId& process, const storage::BirthReplica& birth) {
  statistics_.Add(Counter::kBirths);
  const bool held = !born_.insert({birth.partition, process.key}).second;
  const auto exists = partitions_.find(birth.partition);
  const auto gone = deleted_.find(birth.partition);
  if (exists == partitions_.end() && gone == deleted_.end()) {
    failure_.Report("birth", ToText(birth.partition), " ", ToText(process.key),
                    " is born, and no committed record has created it");
    return;
  }
  const PartitionFact& fact = exists != partitions_.end() ? exists->second : gone->second;
  const bool named = Has(fact.first_voters(), process.key);
  if (held && fact.NamesVoter(process.key)) statistics_.Add(Counter::kReturns);
  if (!birth.initial_voters.has_value()) {
    if (named && !held && birth.partition != kMetadataPartition)
      statistics_.Add(Counter::kLateBirths);
    return;
  }
  if (!named || *birth.initial_voters != MakeVoterSet(fact.first_voters())) {
    NoteBadBirth(process, birth.partition, "first voters that the catalog does not name");
  } else if (held) {
    NoteBadBirth(process, birth.partition, "the first voters a second time");
  }
}

void CatalogOracle::BeforeRecovery(PartitionId partition) {
  const std::vector<LoggedVoters>& sets = oracle_.Committed(partition).voter_sets();
  std::vector<LoggedVoters>& kept = sets_before_recoveries_[partition];
  kept.insert(kept.end(), sets.begin(), sets.end());
}

void CatalogOracle::CheckBurial(const ProcessId& process, const storage::BuryReplica& burial) {
  statistics_.Add(Counter::kBurials);
  if (forgotten_.count(burial.partition) > 0) {
    return failure_.Report("I23", ToText(burial.partition), " ", ToText(process.key),
                           " is buried, because the recovered catalog does not know it");
  }
  const auto exists = partitions_.find(burial.partition);
  if (exists == partitions_.end()) return;
  auto plans = exists->second.plans;
  plans.insert(earlier_plans_[burial.partition].begin(), earlier_plans_[burial.partition].end());
  const auto assigns = [&](const auto& plan) { return Has(plan.second, process.key); };
  const auto first = std::find_if(plans.begin(), plans.end(), assigns);
  // The simulator opens and closes observers itself, because the catalog cannot name them yet.
  if (first == plans.end()) return;
  statistics_.Add(Counter::kRemovedBurials);
  // A newer plan may assign the replica again, because its node need not have read that one.
  const auto without = std::find_if_not(first, plans.end(), assigns);
  const std::vector<LoggedVoters>& sets = oracle_.Committed(burial.partition).voter_sets();
  const auto releases = [&](const LoggedVoters& set) {
    return set.voters.plan_version() >= without->first && !set.voters.Contains(process.key);
  };
  if (burial.partition != kMetadataPartition && without != plans.end()) {
    if (std::any_of(sets.begin(), sets.end(), releases)) return;
    // The record that removed it was committed, and a recovery has given it up.
    const std::vector<LoggedVoters>& lost = sets_before_recoveries_[burial.partition];
    const bool votes = !sets.empty() && sets.back().voters.Contains(process.key);
    if (!votes && std::any_of(lost.begin(), lost.end(), releases)) return;
  }
  failure_.Report("I23", ToText(burial.partition), " ", ToText(process.key),
                  " is buried, and no committed record has deleted or removed it");
}

void CatalogOracle::OnStarted(const ReplicaKey& key, const storage::MemoryImage& image) {
  committed_at_start_[key.id] = position();
  // A replica keeps its quorum state on disk even after it was buried. So a birth without a quorum
  // state was undone by a crash.
  const auto& states = image.family(storage::ColumnFamily::kQuorumState);
  for (auto it = born_.begin(); it != born_.end();) {
    const bool lost = it->second == key && states.count(storage::PartitionKey(it->first)) == 0;
    it = lost ? born_.erase(it) : std::next(it);
  }
}

void CatalogOracle::Finish() {
  if (!bad_birth_.empty()) failure_.Report("birth", bad_birth_);
}

}  // namespace quorum::sim
