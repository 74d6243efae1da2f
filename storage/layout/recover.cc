// Recovers a store in three steps: the records of the node, the birth and the quorum state of each
// replica, then the replicas one by one (replica_recovery.cc).
//
// The second step protects the votes. A replica that has lost a part of its log can be repaired
// from its leader. But a replica that has lost its quorum state has forgotten its votes, and could
// vote a second time in the same epoch. So a missing quorum state makes the whole store unusable.
// To notice it, each replica has a second record, its birth, which stays even after the replica was
// deleted. If there is data of a replica without a birth, the birth was lost too, and the store is
// refused as well.

#include "storage/layout/recover.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/recoveries_codec.h"
#include "storage/layout/replica_recovery.h"
#include "storage/layout/starts_codec.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {
namespace {

using Births = std::map<PartitionId, ReplicaRecords>;

std::string Name(PartitionId partition) {
  return absl::StrCat(partition.topic.value(), "-", partition.index);
}

// Reads one node record. A formatted directory has all of them.
template <typename T>
FatalOr<T> ReadRecord(const Image& image, absl::string_view key,
                      absl::StatusOr<T> (*decode)(ValuePlace, absl::string_view)) {
  auto decoded = ReadValue(image, {ColumnFamily::kDefault, key}, decode);
  if (absl::IsNotFound(decoded.status())) {
    return DamageError(kCorrupt, absl::StrCat("The node record ", key.substr(1), " is missing."));
  }
  if (!decoded.ok()) return ErrorOfStatus(decoded.status());
  return *std::move(decoded);
}

// Reads one replica record. A damaged bound or log start is damage of that replica only.
std::optional<FatalError> TakeReplicaRecord(const Cursor& cursor, Births* births) {
  const std::optional<ParsedReplicaKey> key = ParseReplicaKey(cursor.key());
  if (!key.has_value()) return DamageError(kCorrupt, "A replica record has a malformed key.");
  const ValuePlace place{ColumnFamily::kDefault, cursor.key()};
  ReplicaRecords& records = (*births)[key->partition];
  if (key->field == ReplicaField::kBirth) {
    absl::StatusOr<BirthRecord> birth = DecodeBirth(place, cursor.value());
    if (!birth.ok()) return ErrorOfStatus(birth.status());
    records.birth = *std::move(birth);
    return std::nullopt;
  }
  if (key->field == ReplicaField::kLogStart) {
    absl::StatusOr<LogStart> start = DecodeReplicaStart(place, cursor.value());
    if (absl::IsUnimplemented(start.status())) return ErrorOfStatus(start.status());
    if (start.ok()) {
      records.start = *std::move(start);
    } else {
      records.damage = std::string(start.status().message());
    }
    return std::nullopt;
  }
  const absl::StatusOr<int64_t> number = DecodeNumber(place, cursor.value());
  if (absl::IsUnimplemented(number.status())) return ErrorOfStatus(number.status());
  if (!number.ok()) {
    records.damage = std::string(number.status().message());
  } else if (key->field == ReplicaField::kEndBound) {
    records.end_bound = Offset(*number);
  } else if (key->field == ReplicaField::kVoterRowSum) {
    records.voter_row_sum = *number;
  } else {
    records.high_watermark_bound = Offset(*number);
  }
  return std::nullopt;
}

FatalOr<Births> ReadReplicaRecords(const Image& image) {
  Births births;
  const std::unique_ptr<Cursor> cursor = image.NewCursor(ColumnFamily::kDefault);
  const std::string prefix(1, kReplicaPrefix);
  for (cursor->Seek(prefix); cursor->Valid() && cursor->key().front() == kReplicaPrefix;
       cursor->Next()) {
    if (auto error = TakeReplicaRecord(*cursor, &births)) return *error;
  }
  if (!cursor->status().ok()) return ErrorOfStatus(cursor->status());
  for (const auto& [partition, records] : births) {
    if (!records.birth.has_value()) {
      return DamageError(
          kCorrupt, absl::StrCat("The birth record of replica ", Name(partition), " is missing."));
    }
  }
  return births;
}

std::optional<FatalError> ReadQuorumStates(const Image& image, Births* births) {
  const std::unique_ptr<Cursor> cursor = image.NewCursor(ColumnFamily::kQuorumState);
  for (cursor->Seek(""); cursor->Valid(); cursor->Next()) {
    const std::optional<PartitionId> partition = ParsePartitionKey(cursor->key());
    if (!partition.has_value() || births->count(*partition) == 0) {
      return DamageError(kCorrupt,
                         "There is a quorum state of a replica that has no birth record.");
    }
    absl::StatusOr<ElectionState> election =
        DecodeElection({ColumnFamily::kQuorumState, cursor->key()}, cursor->value());
    if (!election.ok()) return ErrorOfStatus(election.status());
    (*births)[*partition].election = *std::move(election);
  }
  if (!cursor->status().ok()) return ErrorOfStatus(cursor->status());
  for (const auto& [partition, records] : *births) {
    if (!records.election.has_value()) {
      return DamageError(
          kQuorumStateMissing,
          absl::StrCat("Replica ", Name(partition),
                       " has no quorum state any more, so its votes may be forgotten."));
    }
  }
  return std::nullopt;
}

// If there is data of a replica that does not exist here, its birth and quorum state were lost.
// Jumps from partition to partition instead of reading every key. A damaged block ends the loop
// without an error here, because the recovery of the replica finds it.
std::optional<FatalError> CheckOwners(const Image& image, ColumnFamily family,
                                      const Births& births) {
  const std::unique_ptr<Cursor> cursor = image.NewCursor(family);
  cursor->Seek("");
  while (cursor->Valid()) {
    if (cursor->key().size() < kPartitionKeySize) {
      return DamageError(kCorrupt, absl::StrCat("A key of ", NameOf(family), " is malformed."));
    }
    const PartitionId partition = *ParsePartitionKey(cursor->key().substr(0, kPartitionKeySize));
    // A manifest may outlive its replica. The image store deletes it.
    const KeyRange manifests = ManifestsOf(partition);
    if (family == ColumnFamily::kSnapshots && cursor->key() >= manifests.begin &&
        cursor->key() < manifests.end) {
      cursor->Seek(manifests.end);
      continue;
    }
    const auto found = births.find(partition);
    if (found == births.end() || found->second.birth->tombstone) {
      return DamageError(
          kQuorumStateMissing,
          absl::StrCat("There is data of replica ", Name(partition), " in ", NameOf(family),
                       ", but no record that this replica exists here."));
    }
    cursor->Seek(PartitionEndKey(partition));
  }
  return std::nullopt;
}

// The two families with the node's records, the births and the votes must be whole.
FatalOr<std::vector<DamagedKeys>> FindDamagedKeys(const Image& image) {
  absl::StatusOr<std::vector<DamagedKeys>> found = image.FindDamage();
  if (!found.ok()) return ErrorOfStatus(found.status());
  for (const DamagedKeys& keys : *found) {
    if (keys.family == ColumnFamily::kDefault || keys.family == ColumnFamily::kQuorumState) {
      return DamageError(kCorrupt, keys.reason);
    }
  }
  return *std::move(found);
}

void MarkDamagedReplicas(const std::vector<DamagedKeys>& damage, Births* births) {
  for (const DamagedKeys& keys : damage) {
    for (auto& [partition, records] : *births) {
      if (!keys.Overlaps(RangeOf(partition))) continue;
      records.damage = keys.reason;
      if (keys.family == ColumnFamily::kVoters) records.voters_damaged = true;
    }
  }
}

}  // namespace

FatalOr<FoundStore> ReadNodeRecords(const Image& image) {
  std::string value;
  const absl::Status marker = image.Get(ColumnFamily::kDefault, kFormattedKey, &value);
  if (absl::IsNotFound(marker)) {
    return IdentityError(kHalfFormatted, "Formatting was interrupted. Format the directory again.");
  }
  FoundStore result;
  uint32_t& level = result.store.format_level;
  NodeIdentity& node = result.store.node;
  ASSIGN_OR_RETURN(level, ReadRecord(image, kFormattedKey, DecodeFormatLevel));
  ASSIGN_OR_RETURN(node, ReadRecord(image, kIdentityKey, DecodeIdentity));
  NodeIdentity formatted = node;
  if (level == 0) {
    ASSIGN_OR_RETURN(formatted, ReadRecord(image, kFormattedKey, DecodeIdentity));
  }
  if (formatted.directory != node.directory) {
    return DamageError(kCorrupt,
                       "The records `identity` and `formatted` name different directory ids.");
  }
  ASSIGN_OR_RETURN(const int64_t incarnation, ReadRecord(image, kIncarnationKey, DecodeNumber));
  ASSIGN_OR_RETURN(const int64_t synced_number, ReadRecord(image, kSyncedNumberKey, DecodeNumber));
  ASSIGN_OR_RETURN(const int64_t catalog_position,
                   ReadRecord(image, kCatalogPositionKey, DecodeNumber));
  node.incarnation = Incarnation(static_cast<uint64_t>(incarnation));
  result.synced_number = static_cast<uint64_t>(synced_number);
  result.store.catalog_position = Offset(catalog_position);
  ASSIGN_OR_RETURN(result.store.recoveries, ReadRecoveries(image));
  // Only a founder has the record, and only if its program knew format level 2.
  const auto founded = ReadValue(image, {ColumnFamily::kDefault, kFoundingLevelKey}, DecodeNumber);
  if (!founded.ok() && !absl::IsNotFound(founded.status())) return ErrorOfStatus(founded.status());
  result.store.founding_level = static_cast<uint32_t>(founded.value_or(0));
  ASSIGN_OR_RETURN(result.starts, ReadStarts(image, level, node.incarnation));
  return result;
}

std::optional<FatalError> CheckIdentity(const NodeIdentity& found,
                                        const ExpectedIdentity& expected) {
  if (found.cluster_id != expected.cluster_id) {
    return IdentityError(kClusterMismatch,
                         absl::StrCat("The directory belongs to cluster '", found.cluster_id,
                                      "', not to '", expected.cluster_id, "'."));
  }
  if (expected.node == NodeId(0)) return std::nullopt;
  if (found.node == NodeId(0)) {
    return IdentityError(
        kNodeMismatch, absl::StrCat("The directory was formatted without a node id, not for node ",
                                    expected.node.value(),
                                    ". Leave out --node-id, so that the cluster gives one."));
  }
  if (found.node != expected.node) {
    return IdentityError(kNodeMismatch,
                         absl::StrCat("The directory belongs to node ", found.node.value(),
                                      ", not to node ", expected.node.value(), "."));
  }
  return std::nullopt;
}

FatalOr<FoundStore> RecoverImage(const Image& image, const RecoveryBudget& budget) {
  ASSIGN_OR_RETURN(FoundStore result, ReadNodeRecords(image));
  ASSIGN_OR_RETURN(result.damage, FindDamagedKeys(image));
  ASSIGN_OR_RETURN(Births births, ReadReplicaRecords(image));
  if (auto error = ReadQuorumStates(image, &births)) return *error;
  for (const ColumnFamily family :
       {ColumnFamily::kLog, ColumnFamily::kLeaderEpochs, ColumnFamily::kVoters,
        ColumnFamily::kProducers, ColumnFamily::kSnapshots}) {
    if (auto error = CheckOwners(image, family, births)) return *error;
  }
  MarkDamagedReplicas(result.damage, &births);
  const size_t share = budget.total_bytes / std::max<size_t>(births.size(), 1);
  const size_t tail_bytes = std::max(share, budget.replica_bytes_min);
  for (const auto& [partition, records] : births) {
    const size_t divisor =
        records.voter_row_sum.has_value() ? budget.divisor_with_voter_row_sum : 1;
    ASSIGN_OR_RETURN(
        RecoveredReplica replica,
        RecoverReplica(image, partition, records, std::max<size_t>(tail_bytes / divisor, 1)));
    result.store.replicas.push_back(std::move(replica));
  }
  return result;
}

}  // namespace quorum::storage
