// AppendGatherer coalesces a producer's batches for one node into multi-partition requests, like
// Kafka's Produce, and sends them on a pool of long-lived streams.
//
// The response comes only when every batch of the request has an outcome. So the caller adds only
// batches that should commit promptly, and a slow request does not block later ones.
//
// Lifecycle: held by the producer and by its running operations. Thread: the event loop's.

#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "client/cpp/append/append_stream.h"
#include "client/cpp/append/producer_batch.h"
#include "client/cpp/calls/channel_pool.h"
#include "client/cpp/calls/event_loop.h"
#include "client/error.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

// One attempt of one batch.
struct GatheredAppend {
  // Valid while `done` is set.
  const ProducerBatch* batch = nullptr;
  // Gets the outcome, or nothing if the batch was not executed and must be retried as a unary
  // Append. To cancel, the caller sets it to null.
  std::function<void(std::optional<Result<v1::AppendResponse>>)> done;
  // The batch was sent, so the node may have executed it.
  bool sent = false;
  // It was queued again because the node closed its stream. That happens at most once.
  bool requeued = false;
};

class AppendGatherer : public std::enable_shared_from_this<AppendGatherer> {
 public:
  // Each request has `timeout`. `node` outlives the last call of Add.
  AppendGatherer(EventLoop& loop, NodeStubs& node, Duration timeout)
      : loop_(loop), node_(node), timeout_(timeout) {}

  // Returns false after Close.
  bool Add(const std::shared_ptr<GatheredAppend>& append);
  // Ends all streams. No `done` runs afterwards.
  void Close();

 private:
  using Appends = std::vector<std::shared_ptr<GatheredAppend>>;
  struct TimedStream {
    std::shared_ptr<AppendStream> stream;
    MonoTime since;
  };

  void FlushAfter(Duration delay);
  void Flush();
  // Takes the appends of the next request from the queue, at most one of each partition.
  Appends TakeRequest();
  void Send(Appends appends);
  std::shared_ptr<AppendStream> TakeStream();
  void OnAnswer(uint64_t number, const Appends& appends,
                const Result<v1::AppendBatchResponse>& result);
  void OnFailure(const Appends& appends, const Error& error);

  EventLoop& loop_;
  NodeStubs& node_;
  const Duration timeout_;
  bool closed_ = false;
  // Bounded by the producer's limit of in-flight batches per partition.
  std::deque<std::shared_ptr<GatheredAppend>> queue_;
  std::optional<EventLoop::TimerId> flush_;
  // The streams with a request in flight, by the request's sequence number.
  std::map<uint64_t, TimedStream> busy_;
  uint64_t requests_ = 0;
  // The oldest first.
  std::deque<TimedStream> idle_;
};

}  // namespace quorum::client
