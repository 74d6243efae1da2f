// The rules and errors that Tail and Read share.
//
// Thread: any.

#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

#include "service/base/ids.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_error.h"
#include "service/shard/api/client_calls.h"

namespace quorum::transport {

// How long a read waits in the shard at most. A read cannot be cancelled, so this is also how long
// it holds a call in memory whose client has gone.
inline constexpr Duration kReadMax = std::chrono::seconds(2);

// The bytes of records for one message. The less memory is left for readers, the smaller are the
// messages. Each read returns at least one batch, so a reader makes progress even if this is 0.
size_t MessageBytes(const ClientParts& parts);

// Returns a call, without its `done`, that is answered when the replica has exposed more than
// `seen` says. The call returns no records. It counts as a reader, so the leader sends its
// watermark without delay. It checks the reader's `position`, because the log may never reach the
// offset that a reader of lost records waits for.
shard::ReadCall AwaitNews(PartitionId partition, const shard::PartitionDescription& seen,
                          const OffsetAndEpoch& position, MonoTime deadline);

// The error for a read whose replica has refused `position`; absent if it has not.
std::optional<CallError> PositionError(const shard::ReadResult& read,
                                       const OffsetAndEpoch& position);

CallError NoMemoryForReaders();
CallError ReplicaFailed();
// For a replica that loads a snapshot, is being refilled, or lacks its image.
CallError ReplicaLoading();
// For a replica of which IsOutsider is true.
CallError ReplicaOutside();
// These two are final, because all replicas hold the same bytes.
CallError Unreadable(Offset offset);
CallError UnreadableImage();

}  // namespace quorum::transport
