// Control records: the records that Quorum itself writes into the log of a partition
// (docs/internals/protocol.md, "Control records"). They have the wire format of
// quorum.v1.ControlRecord. This code encodes them by hand, because the layers that need them must
// not depend on protobuf. Tests in tests/base compare the result with the generated
// classes.
//
// Thread: plain values and pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "base/cluster/voter_set.h"
#include "base/digest.h"
#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/log_point.h"

namespace quorum {

// The first record of each epoch (KIP-595). Once it is committed, everything before it is committed
// too.
struct LeaderChange {
  ReplicaKey leader;
  std::vector<ReplicaKey> voters;
  std::vector<ReplicaKey> granting_voters;

  bool operator==(const LeaderChange&) const = default;
};

// A voter set. It applies from the moment it is appended, committed or not (KIP-853).
struct VotersRecord {
  VoterSet voters;

  bool operator==(const VotersRecord&) const = default;
};

// The lowest id of a named producer. The controller gives out the ids below.
inline constexpr int64_t kNamedProducerIds = int64_t{1} << 62;

// The largest size of a producer's name in bytes. A name is never empty.
inline constexpr size_t kProducerNameMax = 255;

// Binds the name of a producer, on this partition, to an id and an epoch (InitProducer, Lead). From
// here on, appends of earlier producers with this name are refused.
struct ProducerBinding {
  std::string name;
  // kNamedProducerIds plus the offset of the record that first bound the name. So no two names of a
  // partition share an id. A grant adds a number that depends on the topic (calls/grants.cc).
  int64_t producer_id = 0;
  int32_t producer_epoch = 0;
  // Present in a grant (grant.h), which is a kind of its own in the log.
  std::optional<uint64_t> instance = std::nullopt;

  bool operator==(const ProducerBinding&) const = default;
};

// The audit record of a recovery from a lost majority. The log before its batch is the copy of one
// survivor. The time of the recovery is that of the batch.
struct RecoveryRecord {
  std::vector<ReplicaKey> old_voters;
  std::vector<ReplicaKey> lost;
  // The digest of the plan file.
  Digest plan;

  bool operator==(const RecoveryRecord&) const = default;
};

using ControlRecord =
    std::variant<LeaderChange, VotersRecord, ProducerBinding, LogPoint, RecoveryRecord>;

// Makes the draft of one control batch with `records` in their order. CHECK-fails if there are no
// records, if a voter set is empty, if a replica key is illegal, or if a binding is out of range.
BatchDraft EncodeControlBatch(const std::vector<ControlRecord>& records, int64_t timestamp_ms);

// Reads the records of a control batch; CHECK-fails on any other batch. Returns DATA_LOSS if they
// do not parse or are of an unknown kind, because a replica that cannot read them cannot know its
// voter set. The same holds for a LogPoint that is not alone, or that names an offset above its
// point.
absl::StatusOr<std::vector<ControlRecord>> DecodeControlBatch(const RecordBatch& batch);

}  // namespace quorum
