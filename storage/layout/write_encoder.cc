#include "storage/layout/write_encoder.h"

#include <string>

#include "base/check.h"
#include "base/format_level.h"
#include "base/log/snapshot_codec.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/producer_codec.h"
#include "storage/layout/recoveries_codec.h"
#include "storage/layout/starts_codec.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {
namespace {

void PutNumber(ColumnFamily family, absl::string_view key, int64_t number, OperationSink* sink) {
  sink->Put(family, key, EncodeNumber({family, key}, number));
}

void PutReplicaNumber(PartitionId partition, ReplicaField field, int64_t number,
                      OperationSink* sink) {
  PutNumber(ColumnFamily::kDefault, ReplicaKeyOf(partition, field), number, sink);
}

void PutBirth(PartitionId partition, const BirthRecord& birth, OperationSink* sink) {
  const std::string key = ReplicaKeyOf(partition, ReplicaField::kBirth);
  sink->Put(ColumnFamily::kDefault, key, EncodeBirth({ColumnFamily::kDefault, key}, birth));
}

void PutStart(PartitionId partition, const LogStart& start, OperationSink* sink) {
  const std::string key = ReplicaKeyOf(partition, ReplicaField::kLogStart);
  sink->Put(ColumnFamily::kDefault, key, EncodeReplicaStart({ColumnFamily::kDefault, key}, start));
}

void DeleteVoterRowSum(PartitionId partition, OperationSink* sink) {
  sink->Delete(ColumnFamily::kDefault, ReplicaKeyOf(partition, ReplicaField::kVoterRowSum));
}

// Deletes the log and all state that follows from it. Ranges also take damaged keys and values.
void DeleteLog(PartitionId partition, OperationSink* sink) {
  const KeyRange all = RangeOf(partition);
  for (const ColumnFamily family : {ColumnFamily::kLog, ColumnFamily::kLeaderEpochs,
                                    ColumnFamily::kVoters, ColumnFamily::kProducers}) {
    sink->DeleteRange(family, all.begin, all.end);
  }
  const KeyRange points = PointsOf(partition);
  sink->DeleteRange(ColumnFamily::kSnapshots, points.begin, points.end);
  DeleteVoterRowSum(partition, sink);
}

void Encode(const PutElectionState& write, OperationSink* sink) {
  const std::string key = PartitionKey(write.partition);
  sink->Put(ColumnFamily::kQuorumState, key,
            EncodeElection({ColumnFamily::kQuorumState, key}, write.election));
}

void Encode(const AppendBatch& write, OperationSink* sink) {
  sink->Put(ColumnFamily::kLog, OffsetKey(write.partition, write.batch.base_offset()),
            write.batch.stored_bytes());
}

void Encode(const PutLeaderEpoch& write, OperationSink* sink) {
  PutNumber(ColumnFamily::kLeaderEpochs, OffsetKey(write.partition, write.start),
            write.epoch.value(), sink);
}

void Encode(const PutVoters& write, OperationSink* sink) {
  const std::string key = OffsetKey(write.partition, write.offset);
  sink->Put(ColumnFamily::kVoters, key, EncodeVoters({ColumnFamily::kVoters, key}, write.voters));
  DeleteVoterRowSum(write.partition, sink);
}

void Encode(const PutVoterRowSum& write, OperationSink* sink) {
  PutReplicaNumber(write.partition, ReplicaField::kVoterRowSum, write.sum, sink);
}

// The end bound must become the new end. With the old, higher bound, recovery would take the
// truncated log for a damaged one.
void Encode(const TruncateLog& write, OperationSink* sink) {
  const std::string begin = OffsetKey(write.partition, write.end);
  const std::string end = PartitionEndKey(write.partition);
  sink->DeleteRange(ColumnFamily::kLog, begin, end);
  sink->DeleteRange(ColumnFamily::kLeaderEpochs, begin, end);
  sink->DeleteRange(ColumnFamily::kVoters, begin, end);
  DeleteVoterRowSum(write.partition, sink);
  PutReplicaNumber(write.partition, ReplicaField::kEndBound, write.end.value(), sink);
}

// The watermark is a bound of the end too. So the end needs its key only if it is higher, which
// saves one of three keys in each write of records. An older end stays a true bound, because all
// that shortens a log writes it again.
void Encode(const PutBounds& write, OperationSink* sink) {
  if (write.end > write.high_watermark) {
    PutReplicaNumber(write.partition, ReplicaField::kEndBound, write.end.value(), sink);
  }
  PutReplicaNumber(write.partition, ReplicaField::kHighWatermarkBound, write.high_watermark.value(),
                   sink);
}

void Encode(const PutProducers& write, OperationSink* sink) {
  constexpr ColumnFamily kFamily = ColumnFamily::kProducers;
  for (const ProducerState& producer : write.changed) {
    const std::string key = ProducerKey(write.partition, producer.id);
    sink->Put(kFamily, key, EncodeProducer({kFamily, key}, producer));
  }
  for (const int64_t id : write.removed) sink->Delete(kFamily, ProducerKey(write.partition, id));
  const std::string key = PartitionKey(write.partition);
  sink->Put(kFamily, key, EncodeProducerSummary({kFamily, key}, write.summary));
}

void Encode(const BirthReplica& write, OperationSink* sink) {
  PutBirth(write.partition, BirthRecord{false, write.initial_voters}, sink);
  PutStart(write.partition, LogStart(), sink);
  Encode(PutElectionState{write.partition, write.election}, sink);
}

void Encode(const BuryReplica& write, OperationSink* sink) {
  DeleteLog(write.partition, sink);
  for (const ReplicaField field :
       {ReplicaField::kLogStart, ReplicaField::kEndBound, ReplicaField::kHighWatermarkBound}) {
    sink->Delete(ColumnFamily::kDefault, ReplicaKeyOf(write.partition, field));
  }
  PutBirth(write.partition, BirthRecord{true, std::nullopt}, sink);
}

void Encode(const PutCatalogPosition& write, OperationSink* sink) {
  PutNumber(ColumnFamily::kDefault, kCatalogPositionKey, write.offset.value(), sink);
}

void Encode(const PutFormatLevel& write, OperationSink* sink) {
  if (write.level == 0) return;
  const ValuePlace place{ColumnFamily::kDefault, kFormattedKey};
  sink->Put(place.family, place.key, EncodeFormatLevel(place, write.level));
}

void Encode(const PutPoint& write, OperationSink* sink) {
  const std::string key = PointKey(write.partition, write.state->offset());
  const ValuePlace place{ColumnFamily::kSnapshots, key};
  sink->Put(place.family, key, SealValue(place, EncodePointState(*write.state)));
}

void Encode(const DeletePoint& write, OperationSink* sink) {
  sink->Delete(ColumnFamily::kSnapshots, PointKey(write.partition, write.offset));
}

// The start carries the epoch and the voter set that are in force there, so their rows can go.
void Encode(const TrimLog& write, OperationSink* sink) {
  PutStart(write.partition, write.start, sink);
  const Offset start = write.start.point().offset;
  if (start == write.from) return;
  DeleteVoterRowSum(write.partition, sink);
  for (const ColumnFamily family :
       {ColumnFamily::kLog, ColumnFamily::kLeaderEpochs, ColumnFamily::kVoters}) {
    sink->DeleteRange(family, PartitionKey(write.partition), OffsetKey(write.partition, start));
  }
  sink->DeleteRange(ColumnFamily::kSnapshots, PointsOf(write.partition).begin,
                    PointKey(write.partition, start + 1));
}

void Encode(const ReplaceLog& write, OperationSink* sink) {
  DeleteLog(write.partition, sink);
  PutStart(write.partition, write.start, sink);
  // The old log may have been longer. With its end bound, recovery would call the new one damaged.
  const Offset start = write.start.point().offset;
  PutReplicaNumber(write.partition, ReplicaField::kEndBound, start.value(), sink);
  PutReplicaNumber(write.partition, ReplicaField::kHighWatermarkBound, start.value(), sink);
  if (const SharedPoint& state = write.start.state; state != nullptr) {
    Encode(PutProducers{write.partition, state->summary, state->producers, {}}, sink);
  } else {
    // Recovery would put the initial voters in force again, although the log may have changed them.
    PutBirth(write.partition, BirthRecord(), sink);
  }
}

void Encode(const PutManifest& write, OperationSink* sink) {
  const std::string key = ManifestKey(write.partition, write.image);
  const ValuePlace place{ColumnFamily::kSnapshots, key};
  if (write.manifest.has_value()) {
    sink->Put(place.family, key, SealValue(place, *write.manifest));
  } else {
    sink->Delete(place.family, key);
  }
}

void Encode(const PutRecoveries& write, OperationSink* sink) {
  EncodeRecoveries(write.recoveries, sink);
}

void Encode(const ForgetReplica& write, OperationSink* sink) {
  sink->Delete(ColumnFamily::kDefault, ReplicaKeyOf(write.partition, ReplicaField::kBirth));
  sink->Delete(ColumnFamily::kQuorumState, PartitionKey(write.partition));
}

}  // namespace

void EncodeWriteSet(const WriteSet& set, OperationSink* sink) {
  for (const Write& write : set.writes) {
    std::visit([sink](const auto& kind) { Encode(kind, sink); }, write);
  }
}

void EncodeSyncedNumber(uint64_t number, OperationSink* sink) {
  PutNumber(ColumnFamily::kDefault, kSyncedNumberKey, static_cast<int64_t>(number), sink);
}

void EncodeIncarnation(Incarnation incarnation, OperationSink* sink) {
  PutNumber(ColumnFamily::kDefault, kIncarnationKey, static_cast<int64_t>(incarnation.value()),
            sink);
}

void EncodeLowestLevel(uint32_t* level, OperationSink* sink) {
  if (*level >= kFormatLevelMin) return;
  *level = kFormatLevelMin;
  Encode(PutFormatLevel{*level}, sink);
}

void EncodeNodeIdentity(const NodeIdentity& node, OperationSink* sink) {
  for (const ValuePlace place : {ValuePlace{ColumnFamily::kDefault, kIdentityKey},
                                 ValuePlace{ColumnFamily::kDefault, kFormattedKey}}) {
    sink->Put(place.family, place.key, EncodeIdentity(place, node));
  }
}

void EncodeFormat(const FormatPlan& plan, OperationSink* sink) {
  CHECK(!plan.identity.directory.IsZero());
  const ValuePlace identity{ColumnFamily::kDefault, kIdentityKey};
  sink->Put(identity.family, identity.key, EncodeIdentity(identity, plan.identity));
  EncodeIncarnation(Incarnation(0), sink);
  EncodeSyncedNumber(1, sink);
  Encode(PutCatalogPosition{Offset(0)}, sink);
  EncodeOwnStarts(OwnStarts{}, sink);
  if (plan.initial_voters.has_value()) {
    Encode(BirthReplica{kMetadataPartition, plan.initial_voters, ElectionState{}}, sink);
    if (plan.founding_level > 0) {
      PutNumber(ColumnFamily::kDefault, kFoundingLevelKey, plan.founding_level, sink);
    }
  }
  const ValuePlace marker{ColumnFamily::kDefault, kFormattedKey};
  sink->Put(marker.family, marker.key, EncodeIdentity(marker, plan.identity));
}

}  // namespace quorum::storage
