#include "service/transport/runtime/poller.h"

#include <grpc/support/time.h>
#include <grpcpp/alarm.h>
#include <pthread.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/system_clock.h"
#include "base/turns/borrower.h"

namespace quorum::transport {
namespace {

// While events keep coming for longer than this, the poller is busy, and wakes the shard instead.
constexpr Duration kGatherMax = std::chrono::microseconds(500);
// Streams may keep a poller busy without end. A turn of CallBacklog causes about half as many
// events, so unary calls keep their share.
constexpr int64_t kIdleWaitEventsMax = 512;
constexpr Duration kIdleWaitMax = std::chrono::milliseconds(50);
// After an event, gRPC's first look at the empty queue reads no socket. Each further one reads a
// single socket, which may bring no event.
constexpr int kIdleLooks = 4;
// A function that is due soon lets at most so many events go first.
constexpr int kEventsBeforeSoonMax = 128;

std::atomic<size_t> g_poller_count{1};
thread_local Poller* t_poller = nullptr;

class Timer final : public Event {
 public:
  explicit Timer(std::function<void()> run) : run_(std::move(run)) {}

  // Alarm::Set writes into the alarm after it has started the timer. The event may be over by then,
  // so this function owns the object too.
  static void Start(grpc::CompletionQueue* queue, Duration wait, std::function<void()> run) {
    const auto timer = std::make_shared<Timer>(std::move(run));
    timer->self_ = timer;
    timer->alarm_.Set(queue, gpr_time_from_nanos(wait.count(), GPR_TIMESPAN), timer->tag());
  }

  void OnEvent(bool /*ok*/) override {
    const std::shared_ptr<Timer> self = std::move(self_);
    // The captures of the function are released here, and not on the thread of Start.
    std::exchange(run_, nullptr)();
  }

 private:
  std::function<void()> run_;
  std::shared_ptr<Timer> self_;
  grpc::Alarm alarm_;
};

}  // namespace

void Poller::SetCount(size_t count) {
  CHECK_GT(count, 0u);
  g_poller_count = count;
}

const std::vector<Poller*>& Poller::All() {
  static const std::vector<Poller*>* const all = [] {
    auto* pollers = new std::vector<Poller*>;
    for (size_t i = 0; i < g_poller_count; ++i) {
      Poller* const poller = pollers->emplace_back(new Poller);
      std::thread([poller, name = absl::StrCat("poller-", i)] {
        pthread_setname_np(pthread_self(), name.c_str());
        poller->Run();
      }).detach();
    }
    return pollers;
  }();
  return *all;
}

Poller& Poller::Near() {
  if (t_poller != nullptr) return *t_poller;
  static std::atomic<size_t> next{0};
  return *All()[next++ % All().size()];
}

bool Poller::IsCurrent() const { return t_poller == this; }

void Poller::RunAfter(Duration wait, std::function<void()> run) {
  if (wait > Duration::zero() || !IsCurrent()) return Timer::Start(&queue_, wait, std::move(run));
  if (soon_.empty()) events_before_soon_ = kEventsBeforeSoonMax;
  soon_.push_back(std::move(run));
}

void Poller::RunWhenIdle(std::function<void()> run) {
  CHECK(IsCurrent());
  if (when_idle_.empty()) {
    idle_due_ = SystemClock().Now() + kIdleWaitMax;
    events_until_due_ = kIdleWaitEventsMax;
  }
  when_idle_.push_back(std::move(run));
}

void Poller::Step() {
  if (when_idle_.empty()) {
    RunNext(gpr_inf_future(GPR_CLOCK_MONOTONIC));
    return;
  }
  const bool is_due = events_until_due_ <= 0 || SystemClock().Now() >= idle_due_;
  for (int look = 0; look < kIdleLooks && !is_due; ++look) {
    if (RunNext(gpr_inf_past(GPR_CLOCK_MONOTONIC))) return;
  }
  for (const std::function<void()>& run : std::exchange(when_idle_, {})) run();
}

void Poller::Run() {
  using Steady = std::chrono::steady_clock;
  t_poller = this;
  for (;;) {
    Borrower borrower;
    Step();
    if (!borrower.has_round()) continue;
    const Steady::time_point end = Steady::now() + kGatherMax;
    bool busy = true;
    while (busy && Steady::now() < end) busy = RunNext(gpr_inf_past(GPR_CLOCK_MONOTONIC));
    if (!busy) borrower.Run();
  }
}

bool Poller::RunNext(gpr_timespec deadline) {
  if (soon_.empty()) return RunEvent(deadline);
  if (events_before_soon_-- > 0 && RunEvent(gpr_inf_past(GPR_CLOCK_MONOTONIC))) return true;
  for (std::function<void()>& run : std::exchange(soon_, {})) {
    --events_until_due_;
    std::exchange(run, nullptr)();
  }
  return true;
}

bool Poller::RunEvent(gpr_timespec deadline) {
  void* tag = nullptr;
  bool ok = false;
  if (queue_.AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT) return false;
  auto* const event = static_cast<Event*>(static_cast<grpc::internal::CompletionQueueTag*>(tag));
  --events_until_due_;
  event->OnEvent(ok);
  return true;
}

}  // namespace quorum::transport
