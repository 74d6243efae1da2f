#include "client/tail_flow.h"

#include <algorithm>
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
      stale_ok_(spec.stale_ok),
      queue_(std::move(queue)),
      lane_(std::move(lane)),
      cursor_(spec) {}

TailFlow::Steps TailFlow::StepsOfTail(TailFlow* flow) {
  Steps steps = StepsOfOneRequest("/quorum.v1.LogService/Tail");
  steps.on_open = [flow] {
    flow->Write(flow->cursor_.NextRequest());
    flow->WatchSilence(Duration(0));
  };
  steps.on_message = [flow](v1::TailResponse& message) { flow->OnMessage(message); };
  steps.on_finish = [flow](const Error* error) { flow->OnFinish(error); };
  return steps;
}

void TailFlow::OnMessage(v1::TailResponse& message) {
  if (stale_ok_ || !message.progress().has_stalled()) Settle();
  // Runs on the thread that reads the queue.
  const auto on_room = [self = SharedAs<TailFlow>()] {
    self->core().loop.Post([self] {
      if (self->over_) return;
      self->SetPaused(false);
      self->WatchSilence(self->progress_interval_);
    });
  };
  const size_t bytes = message.SpaceUsedLong();
  std::optional<TailEvent> event = cursor_.Accept(std::move(message));
  const bool room = !event.has_value() || queue_->Push(lane_, std::move(*event), bytes, on_room);
  if (const auto replayed = cursor_.TakeReplayed()) queue_->Push(lane_, *replayed, 0, nullptr);
  if (cursor_.done()) return End(cursor_.failure().has_value() ? &*cursor_.failure() : nullptr);
  room ? WatchSilence(progress_interval_) : SetPaused(true);
}

void TailFlow::OnEnd(Error status) {
  // A tail outlasts any time without a leader.
  const bool lost_records = status.reason == v1::ERROR_REASON_RECORDS_LOST;
  if (IsStall(status) || lost_records) RestartTimeout();
  std::optional<Error> error = cursor_.AfterEnd(std::move(status));
  error.has_value() ? EndAttempt(std::move(*error)) : End(nullptr);
}

void TailFlow::OnFinish(const Error* error) {
  over_ = true;
  // The last event may exceed the queue's limit, because nothing follows it.
  queue_->Push(lane_, cursor_.LastEvent(error), 0, nullptr);
}

void TailFlow::WatchSilence(Duration usual) {
  ExpectWithin(std::max(kSilenceMin, kHeartbeatsMissed * progress_interval_), usual);
}

void TailFlow::NoteReplayEnd(Offset end) {
  cursor_.NoteReplayEnd(end);
  const std::optional<TailReplayed> replayed = over_ ? std::nullopt : cursor_.TakeReplayed();
  // This event is small and comes once, so it may exceed the queue's limit. The next one pauses
  // reading.
  if (replayed.has_value()) queue_->Push(lane_, *replayed, 0, nullptr);
}

}  // namespace quorum::client
