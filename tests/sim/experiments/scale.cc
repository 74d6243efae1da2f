#include "tests/sim/experiments/scale.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>

#include "absl/strings/str_format.h"
#include "base/check.h"
#include "tests/sim/experiments/lab.h"

namespace quorum::sim {
namespace {

constexpr Duration kPhase = std::chrono::seconds(10);
constexpr Duration kScaleStepMax = std::chrono::minutes(1);

double InSeconds(Duration time) { return std::chrono::duration<double>(time).count(); }

PhaseCounts Measure(Lab& lab, const std::function<void()>& phase) {
  (void)lab.network().TakeTraffic();
  for (const auto& node : lab.nodes()) (void)node->TakeCatalogBytes();
  const WorldTime begin = lab.queue().now();
  const uint64_t elections = lab.elections();
  phase();
  const double seconds = InSeconds(lab.queue().now() - begin);
  const auto add = [&](double value, Spread* spread) {
    spread->mean += value / static_cast<double>(lab.nodes().size());
    spread->max = std::max(spread->max, value);
  };
  PhaseCounts counts;
  for (const auto& [id, traffic] : lab.network().TakeTraffic()) {
    add(static_cast<double>(traffic.calls) / seconds, &counts.calls_per_second);
    add(static_cast<double>(traffic.connections), &counts.connections);
    add(static_cast<double>(lab.node(id).TakeCatalogBytes()), &counts.catalog_bytes);
  }
  counts.elections = lab.elections() - elections;
  return counts;
}

// A node is down for a second, and the restarts are a third of a phase apart at least.
void RestartLastThree(Lab& lab) {
  for (size_t i = lab.nodes().size() - 3; i < lab.nodes().size(); ++i) {
    LabNode& node = *lab.nodes()[i];
    const WorldTime next = lab.queue().now() + kPhase / 3;
    node.Stop();
    CHECK(lab.RunUntil(kScaleStepMax, [&] { return node.shard() == nullptr; }));
    lab.RunFor(std::chrono::seconds(1));
    node.Start();
    CHECK(lab.RunUntil(kScaleStepMax,
                       [&] { return lab.queue().now() >= next && lab.IsReady(node.key().id); }));
  }
}

Duration KillController(Lab& lab) {
  const WorldTime begin = lab.queue().now();
  const NodeId victim = lab.leads().at(kMetadataPartition).node;
  lab.node(victim).LosePower();
  const auto knows_next = [victim](const auto& node) {
    if (node->key().id == victim) return true;
    const auto& leader = node->shard()->Find(kMetadataPartition)->election().leader;
    return leader.has_value() && leader->id != victim;
  };
  CHECK(lab.RunUntil(kScaleStepMax, [&] {
    return std::all_of(lab.nodes().begin(), lab.nodes().end(), knows_next);
  }));
  const Duration known_after = lab.queue().now() - begin;
  lab.RunFor(std::max(kPhase - known_after, Duration::zero()));
  return known_after;
}

std::string ShowSpread(const Spread& spread, double unit = 1) {
  return absl::StrFormat("%.0f / %.0f", spread.mean / unit, spread.max / unit);
}

}  // namespace

ScaleCounts CountAtScale(const ScalePlan& plan, uint32_t nodes) {
  Lab::Options options;
  options.seed = plan.seed;
  options.weather.round_trip = std::chrono::microseconds(500);
  options.timeouts.resize(nodes);
  options.racks = plan.racks;
  options.topics = nodes;
  options.partitions_per_topic = plan.partitions_per_node;
  Lab lab(options);
  ScaleCounts counts;
  counts.founding = Measure(lab, [&] {
    CHECK(lab.Found());
    lab.RunFor(kPhase);
  });
  counts.idle = Measure(lab, [&] { lab.RunFor(kPhase); });
  counts.restarts = Measure(lab, [&] { RestartLastThree(lab); });
  lab.RunFor(kPhase / 2);
  counts.death = Measure(lab, [&] { counts.controller_known_after = KillController(lab); });
  return counts;
}

void RunScale(const ScalePlan& plan, std::ostream& out) {
  std::vector<ScaleCounts> columns;
  out << "Each node has " << 3 * plan.partitions_per_node << " replicas.\n\n"
      << "| mean / busiest node |";
  for (const uint32_t nodes : plan.nodes) {
    out << ' ' << nodes << " nodes |" << std::flush;
    columns.push_back(CountAtScale(plan, nodes));
  }
  const auto row = [&](const std::string& name, const auto& cell) {
    out << "\n| " << name << " |";
    for (const ScaleCounts& counts : columns) out << ' ' << cell(counts) << " |";
  };
  using Counts = const ScaleCounts&;
  row("---", [](Counts) { return "---"; });
  row("founding: catalog, KiB",
      [](Counts c) { return ShowSpread(c.founding.catalog_bytes, 1024); });
  const auto rows = [&](const std::string& name, PhaseCounts ScaleCounts::* phase) {
    row(name + ": calls a second",
        [=](Counts c) { return ShowSpread((c.*phase).calls_per_second); });
    row(name + ": connections", [=](Counts c) { return ShowSpread((c.*phase).connections); });
    row(name + ": catalog, bytes", [=](Counts c) { return ShowSpread((c.*phase).catalog_bytes); });
    row(name + ": elections, in all", [=](Counts c) { return (c.*phase).elections; });
  };
  rows("idle", &ScaleCounts::idle);
  rows("three restarts", &ScaleCounts::restarts);
  rows("controller dies", &ScaleCounts::death);
  row("all know the next one after, s",
      [](Counts c) { return absl::StrFormat("%.1f", InSeconds(c.controller_known_after)); });
  out << std::endl;
}

}  // namespace quorum::sim
