// Converts the entries of Fetch requests to requests for a replica, and the answers of a replica to
// entries.
//
// Thread: plain values.

#pragma once

#include <map>

#include "service/raft/effect.h"
#include "service/raft/messages.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::shard {

// `anonymous` means that the reader is not a replica. `may_wait` means that the replica may hold
// the Fetch until there is news.
raft::FetchRequest MakeFetchRequest(const PeerIdentity& from, const FetchEntry& entry,
                                    bool anonymous, bool may_wait);

// The answer of the replica, without records.
FetchAnswerEntry MakeAnswerEntry(PartitionId partition, const raft::ReplyFetch& reply);

// How often the request names each partition. The entries of a partition that is named twice
// contradict each other, so both get an error.
std::map<PartitionId, int> CountNames(const FetchBatch& batch);

}  // namespace quorum::shard
