// The rules and errors that Tail and Read share.
//
// Thread: any.

#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>

#include "base/ids.h"
#include "service/frontend/read/tail_plan.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_error.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

// How long a Read waits for a replica that does not advance, before it asks another one.
inline constexpr Duration kPageWaitMax = std::chrono::seconds(2);
// A shard answers no call of a replica whose role is not fsynced, and a read may hang in the disk.
// The time begins again while a read waits behind others that finish.
inline constexpr Duration kShardAnswerMax = std::chrono::milliseconds(3'500);
// How often a relay wants to hear from the other node.
inline constexpr Duration kRelayHeartbeat = std::chrono::seconds(1);

// How long a relay waits for its next message, which may be as large as the last one on a slow
// link.
Duration RelaySilenceMax(size_t last_bytes);
// For a request that CheckTail has accepted.
Duration ProgressIntervalOf(const v1::TailRequest& request);

// The bytes of records for one message. The less memory is left for readers, the smaller are the
// messages. Each read returns at least one batch, so a reader makes progress even if this is 0.
size_t MessageBytesMax(const ClientParts& parts);

// Charges a response about keys. A small one may use the reserve, so that large readers cannot stop
// locks. The charge is empty if there is no room.
MemoryBudget::Charge TakeForResponse(ClientParts& parts, size_t bytes);

// Finds the partition of a reader, and raises `min_offset` to the leader's watermark if the reader
// is linearizable. The topic id is fixed first, so that watermark and records belong to the same
// topic. After `options.cancelled` has returned true, `parts` is not used.
void LocateReader(ClientParts& parts, const CallOptions& options, const std::string& topic,
                  const TailStart& start,
                  std::function<void(const grpc::Status&, const TailStart&)> done);

// The field `stalled` of a progress message.
google::rpc::ErrorInfo StallInfo(shard::Stall stall);
// The error that ends a stalled stream. Its reason is LEADER_NOT_AVAILABLE for every cause, because
// the clients of all releases answer that reason by trying another node.
CallError StallError(shard::Stall stall);
bool IsStallError(const google::rpc::Status& status);

CallError NoMemoryForReaders();
// These two are final, because all replicas hold the same bytes.
CallError Unreadable(Offset offset);
CallError UnreadableImage();

}  // namespace quorum::frontend
