#include "tests/sim/experiments/timeouts.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/log/record_codec.h"
#include "tests/sim/experiments/lab.h"

namespace quorum::sim {
namespace {

constexpr Duration kMinute = std::chrono::minutes(1);

Lab::Options OptionsOf(const Trial& trial) {
  Lab::Options options;
  options.seed = trial.seed;
  options.timeouts = trial.timeouts;
  options.partitions_per_topic = 3;
  options.weather.round_trip = trial.round_trip;
  if (trial.trouble == Trouble::kLoss) options.weather = {trial.round_trip, 10'000, 10 * kMinute};
  if (trial.trouble == Trouble::kHeavyLoss) options.weather = {trial.round_trip, 50'000, kMinute};
  return options;
}

// Runs `action` again and again, at random moments.
void Repeat(Lab& lab, Duration mean_pause, const std::function<void()>& action) {
  lab.queue().After(lab.prng().Between(Duration::zero(), 2 * mean_pause),
                    [&lab, mean_pause, action] {
                      action();
                      Repeat(lab, mean_pause, action);
                    });
}

void AppendOne(Lab& lab, PartitionId partition) {
  shard::Shard* leader = lab.node(lab.leads().at(partition).node).shard();
  if (leader == nullptr) return;
  RecordsBuilder builder;
  builder.Add(RecordFields());
  shard::AppendCall call;
  call.partition = partition;
  call.draft = builder.Finish(0);
  call.done = [](const shard::AppendResult&) {};
  (void)leader->Post(std::move(call));
}

void BeginTrouble(Lab& lab, Trouble trouble) {
  if (trouble == Trouble::kIdle) return;
  for (const auto& entry : lab.leads()) {
    if (entry.first == kMetadataPartition) continue;
    Repeat(lab, std::chrono::seconds(1), [&lab, id = entry.first] { AppendOne(lab, id); });
  }
  if (trouble != Trouble::kDiskStalls && trouble != Trouble::kPauses) return;
  for (const auto& node : lab.nodes()) {
    Repeat(lab, kMinute, [&lab, trouble, node = node.get()] {
      const Duration least = std::chrono::milliseconds(50 << lab.prng().Below(6));
      const Duration length = lab.prng().Between(least, 2 * least);
      if (trouble == Trouble::kPauses) {
        node->Pause(length);
      } else {
        node->StallDisk(length);
      }
    });
  }
}

double InMilliseconds(Duration time) { return static_cast<double>(time.count()) / 1e6; }

std::string NameSetting(const std::vector<raft::Config>& nodes) {
  std::vector<std::string> names;
  for (const raft::Config& node : nodes) {
    names.push_back(absl::StrCat(
        InMilliseconds(node.fetch_timeout), "/", InMilliseconds(node.election_timeout), "/",
        InMilliseconds(node.election_backoff_max), "/", InMilliseconds(node.request_timeout), "/",
        InMilliseconds(node.fetch_max_wait)));
  }
  const bool equal = std::equal(names.begin() + 1, names.end(), names.begin());
  return equal ? names.front() : absl::StrJoin(names, ", ");
}

std::string ShowDeaths(const std::vector<Duration>& times) {
  if (times.empty()) return "no leader";
  const auto seconds = [&](size_t percent) {
    return InMilliseconds(times[(times.size() - 1) * percent / 100]) / 1000;
  };
  return absl::StrFormat("%.2f / %.2f", seconds(50), seconds(99));
}

}  // namespace

raft::Config ScaledTimeouts(Duration fetch_timeout) {
  raft::Config config;
  const auto ms = [](Duration time) { return time / std::chrono::milliseconds(1); };
  for (Duration* time : {&config.election_timeout, &config.election_backoff_max,
                         &config.request_timeout, &config.fetch_max_wait}) {
    *time = *time * ms(fetch_timeout) / ms(config.fetch_timeout);
  }
  config.fetch_timeout = fetch_timeout;
  return config;
}

std::optional<double> CountNeedlessElections(const Trial& trial, Duration length) {
  Lab lab(OptionsOf(trial));
  if (!lab.Found()) return std::nullopt;
  const uint64_t before = lab.elections();
  BeginTrouble(lab, trial.trouble);
  lab.RunFor(length);
  const double hours = InMilliseconds(length) / InMilliseconds(60 * kMinute);
  return static_cast<double>(lab.elections() - before) / hours /
         static_cast<double>(lab.leads().size());
}

std::vector<Duration> TimeSilentDeaths(const Trial& trial, uint32_t deaths) {
  Lab lab(OptionsOf(trial));
  if (!lab.Found()) return {};
  BeginTrouble(lab, trial.trouble);
  std::vector<Duration> times;
  for (uint32_t death = 0; death < deaths; ++death) {
    lab.RunFor(lab.prng().Between(kMinute / 20, kMinute / 10));
    const std::map<PartitionId, Lab::Lead> before = lab.leads();
    const auto chosen = static_cast<int64_t>(lab.prng().Below(before.size()));
    const NodeId victim = std::next(before.begin(), chosen)->second.node;
    const WorldTime died_at = lab.queue().now();
    lab.node(victim).LosePower();
    std::map<PartitionId, Duration> led_after;
    const auto all_led = [&] {
      bool all = true;
      for (const auto& [partition, lead] : lab.leads()) {
        all = all && lead.node != victim;
        if (before.at(partition).node != victim || lead.node == victim) continue;
        led_after.emplace(partition, lead.since - died_at);
      }
      return all;
    };
    if (!lab.RunUntil(kMinute, all_led)) return {};
    for (const auto& [partition, time] : led_after) times.push_back(time);
    lab.node(victim).Start();
    if (!lab.RunUntil(kMinute, [&] { return lab.IsReady(victim); })) return {};
  }
  std::sort(times.begin(), times.end());
  return times;
}

void RunTimeouts(const TimeoutsPlan& plan, std::ostream& out) {
  out << "Seconds from a silent death to a new leader, p50 / p99, and needless elections of a "
         "partition in an hour.\n\n"
         "| round trip, ms | fetch/election/back-off/request/wait, ms | death | death, 1 % loss "
         "| idle | 1 % loss | 5 % loss | disk stalls | pauses |\n"
         "| --- | --- | --- | --- | --- | --- | --- | --- | --- |\n";
  for (const Duration round_trip : plan.round_trips) {
    for (const std::vector<raft::Config>& setting : plan.settings) {
      out << "| " << InMilliseconds(round_trip) << " | " << NameSetting(setting) << " |";
      for (const Trouble trouble : {Trouble::kNone, Trouble::kLoss}) {
        const Trial trial{plan.seed, round_trip, setting, trouble};
        out << ' ' << ShowDeaths(TimeSilentDeaths(trial, plan.deaths)) << " |";
      }
      for (const Trouble trouble : {Trouble::kIdle, Trouble::kLoss, Trouble::kHeavyLoss,
                                    Trouble::kDiskStalls, Trouble::kPauses}) {
        const std::optional<double> rate = CountNeedlessElections(
            {plan.seed, round_trip, setting, trouble}, plan.minutes * kMinute);
        out << ' ' << (rate.has_value() ? absl::StrFormat("%.1f", *rate) : "no leader") << " |";
      }
      out << std::endl;
    }
  }
}

}  // namespace quorum::sim
