// MemoryBudget limits the memory that all calls of clients use together on this node. A limit for
// each call is not enough: thousands of calls, each within its limit, still use up the memory, and
// the kernel ends the process.
//
// Each use has a share, so that appends cannot take the memory of readers, nor readers that of
// appends:
//
//   requests  appends and uploads that are read or executed: one half
//   unread    calls whose message has not been asked for, of which gRPC holds a little: a quarter
//   records   records that are being sent to readers, and other long requests: a quarter
//
//   MemoryBudget::Charge charge = budget.Take(MemoryUse::kRequests, bytes);
//   if (!charge) return Throttled(ThrottleCause::kCallMemory, "...");
//
// A client that sends its message slowly holds memory for as long as it wants. So each call
// registers a function that ends it while its message arrives (Linger). When another call has
// waited for memory in vain, the slow calls are ended (EndSlow).
//
// Guarantees:
//   1. Take and Await never exceed the share of a use, except for a single charge that is larger
//      than the share while the use holds nothing else.
//   2. Waiting calls get memory in the order in which they came.
//   3. No lock is held while a function of a caller runs.
//
// Thread: any. A Charge belongs to one thread at a time.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum {

enum class MemoryUse : size_t { kRequests, kUnread, kRecords };
inline constexpr size_t kMemoryUses = 3;

// As /metrics names it.
const char* Name(MemoryUse use);

class MemoryBudget {
 public:
  // Memory that a caller holds. The destructor gives it back. Converts to false if it holds none.
  class Charge {
   public:
    Charge() = default;
    Charge(Charge&& other) noexcept { Swap(other); }
    Charge& operator=(Charge&& other) noexcept {
      Charge(std::move(other)).Swap(*this);
      return *this;
    }
    ~Charge() { Release(); }

    explicit operator bool() const { return budget_ != nullptr; }
    size_t bytes() const { return bytes_; }
    // Corrects the size of the charge to `bytes`, even if there is no room for them.
    void Resize(size_t bytes);
    void Release();

   private:
    friend class MemoryBudget;
    Charge(MemoryBudget* budget, MemoryUse use, size_t bytes)
        : budget_(budget), use_(use), bytes_(bytes) {}
    void Swap(Charge& other) noexcept {
      std::swap(budget_, other.budget_);
      std::swap(use_, other.use_);
      std::swap(bytes_, other.bytes_);
    }

    MemoryBudget* budget_ = nullptr;
    MemoryUse use_ = MemoryUse::kRequests;
    size_t bytes_ = 0;
  };
  using Granted = std::function<void(Charge)>;

  explicit MemoryBudget(size_t bytes_max) : bytes_max_(bytes_max) {}
  MemoryBudget(const MemoryBudget&) = delete;
  MemoryBudget& operator=(const MemoryBudget&) = delete;

  // Returns an empty charge if there is no room.
  Charge Take(MemoryUse use, size_t bytes);
  // Charges bytes that are in memory already, even if there is no room for them.
  Charge Hold(MemoryUse use, size_t bytes);

  // Calls `granted` once there is room: before this returns, or later on the thread that frees
  // memory. Returns the number under which the caller waits; 0 if `granted` has been called.
  uint64_t Await(MemoryUse use, size_t bytes, Granted granted);
  // Ends a wait. Returns false if `granted` has been called, or is about to be.
  bool GiveUp(MemoryUse use, uint64_t waiting);

  // Returns how long a refused call should wait before it tries again. Each call gets another time,
  // so that thousands of them do not return together and keep the node busy with refusals.
  Duration RetryDelay(MonoTime now);

  // Registers a call that holds memory while its client sends a message. `end` must end the call;
  // it runs at most once, on any thread, and possibly after Settled. Returns the number to pass to
  // Settled when the message has arrived.
  uint64_t Linger(MonoTime since, std::function<void()> end);
  void Settled(uint64_t lingering);
  // Ends the registered calls that began before `since`.
  void EndSlow(MonoTime since);

  // Changes `charge` to `bytes`, for a stream that waits for its next request, and registers the
  // stream as Linger does. Returns 0, and changes nothing, if there is no room or a call waits.
  uint64_t Idle(Charge* charge, size_t bytes, std::function<void()> end);
  // Makes a call that was registered by Linger count as an idle stream.
  void CountAsIdle(uint64_t lingering);
  // Ends up to `count` idle streams, the oldest first.
  void EndIdle(size_t count);

  size_t ShareOf(MemoryUse use) const;
  size_t Held(MemoryUse use) const;

 private:
  struct Waiting {
    size_t bytes = 0;
    Granted granted;
  };
  struct Lingering {
    MonoTime since;
    std::function<void()> end;
  };

  bool HasRoom(MemoryUse use, size_t bytes) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Takes the waiting calls out of the queue for which there is room, and charges them.
  std::vector<Waiting> TakeServed(MemoryUse use) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Gives memory to waiting calls, after some has been freed.
  void Serve(MemoryUse use) ABSL_LOCKS_EXCLUDED(mutex_);
  void Change(MemoryUse use, size_t before, size_t after) ABSL_LOCKS_EXCLUDED(mutex_);

  const size_t bytes_max_;
  mutable Mutex mutex_;
  std::array<size_t, kMemoryUses> held_ ABSL_GUARDED_BY(mutex_){};
  uint64_t last_number_ ABSL_GUARDED_BY(mutex_) = 0;
  // By use, in the order in which they came. Bounded by the calls that are open.
  std::array<std::map<uint64_t, Waiting>, kMemoryUses> waiting_ ABSL_GUARDED_BY(mutex_);
  // Whether a thread runs Serve now. A call that gets memory may give it back at once, which calls
  // Serve again inside the first one. The inner Serve returns, so that the stack does not grow with
  // the queue, and the outer one looks at the queue again.
  std::array<bool, kMemoryUses> serving_ ABSL_GUARDED_BY(mutex_){};
  // The time at which the last refused call should try again.
  MonoTime last_retry_ ABSL_GUARDED_BY(mutex_);
  // Bounded by the charges.
  std::map<uint64_t, Lingering> lingering_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, Lingering> idle_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum
