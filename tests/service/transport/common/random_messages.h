// Random messages between nodes, for the tests of the codec and of the peer transport.

#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/prng.h"
#include "service/rpc/receiver.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::transport {

inline constexpr uint32_t kLaneCount = 16;

// Node 2 of the cluster "c-1".
Receiver TestReceiver();

ReplicaKey RandomKey(Prng* prng);
shard::Envelope RandomEnvelope(Prng* prng);
// Returns a request of any kind but SnapshotBatch.
shard::LaneRequest RandomRequest(Prng* prng);
shard::HeaderAnswer RandomHeaderAnswer(Prng* prng, bool vote);
shard::FetchAnswer RandomFetchAnswer(Prng* prng);
// Returns a batch of two records with values of `value_size` bytes.
RecordBatch MakeBatch(PartitionId partition, Offset offset, size_t value_size);
// Returns a batch with a correct checksum and two records that cannot be parsed.
RecordBatch MakeUnreadableBatch(PartitionId partition, Offset offset);

// Returns all fields of the message as text, so that two messages can be compared.
std::string Print(const shard::LaneRequest& request);
std::string Print(const shard::LaneResponse& response);

}  // namespace quorum::transport
