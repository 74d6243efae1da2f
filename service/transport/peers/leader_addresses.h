// An answer to another node may name the leader of a partition. LeaderAddresses finds the addresses
// to send with the answer, so that the other node can reach that leader.
//
// Thread: any.

#pragma once

#include <vector>

#include "base/cluster/known_address.h"
#include "service/rpc/address_book.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::transport {

// Returns the addresses of the leaders that the entries of `answer` name. The responder is left
// out, because the other node has just reached it.
std::vector<KnownAddress> LeaderAddresses(const AddressBook& addresses,
                                          const shard::LaneResponse& answer);

}  // namespace quorum::transport
