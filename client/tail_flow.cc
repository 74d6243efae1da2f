#include "client/tail_flow.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/calls.h"

namespace quorum::client {
namespace {

// A stream counts as silent after this many missing heartbeats.
constexpr int kHeartbeatsMissed = 3;
constexpr Duration kSilenceMin = std::chrono::seconds(1);

}  // namespace

TailFlow::TailFlow(ClientCore& core, const TailSpec& spec, CallOptions options,
                   std::shared_ptr<ConsumerQueue> queue, ConsumerQueue::LanePointer lane)
    : CallFlow(core, CallSettings{CallKind::kRead, spec.partition, std::move(options)}),
      silence_max_(std::max(kSilenceMin, kHeartbeatsMissed * spec.progress_interval)),
      queue_(std::move(queue)),
      lane_(std::move(lane)),
      cursor_(spec) {}

void TailFlow::Send(NodeStubs& node) {
  heard_ = false;
  was_current_ = false;
  silent_ = false;
  paused_ = false;
  // The reader lies in memory that its context's call owns, so it must be destroyed first.
  reader_.reset();
  // There is no deadline, because a tail may last forever. WatchSilence finds dead streams instead.
  context_ = std::make_unique<grpc::ClientContext>();
  reader_ = node.log->PrepareAsyncTail(context_.get(), cursor_.NextRequest(), core().loop.queue());
  WatchSilence();
  reader_->StartCall(EventLoop::Tag([self = SharedAs<TailFlow>()](bool ok) {
    if (ok) return self->Read();
    self->OnBroken();
  }));
}

void TailFlow::CancelSend() {
  context_->TryCancel();
  // While no read is running, nothing reports that the stream was cancelled.
  if (paused_) {
    paused_ = false;
    Read();
  }
}

void TailFlow::Finish(const Error* error) {
  StopWatch();
  over_ = true;
  // The last event may exceed the queue's limit, because nothing follows it.
  if (error != nullptr) {
    queue_->Push(
        lane_, TailFailure{*error, cursor_.next_offset(), cursor_.topic_id(), cursor_.last_epoch()},
        0, nullptr);
  } else {
    queue_->Push(lane_, TailEnd{cursor_.next_offset(), cursor_.topic_id(), cursor_.last_epoch()}, 0,
                 nullptr);
  }
}

void TailFlow::Read() {
  reader_->Read(&message_,
                EventLoop::Tag([self = SharedAs<TailFlow>()](bool ok) { self->OnRead(ok); }));
}

void TailFlow::OnRead(bool ok) {
  if (!ok) return OnBroken();
  // gRPC had received this message before the stream was cancelled. A later read reports the end.
  if (cancelled()) return Read();
  StopWatch();
  heard_ = true;
  was_current_ = was_current_ || !message_.progress().has_stalled();
  const size_t bytes = message_.SpaceUsedLong();
  std::optional<TailEvent> event = cursor_.Accept(std::move(message_));
  message_.Clear();
  bool room = !event.has_value() || Deliver(std::move(*event), bytes);
  const std::optional<TailReplayed> replayed = cursor_.TakeReplayed();
  if (replayed.has_value()) room = Deliver(*replayed, 0);
  // The tail has all that was asked for. The server may still want to send more.
  if (cursor_.done()) context_->TryCancel();
  if (!room && !cursor_.done()) {
    paused_ = true;
    return;
  }
  WatchSilence();
  Read();
}

void TailFlow::OnBroken() {
  StopWatch();
  reader_->Finish(&status_,
                  EventLoop::Tag([self = SharedAs<TailFlow>()](bool) { self->OnStreamOver(); }));
}

void TailFlow::OnStreamOver() {
  if (status_.ok()) cursor_.StreamEnded();
  if (cursor_.failure().has_value()) return Conclude(&*cursor_.failure());
  if (cursor_.done()) return Conclude(nullptr);
  Error error =
      ErrorFromStatus(status_.error_code(), status_.error_message(), status_.error_details());
  if (IsStall(error)) {
    // A tail outlasts any time without a leader, but must not keep the nodes busy meanwhile. The
    // client may have been given only the address of the stalled node.
    RestartTimeout();
    AskForNodes(core());
  }
  if (IsStall(error) ? was_current_ : heard_) Progressed();
  if (status_.ok()) {
    error.code = google::rpc::UNAVAILABLE;
    error.message = "the stream ended too early";
  } else if (error.reason == v1::ERROR_REASON_RECORDS_LOST && cursor_.StepBack()) {
    error = ClientError(google::rpc::UNAVAILABLE,
                        "a recovery has given up records; checking whether any was delivered");
    Progressed();
  } else if (silent_) {
    error.code = google::rpc::UNAVAILABLE;
    error.message = "the node sent nothing, not even a heartbeat";
  }
  AttemptFailed(std::move(error));
}

void TailFlow::WatchSilence() {
  watch_ = core().loop.RunAfter(silence_max_, [self = SharedAs<TailFlow>()] {
    self->silent_ = true;
    self->context_->TryCancel();
  });
}

void TailFlow::StopWatch() { core().loop.CancelTimer(watch_); }

void TailFlow::NoteReplayEnd(Offset end) {
  cursor_.NoteReplayEnd(end);
  const std::optional<TailReplayed> replayed = over_ ? std::nullopt : cursor_.TakeReplayed();
  // This event is small and comes once, so it may exceed the queue's limit. The next one pauses
  // reading.
  if (replayed.has_value()) queue_->Push(lane_, *replayed, 0, nullptr);
}

bool TailFlow::Deliver(TailEvent event, size_t bytes) {
  return queue_->Push(lane_, std::move(event), bytes, [self = SharedAs<TailFlow>()] {
    // Runs on the thread that reads the queue.
    self->core().loop.Post([self] {
      if (!self->paused_) return;
      self->paused_ = false;
      self->WatchSilence();
      self->Read();
    });
  });
}

}  // namespace quorum::client
