// SnapshotPieces: serves pieces of snapshots and images, to other nodes (FetchSnapshot) and to the
// readers of this node.
//
// A piece says nothing about an epoch or a leader, and its reader checks the whole against a
// digest. So every replica answers, and no answer waits for a sync.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <string>

#include "base/digest.h"
#include "base/log/log_start.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/shard_api.h"
#include "service/shard/snapshots/image_shelf.h"
#include "service/shard/state/caller.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class SnapshotPieces {
 public:
  SnapshotPieces(const ShardContext& context, const ReplicaTable& replicas, ImageShelf* shelf)
      : context_(context), replicas_(replicas), shelf_(*shelf) {}

  void OnRequest(const SnapshotBatch& batch, PeerReply reply);
  void OnCall(ReadImageCall call);

 private:
  struct Head {
    LogStart start;
    std::string bytes;
    Digest digest;
  };
  struct Request {
    PeerReply reply;
    Caller caller;
    SnapshotAnswer answer = {};
    // The bytes that the request has taken from its caller's budget.
    size_t bytes = 0;
    // One for each read that has not ended, and one while entries are being added.
    size_t open = 1;
  };

  void Read(ReadImageCall call, Caller caller);
  void AddPiece(const SnapshotEntry& entry, size_t max_bytes,
                const std::shared_ptr<Request>& request);
  void Close(Request* request);
  // The reference is valid until the next call.
  const Head& HeadOf(const LogStart& start);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  ImageShelf& shelf_;
  // The bytes of the requests that are being answered.
  std::map<Caller, size_t> reading_;
  // The last few heads, because a head with many producers takes milliseconds to encode.
  std::deque<Head> heads_;
};

}  // namespace quorum::shard
