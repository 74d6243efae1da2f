#include "service/frontend/routing/await_catalog.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "service/frontend/routing/leader_watermark.h"

namespace quorum::frontend {
namespace {

// A cancelled call is not announced, so a wait asks for that this often.
constexpr Duration kCancelCheckPause = std::chrono::milliseconds(100);

// A catalog without a quorum must not use up the time of the other entries of a call.
constexpr Duration kCurrentWaitMax = std::chrono::seconds(3);

// Ends by the catalog, by the deadline or by a cancellation, whichever comes first. Its timer owns
// it, and may outlive the call and the node.
class GoalWait : public std::enable_shared_from_this<GoalWait> {
 public:
  GoalWait(const ClientParts& parts, const CallOptions& options, std::function<void(bool)> done)
      : clock_(parts.clock),
        scheduler_(parts.scheduler),
        deadline_(options.deadline),
        cancelled_(options.cancelled),
        done_(std::move(done)) {}

  void Start(const controller::CatalogView& catalog, controller::CatalogGoal goal) {
    // The timer takes the call off the thread of the controller.
    reached_ = std::make_shared<std::function<void()>>([weak = weak_from_this()] {
      const std::shared_ptr<GoalWait> self = weak.lock();
      if (self == nullptr) return;
      self->scheduler_.RunAfter(Duration::zero(), [self] { self->Look(/*reached=*/true); });
    });
    catalog.Await(goal, reached_);
    Look(/*reached=*/false);
  }

 private:
  void Look(bool reached) {
    std::function<void(bool)> done;
    std::function<bool()> cancelled;
    Duration left = Duration::zero();
    {
      // The lock keeps the call open while `cancelled_` and the clock are used.
      MutexLock lock(&mutex_);
      if (done_ == nullptr) return;
      if (cancelled_()) {
        reached = false;
      } else if (!reached) {
        left = deadline_ - clock_.Now();
      }
      if (left <= Duration::zero()) {
        done.swap(done_);
        cancelled.swap(cancelled_);
      }
    }
    if (done != nullptr) return done(reached);
    scheduler_.RunAfter(std::min(left, kCancelCheckPause),
                        [self = shared_from_this()] { self->Look(/*reached=*/false); });
  }

  const Clock& clock_;
  Scheduler& scheduler_;
  const MonoTime deadline_;
  std::shared_ptr<std::function<void()>> reached_;
  Mutex mutex_;
  std::function<bool()> cancelled_ ABSL_GUARDED_BY(mutex_);
  // Empty once the wait has ended.
  std::function<void(bool)> done_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

void AwaitGoal(ClientParts& parts, const CallOptions& options, controller::CatalogGoal goal,
               std::function<void(bool)> done) {
  // Checked first, because `parts` may be destroyed soon after a call was cancelled.
  if (options.cancelled()) return done(false);
  if (parts.catalog.Position() >= goal.position) return done(true);
  std::make_shared<GoalWait>(parts, options, std::move(done))->Start(parts.catalog, goal);
}

void AwaitCatalog(ClientParts& parts, const CallOptions& options, std::function<bool()> known,
                  std::function<void()> run) {
  if (options.cancelled() || options.forwarded || parts.catalog.CaughtUp()) return run();
  // Read before `known` is asked, so that no record in between is missed.
  const Offset next(parts.catalog.Position().value() + 1);
  if (known() || parts.clock.Now() >= options.deadline) return run();
  AwaitGoal(parts, options, {next, /*or_caught_up=*/true},
            [&parts, options, known = std::move(known), run = std::move(run)](bool reached) {
              if (!reached) return run();
              AwaitCatalog(parts, options, known, run);
            });
}

void AwaitCurrentCatalog(ClientParts& parts, CallOptions options,
                         std::function<void(const CallOptions&)> run, CatalogWait wait) {
  options.resolved = true;
  if (options.forwarded) return run(options);
  CallOptions shorter = options;
  const MonoTime now = parts.clock.Now();
  const Duration left = options.deadline - now;
  shorter.deadline = now + std::min(wait == CatalogWait::kBrief ? left / 4 : left, kCurrentWaitMax);
  // The timer takes the call off the thread of a shard, on which the leader may have answered.
  const auto done = [&scheduler = parts.scheduler, options, run = std::move(run)](bool current) {
    CallOptions resolved = options;
    resolved.catalog_current = current;
    scheduler.RunAfter(Duration::zero(), [run, resolved] { run(resolved); });
  };
  AskLeaderWatermark(parts, shorter, "__metadata", kMetadataPartition,
                     [&parts, shorter, done](const grpc::Status& status, Offset end) {
                       if (!status.ok()) return done(false);
                       AwaitGoal(parts, shorter, {end}, done);
                     });
}

}  // namespace quorum::frontend
