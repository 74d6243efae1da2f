#include "tests/sim/oracles/oracle.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "storage/layout/image.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/value_codec.h"

namespace quorum::sim {
namespace {

using storage::ColumnFamily;

// `if_damaged` stands for a row that cannot be read.
LogStart ReadStart(const storage::MemoryImage& image, PartitionId partition,
                   const LogStart& if_damaged) {
  const std::string key = storage::ReplicaKeyOf(partition, storage::ReplicaField::kLogStart);
  std::string value;
  if (!image.Get(ColumnFamily::kDefault, key, &value).ok()) return LogStart();
  return storage::DecodeReplicaStart({ColumnFamily::kDefault, key}, value).value_or(if_damaged);
}

// Reads the batches of one partition from the disk, and adds them to `log`. Empty if there is a
// gap. A damaged batch had been synced and acknowledged before, so it is taken from `known`.
std::optional<ReplicaLog> ReadLog(const storage::MemoryImage& image, PartitionId partition,
                                  ReplicaLog log, const ReplicaLog& known) {
  const storage::MemoryImage::Family& family = image.family(ColumnFamily::kLog);
  const auto end = family.lower_bound(storage::PartitionEndKey(partition));
  for (auto it = family.lower_bound(storage::PartitionKey(partition)); it != end; ++it) {
    const auto batch = RecordBatch::Parse(partition, it->second);
    const RecordBatch* sound = batch.ok() ? &*batch : known.StartingAt(log.end());
    if (sound == nullptr || !log.Append(*sound)) return std::nullopt;
  }
  return log;
}

std::optional<ElectionState> ReadElection(const storage::MemoryImage& image,
                                          PartitionId partition) {
  const std::string key = storage::PartitionKey(partition);
  const storage::MemoryImage::Family& family = image.family(ColumnFamily::kQuorumState);
  const auto found = family.find(key);
  if (found == family.end()) return std::nullopt;
  const auto election = storage::DecodeElection({ColumnFamily::kQuorumState, key}, found->second);
  return election.ok() ? std::optional<ElectionState>(*election) : std::nullopt;
}

bool HasLog(const storage::MemoryImage& image, PartitionId partition, const LogStart& start,
            const ReplicaLog& committed) {
  const storage::MemoryImage::Family& family = image.family(ColumnFamily::kLog);
  return start.point().offset > committed.origin().offset ||
         family.lower_bound(storage::PartitionKey(partition)) !=
             family.lower_bound(storage::PartitionEndKey(partition));
}

}  // namespace

PartitionId PartitionOf(const storage::Write& write) {
  return std::visit(Overloaded{
                        [](const storage::PutCatalogPosition&) { return PartitionId(); },
                        [](const storage::PutFormatLevel&) { return PartitionId(); },
                        [](const storage::PutRecoveries&) { return PartitionId(); },
                        [](const auto& other) { return other.partition; },
                    },
                    write);
}

std::string ToText(PartitionId partition) {
  return absl::StrCat("[", partition.topic.value(), ":", partition.index, "]");
}

std::string ToText(const ReplicaKey& key) {
  return absl::StrCat(key.id.value(), "/", key.directory.high & 0xffff);
}

std::string ToText(const std::vector<ReplicaKey>& keys) {
  std::string text;
  for (const ReplicaKey& key : keys) absl::StrAppend(&text, text.empty() ? "" : " ", ToText(key));
  return absl::StrCat("{", text, "}");
}

std::string ToText(const VoterSet& voters) {
  return absl::StrCat(ToText(KeysOf(voters)), " of plan ", voters.plan_version().value());
}

std::vector<ReplicaKey> KeysOf(const VoterSet& voters) {
  std::vector<ReplicaKey> keys;
  for (const Voter& voter : voters) keys.push_back(voter.key);
  return keys;
}

void Oracle::OnPartition(PartitionId partition, const VoterSet& voters,
                         const OffsetAndEpoch& origin) {
  partitions_[partition].committed = ReplicaLog(origin);
  partitions_[partition].first_voters = voters;
}

void Oracle::OnFounded(const ReplicaKey& key) { partitions_[kMetadataPartition].replicas[key]; }

void Oracle::Reload(const ReplicaKey& key, const storage::MemoryImage& image) {
  for (auto& [id, view] : partitions_) {
    const auto found = view.replicas.find(key);
    if (found == view.replicas.end()) continue;
    ReplicaView& replica = found->second;
    replica.replacing = 0;
    replica.durable_election = ReadElection(image, id);
    replica.submitted_election = replica.durable_election.value_or(ElectionState());
    replica.committed = Offset(0);
    replica.exposed = Offset(0);
    const ElectionState& election = replica.submitted_election;
    if (!election.superseded) replica.superseded_end.reset();
    const LogStart start = ReadStart(image, id, replica.start_when_damaged);
    replica.left_behind = view.recovered_in > Epoch(0) &&
                          HasLog(image, id, start, view.committed) &&
                          (election.superseded || IsBeforeRecovery(id, election.epoch));
    if (replica.left_behind) {
      replica.LeaveBehind();
      continue;
    }
    replica.start = start;
    std::optional<ReplicaLog> log =
        ReadLog(image, id, view.committed.Below(replica.start.point().offset), replica.durable);
    if (!log.has_value()) {
      failure_.Report("I20", ToText(id), " ", ToText(key), " has a gap in the log on its disk");
      log = replica.durable;
    }
    for (size_t i = CountAgreed(replica.submitted, *log); i < replica.submitted.size(); ++i) {
      ForgetName(view, replica.submitted[i], true);
    }
    replica.durable = *std::move(log);
    replica.submitted = replica.durable;
    replica.agreed = replica.durable.size();
    replica.checked_end = replica.submitted.end();
    // The disk says that an earlier process led this epoch. OnStopped may have dropped that
    // leadership because its write was not synced, but the write survived in the page cache.
    if (election.leader == key) view.leaders.try_emplace(election.epoch, Leadership{key, 0, true});
  }
}

void Oracle::OnStopped(const ReplicaKey& key, const storage::MemoryImage& image) {
  for (auto& [id, view] : partitions_) {
    // A leadership that did not reach the disk counts as if it had never happened, because no
    // message can have mentioned it (I4). The only voter of a partition then leads the same epoch
    // again.
    for (auto it = view.leaders.begin(); it != view.leaders.end();) {
      if (it->second.leader == key) it->second.ended = std::min(it->second.ended, queue_.now());
      const bool lost = it->second.leader == key && !it->second.firm;
      it = lost ? view.leaders.erase(it) : std::next(it);
    }
  }
  Reload(key, image);
}

void Oracle::OnStarted(const ProcessId& process, const storage::MemoryImage& image, bool synced) {
  std::map<PartitionId, ReplicaLog> before;
  for (auto& [id, view] : partitions_) {
    const auto found = view.replicas.find(process.key);
    if (found != view.replicas.end()) before[id] = found->second.durable;
  }
  Reload(process.key, image);
  if (synced) return;
  // A killed process may leave writes in the page cache. Recovery reads them, but the next loss of
  // power may still take them. So only the records that were on the platter before count as
  // durable.
  for (auto& [id, log] : before) {
    ReplicaView& replica = partitions_[id].replicas[process.key];
    replica.durable = log;
    replica.agreed = CountAgreed(replica.submitted, replica.durable);
  }
}

void Oracle::OnWiped(const ReplicaKey& key) {
  for (auto& [id, view] : partitions_) {
    const auto found = view.replicas.find(key);
    if (found != view.replicas.end()) found->second.gone = true;
  }
}

std::vector<const VoterSet*> Oracle::SetsInUse(PartitionId partition) const {
  const PartitionView& view = partitions_.at(partition);
  std::vector<const VoterSet*> sets = {&view.CommittedVoters()};
  for (const auto& [key, replica] : view.replicas) {
    const std::vector<LoggedVoters>& logged = replica.submitted.voter_sets();
    if (logged.empty() || logged.back().offset < view.committed.end()) continue;
    sets.push_back(&logged.back().voters);
  }
  return sets;
}

void Oracle::OnDamaged(const ReplicaKey& key, PartitionId partition) {
  ReplicaView& view = partitions_[partition].replicas[key];
  if (!std::exchange(view.damaged, true) || view.start.state != nullptr) {
    view.start_when_damaged = view.start;
  }
}

void Oracle::OnSubmit(const ProcessId& process, const storage::WriteSet& set) {
  for (const storage::Write& write : set.writes) {
    touched_.insert(PartitionOf(write));
    Apply(process, write);
  }
}

void Oracle::OnSynced(const ProcessId& process, const storage::WriteSet& set) {
  for (const storage::Write& write : set.writes) ApplyDurable(process, write);
}

void Oracle::Apply(const ProcessId& process, const storage::Write& write) {
  std::visit(Overloaded{
                 [&](const storage::AppendBatch& append) {
                   SubmitBatch(process, append.partition, append.batch);
                 },
                 [&](const storage::TruncateLog& cut) {
                   SubmitTruncation(process, cut.partition, cut.end);
                 },
                 [&](const storage::PutElectionState& put) {
                   partitions_[put.partition].replicas[process.key].submitted_election =
                       put.election;
                 },
                 [&](const storage::TrimLog& trim) { SubmitTrim(process, trim); },
                 [&](const storage::ReplaceLog& replace) { SubmitReplacement(process, replace); },
                 [&](const storage::BirthReplica& birth) {
                   ReplicaView& view = partitions_[birth.partition].replicas[process.key];
                   view.submitted_election = birth.election;
                   if (view.submitted.size() > 0) {
                     failure_.Report("birth", ToText(birth.partition), " ", ToText(process.key),
                                     " is born on top of a log");
                   }
                 },
                 [&](const storage::ForgetReplica& forget) {
                   partitions_[forget.partition].replicas[process.key].forgot = true;
                 },
                 [&](const storage::BuryReplica& burial) { SubmitBurial(process, burial); },
                 [](const auto&) {},
             },
             write);
}

void Oracle::ApplyDurable(const ProcessId& process, const storage::Write& write) {
  const PartitionId partition = PartitionOf(write);
  if (partition == PartitionId()) return;
  ReplicaView& view = partitions_[partition].replicas[process.key];
  std::visit(
      Overloaded{
          [&](const storage::AppendBatch& append) {
            (void)view.durable.Append(append.batch);
            const size_t last = view.durable.size() - 1;
            if (view.agreed == last && view.submitted.size() > last &&
                IsSame(view.submitted[last], append.batch)) {
              ++view.agreed;
            }
          },
          [&](const storage::TruncateLog& cut) {
            (void)view.durable.TruncateTo(cut.end);
            view.agreed = std::min(view.agreed, view.durable.size());
          },
          [&](const storage::PutElectionState& put) {
            view.durable_election = put.election;
            auto& leaders = partitions_[partition].leaders;
            const auto led = leaders.find(put.election.epoch);
            const bool leads = put.election.leader == process.key;
            if (leads && led != leaders.end()) led->second.firm = true;
          },
          [&](const storage::BirthReplica& birth) { view.durable_election = birth.election; },
          [&](const storage::BuryReplica&) {
            view.durable = ReplicaLog();
            view.agreed = 0;
          },
          [&](const storage::ReplaceLog& replace) {
            --view.replacing;
            if (replace.start.state == nullptr) view.damaged = false;
            view.durable = Committed(partition).Below(replace.start.point().offset);
            view.agreed = CountAgreed(view.submitted, view.durable);
          },
          [](const auto&) {},
      },
      write);
}

void Oracle::SubmitBatch(const ProcessId& process, PartitionId partition,
                         const RecordBatch& batch) {
  PartitionView& view = partitions_[partition];
  ReplicaView& replica = view.replicas[process.key];
  if (!replica.submitted.Append(batch)) {
    failure_.Report("log", ToText(partition), " ", ToText(process.key), " appends at ",
                    batch.base_offset().value(), " to a log that ends at ",
                    replica.submitted.end().value());
    return;
  }
  NameBatch(partition, view, replica.submitted, batch);
}

void Oracle::SubmitTruncation(const ProcessId& process, PartitionId partition, Offset end) {
  PartitionView& view = partitions_[partition];
  ReplicaView& replica = view.replicas[process.key];
  statistics_.Add(Counter::kTruncations);
  if (end < replica.committed) {
    failure_.Report("P6", ToText(partition), " ", ToText(process.key), " truncates at ",
                    end.value(), " what it knows to be committed up to ",
                    replica.committed.value());
  }
  std::set<Epoch> epochs;
  for (size_t i = replica.submitted.CountBelow(end); i < replica.submitted.size(); ++i) {
    const RecordBatch& removed = replica.submitted[i];
    epochs.insert(removed.epoch());
    const RecordBatch* committed = view.committed.StartingAt(removed.base_offset());
    // The leader of a later epoch may have committed this record without counting this replica,
    // which has not joined that epoch yet. The replica may then still truncate its copy if the
    // leader that it follows asks for it. It gets the record again later.
    const bool counted = committed != nullptr &&
                         view.committed_in[view.committed.CountBelow(removed.base_offset())] <=
                             replica.submitted_election.epoch;
    if (counted && IsSame(*committed, removed)) {
      failure_.Report("I10", ToText(partition), " ", ToText(process.key),
                      " truncates the committed record at ", removed.base_offset().value());
    }
    ForgetName(view, removed, false);
  }
  if (epochs.size() > 1) statistics_.Add(Counter::kLongTruncations);
  const std::vector<LoggedVoters>& sets = replica.submitted.voter_sets();
  if (sets.size() > 1 && sets.back().offset >= end) statistics_.Add(Counter::kVoterSetsTruncated);
  // A replica that still lacks what it has acknowledged owes that after the truncation, too.
  const bool owes = replica.submitted.EndPoint() < replica.acknowledged;
  if (!replica.submitted.TruncateTo(end)) {
    failure_.Report("log", ToText(partition), " ", ToText(process.key), " truncates at ",
                    end.value(), ", which is no batch border");
  }
  replica.agreed = std::min(replica.agreed, replica.submitted.size());
  if (owes || replica.submitted.EndPoint() >= replica.acknowledged) return;
  replica.acknowledged = replica.submitted.EndPoint();
  ++replica.cuts;
}

void Oracle::NameBatch(PartitionId partition, PartitionView& view, const ReplicaLog& log,
                       const RecordBatch& batch) {
  const Epoch previous = log.size() < 2 ? Epoch(0) : log[log.size() - 2].epoch();
  const auto [found, added] = view.names.try_emplace(
      std::make_pair(batch.base_offset().value(), batch.epoch()), NamedBatch{batch, previous, 0});
  ++found->second.holders;
  if (added) return;
  if (!IsSame(found->second.batch, batch)) {
    failure_.Report("I5", ToText(partition), " two records are called offset ",
                    batch.base_offset().value(), " of epoch ", batch.epoch().value());
  }
  if (found->second.previous != previous) {
    failure_.Report("I5", ToText(partition), " the record at ", batch.base_offset().value(),
                    " of epoch ", batch.epoch().value(), " has two predecessors");
  }
}

void Oracle::ForgetName(PartitionView& view, const RecordBatch& batch, bool lost) {
  const auto found = view.names.find(std::make_pair(batch.base_offset().value(), batch.epoch()));
  if (found == view.names.end()) return;
  // If a crash destroys the only copy of a record, nobody has seen it, and another record may get
  // the same offset and epoch. After a truncation the name stays taken.
  if (--found->second.holders <= 0 && lost) view.names.erase(found);
}

void Oracle::AfterRound(const ProcessId& process) {
  for (const auto& [partition, epoch] : elected_) {
    if (IsBeforeRecovery(partition, epoch)) {
      statistics_.Add(Counter::kOldMajorities);
      // See Faults::WouldReviveCatalog. Replicas without a log may have made up the majority.
      if (partition == kMetadataPartition) failure_.Abandon(Counter::kOldCatalogMajorities);
      continue;
    }
    CheckCompleteness(process, partition, epoch);
    CheckElection(process, partition, epoch);
  }
  elected_.clear();
  CheckShortVotes(process);
  for (const PartitionId& partition : touched_) CheckReplica(process, partition);
  touched_.clear();
  led_commits_.clear();
}

}  // namespace quorum::sim
