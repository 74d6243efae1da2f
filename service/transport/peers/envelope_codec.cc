#include "service/transport/peers/envelope_codec.h"

#include <utility>

#include "absl/status/status_macros.h"
#include "absl/strings/str_cat.h"
#include "base/cluster/key_message.h"

namespace quorum::transport {
namespace {

// The catalog has the same limit.
constexpr size_t kAddressBytesMax = 255;

std::optional<Incarnation> DecodeIncarnation(const v1::PeerIdentity& message) {
  if (!message.has_incarnation()) return std::nullopt;
  return Incarnation(message.incarnation());
}

// Returns the receiver that the sender means. Fields that the sender left out match any receiver,
// so they are filled with this node's own.
absl::StatusOr<shard::PeerIdentity> DecodeTo(const v1::PeerIdentity& message,
                                             const Receiver& receiver) {
  shard::PeerIdentity to{receiver.self, DecodeIncarnation(message)};
  if (message.node_id() < 0) return absl::InvalidArgumentError("envelope.to.node_id is negative");
  if (message.node_id() > 0) to.key.id = NodeId(message.node_id());
  if (message.directory_id().empty()) return to;
  const std::optional<DirectoryId> directory = DirectoryId::FromBytes(message.directory_id());
  if (!directory.has_value()) {
    return absl::InvalidArgumentError("envelope.to.directory_id is not 16 bytes, or all zero");
  }
  to.key.directory = *directory;
  return to;
}

}  // namespace

void EncodeKey(const ReplicaKey& key, v1::ReplicaKey* message) { StoreKey(key, message); }

void EncodeIdentity(const shard::PeerIdentity& identity, v1::PeerIdentity* message) {
  message->set_node_id(identity.key.id.value());
  if (!identity.key.directory.IsZero()) {
    message->set_directory_id(identity.key.directory.ToBytes());
  }
  if (identity.incarnation.has_value()) message->set_incarnation(identity.incarnation->value());
  message->set_start_nonce(identity.nonce);
  message->set_write_number(identity.write);
  for (const PastStart& start : identity.past) {
    v1::PastStart* past = message->add_past_starts();
    past->set_incarnation(start.id.number.value());
    past->set_nonce(start.id.nonce);
    past->set_write_number(start.last_write);
  }
}

void EncodeEnvelope(const shard::Envelope& envelope, v1::Envelope* message) {
  message->set_cluster_id(envelope.cluster_id);
  EncodeIdentity(envelope.from, message->mutable_from());
  EncodeIdentity(envelope.to, message->mutable_to());
  message->set_lane(envelope.lane.value());
}

std::optional<ReplicaKey> CheckedKey(int32_t node, const std::string& directory_bytes) {
  const std::optional<DirectoryId> directory = DirectoryId::FromBytes(directory_bytes);
  if (node < 1 || !directory.has_value()) return std::nullopt;
  return ReplicaKey{NodeId(node), *directory};
}

ReplicaKey UncheckedKey(const v1::ReplicaKey& message) {
  return ReplicaKey{NodeId(message.node_id()),
                    DirectoryId::FromBytes(message.directory_id()).value_or(DirectoryId())};
}

absl::StatusOr<shard::PeerIdentity> DecodeIdentity(const v1::PeerIdentity& message) {
  const std::optional<ReplicaKey> key = LoadKey(message);
  if (!key.has_value()) {
    return absl::InvalidArgumentError("an identity needs a node id and a directory id of 16 bytes");
  }
  if (static_cast<size_t>(message.past_starts_size()) > kPastStartsMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("an identity names at most ", kPastStartsMax, " past starts"));
  }
  shard::PeerIdentity identity{*key, DecodeIncarnation(message)};
  identity.nonce = message.start_nonce();
  identity.write = message.write_number();
  for (const v1::PastStart& past : message.past_starts()) {
    identity.past.push_back(
        PastStart{{Incarnation(past.incarnation()), past.nonce()}, past.write_number(), false});
  }
  return identity;
}

absl::Status CheckFounding(const v1::Envelope& message, const Receiver& receiver) {
  const NodeId from(message.from().node_id());
  if (receiver.founding == nullptr || from == receiver.self.id) return absl::OkStatus();
  if (receiver.founding->Accepts(from, message.founding())) return absl::OkStatus();
  NoteAddressee(message, receiver, /*by_leader=*/false);
  return absl::AbortedError("the sender's cluster was bootstrapped with other voters");
}

void NoteAddressee(const v1::Envelope& message, const Receiver& receiver, bool by_leader) {
  const absl::StatusOr<shard::PeerIdentity> to = DecodeIdentity(message.to());
  if (to.ok()) receiver.founding->OnAddressed(to->key, by_leader);
}

absl::StatusOr<shard::Envelope> DecodeEnvelope(const v1::Envelope& message,
                                               const Receiver& receiver) {
  if (message.cluster_id() != receiver.cluster_id) {
    return absl::FailedPreconditionError("this node belongs to another cluster");
  }
  absl::StatusOr<shard::PeerIdentity> from = DecodeIdentity(message.from());
  if (!from.ok()) {
    return absl::InvalidArgumentError(absl::StrCat("envelope.from: ", from.status().message()));
  }
  if (!from->incarnation.has_value() || from->incarnation->value() == 0) {
    return absl::InvalidArgumentError("envelope.from.incarnation is missing");
  }
  if (*from->incarnation >= shard::kIncarnationLimit) {
    return absl::InvalidArgumentError("envelope.from.incarnation is out of range");
  }
  ABSL_RETURN_IF_ERROR(CheckFounding(message, receiver));
  ABSL_ASSIGN_OR_RETURN(shard::PeerIdentity to, DecodeTo(message.to(), receiver));
  if (!message.has_lane() || message.lane() >= receiver.lane_count) {
    return absl::InvalidArgumentError("envelope.lane is missing or out of range");
  }
  return shard::Envelope{message.cluster_id(), *from, to, Lane(message.lane())};
}

absl::StatusOr<shard::Envelope> DecodeLanelessEnvelope(v1::Envelope message,
                                                       const Receiver& receiver) {
  message.set_lane(0);
  return DecodeEnvelope(message, receiver);
}

std::string PeerAddressOf(const google::protobuf::RepeatedPtrField<v1::Endpoint>& endpoints) {
  std::string first;
  for (const v1::Endpoint& endpoint : endpoints) {
    if (endpoint.address().empty() || endpoint.address().size() > kAddressBytesMax) continue;
    if (endpoint.listener() == "peer") return endpoint.address();
    if (first.empty()) first = endpoint.address();
  }
  return first;
}

void EncodeAddresses(const std::vector<KnownAddress>& addresses,
                     google::protobuf::RepeatedPtrField<v1::NodeEndpoints>* message) {
  for (const KnownAddress& known : addresses) {
    v1::NodeEndpoints* node = message->Add();
    StoreKey(known.key, node);
    if (known.incarnation > Incarnation(0)) node->set_incarnation(known.incarnation.value());
    node->add_endpoints()->set_address(known.address);
  }
}

std::vector<KnownAddress> DecodeAddresses(
    const google::protobuf::RepeatedPtrField<v1::NodeEndpoints>& message) {
  std::vector<KnownAddress> addresses;
  for (const v1::NodeEndpoints& node : message) {
    const std::optional<ReplicaKey> key = LoadKey(node);
    const Incarnation incarnation(node.incarnation());
    std::string address = PeerAddressOf(node.endpoints());
    if (!key.has_value() || address.empty()) continue;
    if (incarnation >= shard::kIncarnationLimit) continue;
    addresses.push_back({*key, incarnation, std::move(address)});
  }
  return addresses;
}

}  // namespace quorum::transport
