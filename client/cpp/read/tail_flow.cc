#include "client/cpp/read/tail_flow.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <utility>

namespace quorum::client {
namespace {

// A stream counts as silent after this many missing heartbeats.
constexpr int kHeartbeatsMissed = 3;
constexpr Duration kSilenceMin = std::chrono::seconds(1);

}  // namespace

TailFlow::TailFlow(ClientCore& core, const TailSpec& spec, CallOptions options,
                   std::shared_ptr<ConsumerQueue> queue, ConsumerQueue::LanePointer lane)
    : DuplexFlow(core, spec.partition, std::move(options), StepsOfTail(this)),
      progress_interval_(spec.progress_interval),
      tail_(spec, DeliverTo(std::move(queue), std::move(lane))) {}

TailFlow::Steps TailFlow::StepsOfTail(TailFlow* flow) {
  Steps steps = StepsOfOneRequest("/quorum.v1.LogService/Tail");
  steps.on_open = [flow] {
    flow->Write(flow->tail_.cursor.NextRequest());
    flow->behind_ = false;
    flow->WatchSilence(Duration(0));
  };
  steps.on_message = [flow](v1::TailResponse& message) { flow->OnMessage(message); };
  steps.on_finish = [flow](const Error* error) { flow->tail_.Finish(error); };
  return steps;
}

void TailFlow::OnMessage(v1::TailResponse& message) {
  if (tail_.cursor.IsServedBy(message)) MarkHealthy();
  behind_ = IsBehindAfter(message);
  if (!behind_) NoteCaughtUp();
  // Runs on the thread that reads the queue.
  const auto on_room = [self = SharedAs<TailFlow>()] {
    self->core().loop.Post([self] {
      if (self->over()) return;
      self->SetPaused(false);
      self->WatchSilence(self->progress_interval_);
    });
  };
  const bool room = tail_.Accept(std::move(message), on_room);
  if (tail_.cursor.done()) return End(nullptr);
  room ? WatchSilence(progress_interval_) : SetPaused(true);
}

void TailFlow::OnEnd(Error status) {
  if (RestartsTailTimeout(status)) RestartTimeout();
  std::optional<Error> error = tail_.cursor.AfterEnd(std::move(status));
  error.has_value() ? EndAttempt(std::move(*error)) : End(nullptr);
}

void TailFlow::WatchSilence(Duration usual) {
  ExpectRecordsWithin(std::max(kSilenceMin, kHeartbeatsMissed * progress_interval_), usual,
                      behind_);
}

TailDelivery::Deliver DeliverTo(std::shared_ptr<ConsumerQueue> queue,
                                ConsumerQueue::LanePointer lane) {
  return [queue = std::move(queue), lane = std::move(lane)](TailEvent event, size_t bytes,
                                                            std::function<void()> on_room) {
    return queue->Push(lane, std::move(event), bytes, std::move(on_room));
  };
}

}  // namespace quorum::client
