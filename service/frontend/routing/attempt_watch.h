// AttemptWatch decides the race between the answer of a leader and the election of its successor. A
// silent leader never answers. A timeout would also end attempts that are merely slow, and start
// their work over.
//
//   const auto attempt = watch.Add(partition, target, GiveUp::kIfReplaced, try_elsewhere);
//   Send([attempt](Answer answer) { if (attempt->Claim()) Use(answer); });
//
// One timer serves all attempts, and runs only while there are any.
//
// Thread: any.

#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "base/time.h"
#include "service/shard/api/replica_status.h"

namespace quorum::frontend {

struct ClientParts;

// When an attempt ends without its answer. Its own partition must have another leader by then.
enum class GiveUp {
  kIfReplaced,
  // The old leader must also be silent. This is for a write that cannot be repeated: after a
  // planned move, its answer is still to come. A node without a replica suspects nobody, so an old
  // leader that leaves a probe unanswered counts as silent too.
  kIfReplacedAndSilent,
  // The old leader must also be suspected, or be this node with a hung disk. This is for a stream
  // or a long poll, which is never overdue, and so must cause no questions or probes.
  kIfReplacedAndSuspected,
};

class AttemptWatch {
  class Loop;

 public:
  // It is watched until it is claimed or destroyed.
  class Attempt {
   public:
    // Returns false if the answer is too late.
    bool Claim() { return Take() != nullptr; }

   private:
    friend AttemptWatch;
    friend Loop;

    std::function<void()> Take() {
      return decided_.exchange(true) ? nullptr : std::exchange(on_replaced_, nullptr);
    }

    PartitionId partition_;
    NodeId target_;
    GiveUp rule_ = GiveUp::kIfReplaced;
    shard::LeaderHint first_hint_;
    MonoTime began_;
    std::function<void()> on_replaced_;
    std::atomic<bool> decided_ = false;
    std::atomic<bool> probe_failed_ = false;
    // Only the timer uses these two.
    MonoTime replaced_at_ = kNever;
    MonoTime probes_at_ = MonoTime::min();
  };

  // Looks at the attempts after each `pause`. `parts` must outlive this object.
  AttemptWatch(ClientParts& parts, Duration pause);
  ~AttemptWatch();
  AttemptWatch(const AttemptWatch&) = delete;
  AttemptWatch& operator=(const AttemptWatch&) = delete;

  // `target` may be this node. `on_replaced` runs unless Claim comes first.
  std::shared_ptr<Attempt> Add(PartitionId partition, NodeId target, GiveUp rule,
                               std::function<void()> on_replaced);

  // Returns the completion for an attempt. `done` gets its answer, or else `unanswered`. It is then
  // destroyed, so that a call which has ended does not stay in memory until the attempt times out.
  template <typename Done, typename... Answer>
  auto Guard(PartitionId partition, NodeId target, GiveUp rule, Done done, Answer... unanswered) {
    const auto kept = std::make_shared<Done>(std::move(done));
    return
        [attempt = Add(partition, target, rule, [kept, unanswered...] { (*kept)(unanswered...); }),
         weak = std::weak_ptr<Done>(kept)](auto&&... answer) {
          const std::shared_ptr<Done> alive = weak.lock();
          if (attempt->Claim()) (*alive)(std::forward<decltype(answer)>(answer)...);
        };
  }

 private:
  ClientParts& parts_;
  const std::shared_ptr<Loop> loop_;
};

}  // namespace quorum::frontend
