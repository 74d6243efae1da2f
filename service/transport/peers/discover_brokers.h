// DiscoverBrokers: two nodes exchange the addresses that they know (docs/internals/protocol.md,
// "Discovery"). A node that cannot find the leader of the catalog, for example because all nodes
// have new addresses, sends this request to the addresses that it knows. Both nodes learn from it.
// Addresses are only hints, and never change an epoch, a vote or a voter set.
//
// UpdateVoter is the same for one voter and its leader. KIP-853 writes the address into the log
// instead, but then no leader can be elected after all addresses have changed (KIP-1347).
//
// Thread: any.

#pragma once

#include <vector>

#include "base/cluster/known_address.h"
#include "base/cluster/voter_set.h"
#include "quorum/v1/observer.pb.h"
#include "quorum/v1/voter.pb.h"
#include "service/rpc/address_book.h"
#include "service/rpc/dispatch/service.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/shard_api.h"

namespace quorum::transport {

// The number of partitions whose leader one request may ask for.
inline constexpr int kSoughtPartitionsMax = 1'000;
// The number of entries of one UpdateVoter.
inline constexpr int kUpdatedPartitionsMax = 10'000;

void EncodeBroker(const KnownAddress& known, v1::BrokerEntry* message);
// Leaves out malformed entries.
std::vector<KnownAddress> DecodeBrokers(
    const google::protobuf::RepeatedPtrField<v1::BrokerEntry>& message);

void EncodeFounders(const VoterSet& founders,
                    google::protobuf::RepeatedPtrField<v1::ReplicaKey>* message);
// Returns an empty set if the keys are no valid voter set.
VoterSet DecodeFounders(const google::protobuf::RepeatedPtrField<v1::ReplicaKey>& message);

// Adds the addresses of the request to `addresses`, and answers with those that the sender does not
// know or knows in an older version. The sender's own address is stored under `from`, the identity
// in the envelope.
void ExchangeAddresses(const v1::DiscoverBrokersRequest& request, const shard::PeerIdentity& from,
                       AddressBook& addresses, v1::DiscoverBrokersResponse* response);

// Asks this node's replicas for the leaders of the requested partitions. Finishes the call when all
// have answered.
void FindLeaders(const ServedCall<v1::DiscoverBrokersRequest, v1::DiscoverBrokersResponse>& call,
                 shard::ShardDirectory& shards);

// Answers each entry by this node's replica, and finishes the call when all have answered. `voter`
// is the sender. Without `meant_for_this_node`, each entry fails with INVALID_VOTER_KEY.
void AnswerUpdates(const ServedCall<v1::UpdateVoterRequest, v1::UpdateVoterResponse>& call,
                   const ReplicaKey& voter, bool meant_for_this_node,
                   shard::ShardDirectory& shards);

}  // namespace quorum::transport
