#include "tests/sim/world/statistics.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <iterator>
#include <limits>
#include <optional>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/check.h"

namespace quorum::sim {
namespace {

constexpr uint64_t kOptional = std::numeric_limits<uint64_t>::max();

struct CounterName {
  const char* name;
  // A run of at least so many seeds fails if this counter is zero at its end.
  uint64_t seen_within = kSeedsThatSeeMost;
  // Merge takes the highest value of all processes instead of their sum.
  bool highest = false;
  // For seeds that leave checks out: their highest share of all seeds. It is at least one and a
  // half times the measured share, in seeds with or without members.
  std::optional<double> share_max = std::nullopt;
};

constexpr CounterName Limited(const char* name, double share_max) {
  return {name, kOptional, false, share_max};
}

// By the Chernoff bound, `count` or more of `seeds` have a probability of at most e^-surprise if
// each seed counts with the probability `share_max`.
bool IsClearlyAbove(uint64_t count, uint64_t seeds, double share_max) {
  constexpr double kSurpriseMax = 14;
  const auto hits = static_cast<double>(count);
  const auto all = static_cast<double>(seeds);
  if (hits <= share_max * all) return false;
  double surprise = hits * std::log(hits / (share_max * all));
  if (count < seeds) surprise += (all - hits) * std::log((all - hits) / ((1 - share_max) * all));
  return surprise > kSurpriseMax;
}

constexpr CounterName kNames[] = {
    {"seeds"},
    {"events"},
    {"rounds"},
    {"elections"},
    {"votes refused"},
    {"resignations asked for"},
    {"shutdowns handed over"},
    {"truncations"},
    {"truncations over several epochs", kSeedsThatSeeAll},
    {"committed records"},
    {"appends committed"},
    {"appends refused"},
    {"appends unknown"},
    {"appends forwarded by another node"},
    {"unknown appends found committed"},
    {"unknown appends not committed"},
    {"batches read"},
    {"describes"},
    {"linearizable answers"},
    {"crashes"},
    {"crashes with lost data"},
    {"power cuts"},
    {"restarts"},
    {"pauses"},
    {"link cuts"},
    {"requests lost"},
    {"answers lost after execution"},
    {"requests duplicated"},
    {"calls whose connection broke"},
    {"connections refused"},
    {"leaders whose process was found to have ended"},
    {"fetch sessions ended"},
    {"responses with records that were sent ahead"},
    {"stuck disks"},
    {"write sets in flight on one disk, at most", kSeedsThatSeeMost, true},
    {"quarantines"},
    {"wiped disks"},
    {"topics created"},
    {"topics deleted"},
    {"registrations"},
    {"controller changes"},
    {"replicas born"},
    {"late births of initial voters"},
    {"replicas buried"},
    {"observers moved", kSeedsThatSeeAll},
    {"producer ids"},
    {"batches of producers"},
    {"duplicates answered"},
    {"names bound"},
    {"fenced appends"},
    {"producers forgotten"},
    {"conditional appends"},
    {"conditional appends beside other keys"},
    {"gets checked"},
    {"reads of keys checked", kOptional},
    {"txns checked", kOptional},
    {"compressed batches stored", kOptional},
    {"writes of owners", kOptional},
    {"writes of replaced owners", kOptional},
    {"commits with if_owner", kOptional},
    {"refusals by if_owner", kOptional},
    {"failed conditions checked", kOptional},
    {"watched maps checked", kOptional},
    {"expiries checked", kOptional},
    {"turns at a lock taken", kOptional},
    {"holds of a lock", kOptional},
    {"batches consumed", kOptional},
    {"positions stored", kOptional},
    {"consumers resumed at rest", kOptional},
    {"histories checked", kOptional},
    {"folds at the limit of a history", kOptional},
    {"losses of a history", kOptional},
    {"conditional appends refused"},
    {"conditional batches of producers"},
    {"conditional batches refused"},
    {"conditional duplicates answered"},
    {"batches refused for their leader epoch"},
    {"stalled controllers"},
    {"clock changes"},
    {"leaders deposed in silence"},
    {"full disks"},
    {"appends refused for lack of room"},
    {"attempts given up"},
    {"forged messages"},
    {"misrouted requests"},
    {"pieces of batches"},
    {"nodes moved to other addresses"},
    {"directories that have forgotten something"},
    {"directories refused permanently", kSeedsThatSeeAll},
    {"upgrades with older topics"},
    {"topics altered"},
    {"points"},
    {"prefixes trimmed"},
    {"installations"},
    {"installations of the catalog"},
    {"folds"},
    {"folds adopted"},
    {"deletions by age"},
    {"deletions by size"},
    {"deletions on request"},
    {"uploads adopted"},
    {"uploads abandoned"},
    {"uploads fenced"},
    {"partitions restored"},
    {"refills"},
    {"refills demanded"},
    {"readers reset"},
    {"tables compared"},
    {"ages of reads checked"},
    {"records of tails"},
    {"tails reset"},
    {"snapshots of tails"},
    {"messages relayed to tails"},
    {"downloads disturbed"},
    {"kills while a start changes"},
    {"images damaged"},
    {"folds skewed"},
    {"images without room"},
    {"alarms about clocks"},
    {"voter changes completed"},
    {"voter changes of the catalog"},
    {"voter sets truncated"},
    {"hand-overs before a removal"},
    {"leaderships asked back"},
    {"running plans replaced"},
    {"plans cancelled"},
    {"plans refused during a creation"},
    {"removed replicas buried"},
    {"buried replicas returned"},
    {"lost disks replaced"},
    {"replaced disks refused", kSeedsThatSeeAll},
    {"nodes drained"},
    {"nodes removed"},
    {"voter changes disturbed"},
    {"leaders killed in a voter change"},
    {"requests of older starts refused"},
    {"trials of isolation"},
    {"voters added during linearizable questions"},
    {"partitions recovered from a lost majority"},
    {"recoveries that gave up committed records", kSeedsThatSeeAll},
    {"readers told of lost records", kOptional},
    {"recoveries of the catalog"},
    {"topics found that a recovered catalog lacked", kOptional},
    {"replicas superseded", kSeedsThatSeeAll},
    {"superseded logs discarded", kSeedsThatSeeAll},
    {"elections of an old majority", kSeedsThatSeeAll},
    {"node ids generated"},
    {"node ids told again"},
    {"nodes that ran under a generated id"},
    {"damaged rows that make a directory unusable"},
    {"damaged rows of replicas"},
    {"damaged rows of voters", kSeedsThatSeeAll},
    {"third voters hidden by damage", kSeedsThatSeeAll},
    {"refused disks left alone with an unaware voter", kSeedsThatSeeAll},
    {"seeds without a trim before their last step", kOptional},
    Limited("seeds that ended early", 0.05),
    Limited("ended early, because the catalog is lost", 0.04),
    Limited("ended early, because a base repeats an id", 0.003),
    Limited("ended early, because a generation is repeated", 0.003),
    Limited("ended early, because an old majority leads the catalog", 0.003),
    Limited("ended early, because a forgotten topic exists again", 0.005),
    Limited("ended early, because a majority folds wrongly", 0.02),
    Limited("seeds that deleted a lost topic in order to pass", 0.11),
    Limited("seeds that deleted a topic whose corrupt logs were not rebuilt", 0.01),
    Limited("seeds that lost too many disks and checked only P6", 0.06),
    {"seeds run twice for their hash", kOptional},
    {"seeds with members"},
    {"coordinators"},
    {"new coordinators of groups at rest"},
    {"grants"},
    {"grants to a ready standby"},
    {"grants revoked"},
    {"grants taken"},
    {"claims kept"},
    {"claims refused"},
    {"false claims"},
    {"bindings whose condition failed"},
    {"bindings committed after their deadline", kSeedsThatSeeAll},
    {"relays lost"},
    {"streams closed by members"},
    {"silent members dropped"},
    {"members replaced"},
    {"members that left"},
    {"batches of owners"},
    {"owners fenced"},
    {"leases checked"},
};
static_assert(std::size(kNames) == static_cast<size_t>(Counter::kCount));

}  // namespace

const char* Name(Counter counter) { return kNames[static_cast<size_t>(counter)].name; }

void Statistics::Max(Counter counter, uint64_t value) {
  uint64_t& known = values_[static_cast<size_t>(counter)];
  known = std::max(known, value);
}

Duration Statistics::CostMedian() const {
  if (costs_.empty()) return Duration::zero();
  std::vector<Duration> sorted = costs_;
  const auto middle = sorted.begin() + static_cast<std::ptrdiff_t>(sorted.size() / 2);
  std::nth_element(sorted.begin(), middle, sorted.end());
  return *middle;
}

Duration Statistics::CostMax() const {
  return costs_.empty() ? Duration::zero() : *std::max_element(costs_.begin(), costs_.end());
}

void Statistics::Merge(const Statistics& other) {
  for (size_t i = 0; i < values_.size(); ++i) {
    values_[i] =
        kNames[i].highest ? std::max(values_[i], other.values_[i]) : values_[i] + other.values_[i];
  }
  costs_.insert(costs_.end(), other.costs_.begin(), other.costs_.end());
}

std::string Statistics::Encode() const {
  std::string text = absl::StrJoin(values_, " ");
  for (const Duration cost : costs_) absl::StrAppend(&text, " ", cost.count());
  return text;
}

Statistics Statistics::Decode(const std::string& text) {
  Statistics statistics;
  const std::vector<std::string> numbers = absl::StrSplit(text, ' ');
  CHECK_GE(numbers.size(), statistics.values_.size());
  for (size_t i = 0; i < numbers.size(); ++i) {
    uint64_t number = 0;
    CHECK(absl::SimpleAtoi(numbers[i], &number)) << numbers[i];
    if (i < statistics.values_.size()) {
      statistics.values_[i] = number;
    } else {
      statistics.AddCost(Duration(static_cast<int64_t>(number)));
    }
  }
  return statistics;
}

void Statistics::Print(std::ostream& out) const {
  constexpr size_t kColumnsMax = 100;
  std::string line;
  for (size_t i = 0; i < values_.size(); ++i) {
    if (kNames[i].share_max.has_value()) continue;
    std::string entry = absl::StrCat(kNames[i].name, " ", values_[i]);
    entry += i + 1 < values_.size() ? "," : ".";
    if (line.size() + 1 + entry.size() > kColumnsMax) {
      out << line << '\n';
      line.clear();
    }
    if (!line.empty()) line += ' ';
    line += entry;
  }
  const auto seconds = [](Duration cost) { return std::chrono::duration<double>(cost).count(); };
  out << line << '\n'
      << "CPU seconds of a seed: median " << seconds(CostMedian()) << ", at most "
      << seconds(CostMax()) << '\n';
  for (size_t i = 0; i < values_.size(); ++i) {
    if (!kNames[i].share_max.has_value()) continue;
    out << kNames[i].name << ": " << values_[i] << " (limit " << 100 * *kNames[i].share_max
        << " % of the seeds)\n";
  }
}

std::vector<const char*> Statistics::Missing(uint64_t seeds) const {
  std::vector<const char*> missing;
  // Seeds with members have less of everything else, so each kind of run has its own counters.
  const bool of_members = Get(Counter::kMemberSeeds) >= seeds;
  for (size_t i = 0; i < values_.size(); ++i) {
    if (of_members != (i >= static_cast<size_t>(Counter::kMemberSeeds))) continue;
    if (seeds >= kNames[i].seen_within && values_[i] == 0) missing.push_back(kNames[i].name);
  }
  return missing;
}

std::vector<const char*> Statistics::TooFrequent() const {
  std::vector<const char*> frequent;
  for (size_t i = 0; i < values_.size(); ++i) {
    const std::optional<double> share_max = kNames[i].share_max;
    if (share_max.has_value() && IsClearlyAbove(values_[i], Get(Counter::kSeeds), *share_max)) {
      frequent.push_back(kNames[i].name);
    }
  }
  return frequent;
}

}  // namespace quorum::sim
