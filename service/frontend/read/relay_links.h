// RelayLinks multiplexes the streaming reads (tails) that this node proxies, once they have caught
// up. A link is one TailMany stream, and there is one for each peer node and principal. So idle
// tails cost neither node a stream, a timer or a heartbeat.
//
// A link is read without backpressure, because one slow client must not hold up the others. A tail
// that cannot keep up must leave it (tail_relay.h). If the heartbeat of a link times out, all its
// tails end.
//
// Thread: any. Hooks run on a poller without a lock, and one may still run after its tail has left.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/response_timer.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/peer_calls.h"

namespace quorum::frontend {

class RelayLinks {
 public:
  struct Hooks {
    // Gets an encoded v1::TailResponse.
    std::function<void(absl::string_view)> on_message;
    std::function<void(const grpc::Status&)> on_end;
  };

  explicit RelayLinks(ClientParts& parts) : parts_(parts) {}

  // Opens a tail, which is removed when the result is destroyed. Null if this node shuts down.
  std::shared_ptr<void> Add(NodeId node, PeerChannel& channel, absl::string_view principal,
                            const v1::TailRequest& request, Hooks hooks);

 private:
  using Key = std::pair<NodeId, std::string>;
  struct Link {
    Key key;
    std::shared_ptr<PeerStream> stream;
    std::shared_ptr<ResponseTimer> watch;
    // By id. Bounded by the tails that are open.
    std::map<uint64_t, std::shared_ptr<const Hooks>> tails = {};
    bool closed = false;
  };
  using LinkPtr = std::shared_ptr<Link>;

  void Remove(const LinkPtr& link, uint64_t id);
  void Read(const LinkPtr& link, size_t last_bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnMessage(const LinkPtr& link, const grpc::ByteBuffer& message);
  // Returns false if the entry is malformed.
  bool OnEntry(const LinkPtr& link, absl::string_view entry);
  // Ends the link and its tails. Only the first call has an effect.
  void End(const LinkPtr& link, const grpc::Status& status);
  void Close(Link& link) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  ClientParts& parts_;
  // Also guards the links.
  Mutex mutex_;
  uint64_t last_id_ ABSL_GUARDED_BY(mutex_) = 0;
  // The links that have tails.
  std::map<Key, LinkPtr> links_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::frontend
