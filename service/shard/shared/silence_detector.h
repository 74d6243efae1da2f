// SilenceDetector notices a node that has gone silent long before the fetch timeout does. That
// timeout must stay long, because it also limits fsyncs. A probe needs no disk.
//
//   1. After a third of the timeout without a message, a node gets a probe.
//   2. It is *suspected* after the timeout and one round trip without a message, but not before
//      twice its slowest recent answer. A node that has never answered a probe is not suspected.
//   3. Silence is counted in ticks, so a process that was paused blames nobody.
//   4. A suspicion ends at any message, or after `Rules::suspicion_max`. One silence gets only one.
//   5. The elections after a suspicion keep all nodes busy, so no other silence that begins within
//      kCalmTime counts.
//
// A suspicion only starts a pre-vote, so a wrong one costs no safety.
//
// Thread: any; all shards of a process share one. It has no clock.

#pragma once

#include <chrono>
#include <map>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum {

class SilenceDetector {
 public:
  static constexpr Duration kCalmTime = std::chrono::seconds(30);
  static constexpr int kProbesPerSecondMax = 50;

  struct Rules {
    Duration timeout;
    Duration suspicion_max;
  };
  struct Verdict {
    bool suspected = false;
    // The caller must send a probe, and then call EndProbe.
    bool probes = false;
    MonoTime look_again;
  };

  virtual ~SilenceDetector() = default;

  // Watches `peer` for as long as the calls continue. The simulator adds false suspicions.
  virtual Verdict Look(const ReplicaKey& peer, const Rules& rules, MonoTime now);
  void Hear(const ReplicaKey& peer, MonoTime now);
  void EndProbe(const ReplicaKey& peer, bool answered, MonoTime now);

 private:
  struct Peer {
    void Hear(MonoTime now);

    MonoTime heard_at;
    MonoTime looked_at;
    // The counted time since the probe of the present silence was due.
    std::optional<Duration> overdue = std::nullopt;
    // Of the present silence.
    std::optional<MonoTime> suspected_at = std::nullopt;
    MonoTime probed_at = MonoTime::min();
    bool probing = false;
    std::optional<Duration> round_trip = std::nullopt;
    // The slowest answers of the present minute and of the one before it.
    Duration slowest = Duration::zero();
    Duration slowest_before = Duration::zero();
  };

  void BeginMinute(MonoTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool MaySuspect(const ReplicaKey& key, MonoTime silent_since, MonoTime now)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  std::map<ReplicaKey, Peer> peers_ ABSL_GUARDED_BY(mutex_);
  MonoTime minute_began_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
  // The suspicion that has begun the calm time.
  MonoTime calm_since_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
  ReplicaKey calm_cause_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum
