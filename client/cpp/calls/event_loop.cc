#include "client/cpp/calls/event_loop.h"

#include <grpc/support/time.h>
#include <grpcpp/alarm.h>
#include <grpcpp/completion_queue.h>

#include <algorithm>

#include "base/check.h"
#include "client/cpp/calls/grpc_time.h"

namespace quorum::client {
namespace {

// An idle thread wakes up this often. Nothing depends on it.
constexpr Duration kWaitMax = std::chrono::seconds(60);

using Done = std::function<void(bool)>;

}  // namespace

EventLoop::EventLoop(const Clock& clock)
    : clock_(clock), queue_(std::make_unique<grpc::CompletionQueue>()) {
  thread_ = std::thread([this] { Run(); });
}

EventLoop::~EventLoop() { Stop(); }

bool EventLoop::Post(Task task) {
  MutexLock lock(&mutex_);
  if (stopping_) return false;
  posted_.push_back(std::move(task));
  // The loop's own thread looks at the tasks before it sleeps.
  if (!waking_ && !OnLoopThread()) {
    waking_ = true;
    // The alarm must live until its tag arrives, because gRPC 1.51 still uses an alarm that fires
    // after its destruction. It is set under the lock, so that the queue cannot be shut down in
    // between. This cannot deadlock: an alarm that is due enqueues its tag at once and runs no
    // callback.
    const auto wake = std::make_shared<grpc::Alarm>();
    wake->Set(queue_.get(), gpr_inf_past(GPR_CLOCK_MONOTONIC), Tag([wake](bool) {}));
  }
  return true;
}

bool EventLoop::OnLoopThread() const { return std::this_thread::get_id() == thread_.get_id(); }

void EventLoop::Stop() {
  {
    MutexLock lock(&mutex_);
    if (stopping_) return;
    stopping_ = true;
    queue_->Shutdown();
  }
  CHECK(!OnLoopThread()) << "a client cannot be destroyed in one of its callbacks";
  thread_.join();
}

EventLoop::TimerId EventLoop::RunAfter(Duration delay, Task task) {
  const TimerId timer(Now() + std::max(delay, Duration(0)), ++timers_made_);
  timers_.emplace(timer, std::move(task));
  return timer;
}

void EventLoop::CancelTimer(const TimerId& timer) { timers_.erase(timer); }

void* EventLoop::Tag(std::function<void(bool ok)> done) {
  // Freed by Run, to which the queue returns each tag exactly once.
  return new Done(std::move(done));
}

void EventLoop::Run() {
  for (;;) {
    RunPosted();
    RunDueTimers();
    void* tag = nullptr;
    bool ok = false;
    switch (queue_->AsyncNext(&tag, &ok, WakeTime())) {
      case grpc::CompletionQueue::SHUTDOWN:
        return RunPosted();
      case grpc::CompletionQueue::GOT_EVENT: {
        const std::unique_ptr<Done> done(static_cast<Done*>(tag));
        (*done)(ok);
        break;
      }
      case grpc::CompletionQueue::TIMEOUT:
        break;
    }
  }
}

void EventLoop::RunPosted() {
  std::deque<Task> tasks;
  {
    MutexLock lock(&mutex_);
    tasks.swap(posted_);
    waking_ = false;
  }
  for (Task& task : tasks) task();
}

void EventLoop::RunDueTimers() {
  const MonoTime now = Now();
  while (!timers_.empty() && timers_.begin()->first.first <= now) {
    Task task = std::move(timers_.begin()->second);
    timers_.erase(timers_.begin());
    task();
  }
}

gpr_timespec EventLoop::WakeTime() {
  Duration wait = timers_.empty() ? kWaitMax : timers_.begin()->first.first - Now();
  MutexLock lock(&mutex_);
  if (!posted_.empty()) wait = Duration(0);
  // gRPC rounds a time span up to its next millisecond, also one of zero.
  if (wait <= Duration(0)) return gpr_inf_past(GPR_CLOCK_MONOTONIC);
  return TimeSpan(std::min(wait, kWaitMax));
}

}  // namespace quorum::client
