// Encodes and decodes the parts that all messages between nodes have in common: the identities of
// nodes, the envelope, addresses, and the nested lists topics[] -> partitions[].
//
// Thread: any.

#pragma once

#include <google/protobuf/repeated_field.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/cluster/known_address.h"
#include "base/ids.h"
#include "quorum/v1/common.pb.h"
#include "service/rpc/receiver.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::transport {

void EncodeKey(const ReplicaKey& key, v1::ReplicaKey* message);
void EncodeIdentity(const shard::PeerIdentity& identity, v1::PeerIdentity* message);
void EncodeEnvelope(const shard::Envelope& envelope, v1::Envelope* message);

// Empty unless the node id is at least 1 and the directory id is valid.
std::optional<ReplicaKey> CheckedKey(int32_t node, const std::string& directory_bytes);
// A malformed directory id becomes zero, which the caller must refuse.
ReplicaKey UncheckedKey(const v1::ReplicaKey& message);

// Requires a node id and a directory id; the incarnation may be missing. Fails with
// INVALID_ARGUMENT otherwise, and if the message has more past starts than a node remembers.
absl::StatusOr<shard::PeerIdentity> DecodeIdentity(const v1::PeerIdentity& message);

// Fails with ABORTED if the sender's cluster was founded by other voters than the receiver's.
absl::Status CheckFounding(const v1::Envelope& message, const Receiver& receiver);
// Tells the receiver's Founding which voter a request that CheckFounding has refused was meant for.
void NoteAddressee(const v1::Envelope& message, const Receiver& receiver, bool by_leader);

// Requires a complete envelope. Fails with FAILED_PRECONDITION if the cluster id is missing or
// names another cluster, with ABORTED as CheckFounding does, and with INVALID_ARGUMENT for any
// other error.
absl::StatusOr<shard::Envelope> DecodeEnvelope(const v1::Envelope& message,
                                               const Receiver& receiver);
// The same for a request that belongs to no lane.
absl::StatusOr<shard::Envelope> DecodeLanelessEnvelope(v1::Envelope message,
                                                       const Receiver& receiver);

// Returns the address that other nodes should use: that of the listener "peer", or else the first
// one. Addresses of more than 255 bytes are ignored. The result is empty if no address is left.
std::string PeerAddressOf(const google::protobuf::RepeatedPtrField<v1::Endpoint>& endpoints);

// Decoding leaves out malformed addresses, because addresses are only hints.
void EncodeAddresses(const std::vector<KnownAddress>& addresses,
                     google::protobuf::RepeatedPtrField<v1::NodeEndpoints>* message);
std::vector<KnownAddress> DecodeAddresses(
    const google::protobuf::RepeatedPtrField<v1::NodeEndpoints>& message);

// Returns the leader that an entry names, or nothing if it names none. Fails with INVALID_ARGUMENT
// if only the node id or only the directory id is there.
template <typename Partition>
absl::StatusOr<std::optional<ReplicaKey>> DecodeLeader(const Partition& partition) {
  if (!partition.has_leader_id() && !partition.has_leader_directory_id()) {
    return std::optional<ReplicaKey>();
  }
  const std::optional<ReplicaKey> leader =
      CheckedKey(partition.leader_id(), partition.leader_directory_id());
  if (leader.has_value()) return leader;
  return absl::InvalidArgumentError("a leader needs a node id and a directory id");
}

template <typename Partition>
void EncodeLeader(const std::optional<ReplicaKey>& leader, Partition* partition) {
  if (!leader.has_value()) return;
  partition->set_leader_id(leader->id.value());
  partition->set_leader_directory_id(leader->directory.ToBytes());
}

// Adds the entries to `message` in their order. Neighbouring entries of one topic share a Topic.
// `encode` fills all fields except the index of the partition.
template <typename Entries, typename Message, typename Encode>
void EncodeEntries(const Entries& entries, Message* message, const Encode& encode) {
  typename Message::Topic* topic = nullptr;
  for (const auto& entry : entries) {
    if (topic == nullptr || topic->topic_id() != entry.partition.topic.value()) {
      topic = message->add_topics();
      topic->set_topic_id(entry.partition.topic.value());
    }
    typename Message::Partition* partition = topic->add_partitions();
    partition->set_partition(entry.partition.index);
    encode(entry, partition);
  }
}

// Calls `decode` for each entry in order, until one fails. Fails with INVALID_ARGUMENT if an entry
// does not name its partition.
template <typename Message, typename Decode>
absl::Status DecodeEntries(const Message& message, const Decode& decode) {
  for (const auto& topic : message.topics()) {
    if (topic.topic_id() == 0) return absl::InvalidArgumentError("topic_id is missing");
    for (const auto& partition : topic.partitions()) {
      if (!partition.has_partition()) {
        return absl::InvalidArgumentError("an entry has no partition index");
      }
      const PartitionId id{TopicId(topic.topic_id()), partition.partition()};
      absl::Status status = decode(id, partition);
      if (!status.ok()) return status;
    }
  }
  return absl::OkStatus();
}

}  // namespace quorum::transport
