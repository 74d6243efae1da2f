// SimSilence is a node's SilenceDetector, which also suspects healthy nodes at random.

#pragma once

#include <cstdint>
#include <map>

#include "base/prng.h"
#include "service/shard/shared/silence_detector.h"

namespace quorum::sim {

class SimSilence final : public SilenceDetector {
 public:
  // Each look begins a false suspicion with this chance, until `healed` is true.
  SimSilence(uint64_t false_ppm, const bool* healed, Prng prng)
      : false_ppm_(false_ppm), healed_(*healed), prng_(prng) {}

  Verdict Look(const ReplicaKey& peer, const Rules& rules, MonoTime now) override {
    Verdict verdict = SilenceDetector::Look(peer, rules, now);
    if (healed_) return verdict;
    MonoTime& until = false_until_[peer];
    if (prng_.Chance(false_ppm_)) until = now + prng_.Between(Duration(1), rules.suspicion_max);
    verdict.suspected |= now < until;
    return verdict;
  }

 private:
  const uint64_t false_ppm_;
  const bool& healed_;
  Prng prng_;
  std::map<ReplicaKey, MonoTime> false_until_;
};

}  // namespace quorum::sim
