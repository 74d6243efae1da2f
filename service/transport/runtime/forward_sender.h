// ForwardSender sends small unary calls to one node on streams of NodeService.Forward
// (docs/adr/0066-forwarded-calls-share-messages.md). The calls of one turn of a poller share a
// message, and none waits for an answer or a timer.
//
// A stream takes calls until it has used its flow-control window, or is 100 ms old, and ends with
// its last answer. So no call waits for a window, and a change of address, a GOAWAY or the stop of
// the receiver needs no rule of its own.
//
// Guarantees:
//   1. No call is sent twice, or after its deadline. It ends at its deadline, or when its stream
//      is 100 ms old if that is later.
//   2. If a stream ends, the calls that gRPC has taken get UNAVAILABLE without details, which
//      means an unknown outcome. Only a refusal of the stream's opening is passed on.
//   3. The open writes and their bytes are bounded. Reads are not counted, so writes cannot crowd
//      out a ReadIndex.
//
// Thread: any. Its streams may outlive it.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/rpc/peer_calls.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {

class ForwardSender {
 public:
  static constexpr size_t kOpenWritesMax = 20'000;
  static constexpr size_t kOpenWriteBytesMax = size_t{32} << 20;

  // Makes a stream of Forward, whose hooks run on this poller.
  using NewStream = absl::FunctionRef<std::shared_ptr<PeerStream>(Poller&)>;

  static bool Carries(absl::string_view path, const grpc::ByteBuffer& request);

  // As PeerChannel::Call, for a call that the stream carries.
  void Call(NewStream new_stream, absl::string_view path, absl::string_view principal,
            const grpc::ByteBuffer& request, Duration timeout,
            std::function<void(PeerAnswer)> done);

 private:
  class Stream;
  struct OpenWrites {
    std::atomic<size_t> count{0};
    std::atomic<size_t> bytes{0};
  };

  const std::shared_ptr<OpenWrites> open_writes_ = std::make_shared<OpenWrites>();
  Mutex mutex_;
  absl::flat_hash_map<const Poller*, std::weak_ptr<Stream>> newest_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
