// TailStream is the gRPC call of a Tail. It writes the messages of one PartitionTail, and ends the
// call exactly once.
//
// Lifecycle: the service makes the stream, and OnDone ends it. The tail holds a reference, so a
// late completion of the shard finds that the stream has ended. Thread: any.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <memory>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "quorum/v1/log.pb.h"
#include "service/base/mutex.h"
#include "service/frontend/read/partition_tail.h"
#include "service/frontend/read/tail_feeds.h"
#include "service/frontend/read/tail_outlet.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/server_call.h"

namespace quorum::transport {

class TailStream : public Reactor, public TailOutlet {
 public:
  // Begins at once. `parts` and `feeds` must outlive the server.
  static void Start(ClientParts& parts, TailFeeds& feeds, const v1::TailRequest& request,
                    const CallOptions& options);

  explicit TailStream(ServerCall& call) : Reactor(call) {}

  void OnWriteDone(bool ok) override;
  void OnCancel() override;
  void OnDone() override;

  void Send(std::shared_ptr<const TailMessage> message) override;
  void End(const grpc::Status& status) override;
  bool HasEnded() override;

 private:
  // The tail and the stream own each other until OnDone.
  std::shared_ptr<PartitionTail> tail_;
  // The message that is being written.
  std::shared_ptr<const TailMessage> message_;

  Mutex mutex_;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  bool writing_ ABSL_GUARDED_BY(mutex_) = false;
  // The status with which the stream ends after the message that is being written.
  std::optional<grpc::Status> status_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
