#include "tests/sim/experiments/lab.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/cluster/voter_set.h"

namespace quorum::sim {
namespace {

constexpr size_t kFounders = 3;
constexpr Duration kFoundingStepMax = std::chrono::minutes(1);

}  // namespace

Lab::Lab(const Options& options)
    : options_(options),
      prng_(options.seed),
      network_(&queue_, options.weather, prng_.Fork("network")),
      world_{queue_, network_, nodes_,
             [this](NodeId node, PartitionId partition, const raft::TraceEvent& event) {
               OnTrace(node, partition, event);
             },
             options.racks} {
  CHECK_GE(options.timeouts.size(), kFounders);
  for (const raft::Config& timeouts : options.timeouts) {
    const NodeId id(static_cast<int32_t>(nodes_.size() + 1));
    nodes_.push_back(std::make_unique<LabNode>(&world_, id, timeouts, prng_.Fork("node")));
  }
}

void Lab::OnTrace(NodeId node, PartitionId partition, const raft::TraceEvent& event) {
  const auto elected = elected_.find(partition);
  const bool known = elected != elected_.end();
  const Lead lead{node, event.epoch, queue_.now()};
  if (event.kind == raft::TraceKind::kTransition && event.to == raft::RoleKind::kLeader) {
    CHECK(!known || elected->second.epoch != event.epoch) << "an epoch has two leaders";
    if (known) ++elections_;
    if (!known || elected->second.epoch < event.epoch) elected_[partition] = lead;
  } else if (event.kind == raft::TraceKind::kHighWatermark && known &&
             elected->second.node == node && elected->second.epoch == event.epoch) {
    Lead& newest = leads_.try_emplace(partition, lead).first->second;
    if (newest.epoch < event.epoch) newest = lead;
  }
}

void Lab::RunFor(Duration length) {
  bool over = false;
  queue_.After(length, [&over] { over = true; });
  while (!over) queue_.RunNext();
}

bool Lab::RunUntil(Duration limit, const std::function<bool()>& reached) {
  const WorldTime end = queue_.now() + limit;
  while (!reached()) {
    if (queue_.now() >= end) return false;
    RunFor(std::chrono::milliseconds(20));
  }
  return true;
}

bool Lab::IsReady(NodeId id) {
  const controller::NodeController* controller = node(id).controller();
  if (controller == nullptr || !controller->caught_up() || !controller->registered()) return false;
  bool led = true;
  node(id).shard()->ForEach(
      [&led](PartitionId, const raft::Replica& replica) { led = led && replica.HearsLeader(); });
  return led;
}

// Repeats the call, because the controller may change, or may not have heard all nodes yet.
bool Lab::CreateTopic(uint32_t number) {
  controller::TopicCreation creation;
  creation.name = absl::StrCat("topic-", number);
  creation.partitions = options_.partitions_per_topic;
  creation.replicas = 3;
  const auto asking = std::make_shared<bool>(false);
  return RunUntil(kFoundingStepMax, [&] {
    controller::NodeController& controller = *node(leads_.at(kMetadataPartition).node).controller();
    if (controller.view().FindTopic(creation.name) != nullptr) return true;
    if (std::exchange(*asking, true)) return false;
    controller.ServeClient(creation,
                           [asking](const controller::ControllerResult&) { *asking = false; });
    return false;
  });
}

bool Lab::Found() {
  std::vector<Voter> founders;
  for (size_t i = 0; i < kFounders; ++i) founders.push_back({nodes_[i]->key(), ""});
  for (size_t i = 0; i < nodes_.size(); ++i) {
    nodes_[i]->Format(i < kFounders ? std::make_optional(VoterSet(founders)) : std::nullopt);
  }
  for (const auto& node : nodes_) node->Start();
  const auto all_registered = [this] {
    return std::all_of(nodes_.begin(), nodes_.end(),
                       [](const auto& node) { return node->controller()->registered(); });
  };
  if (!RunUntil(kFoundingStepMax, all_registered)) return false;
  for (uint32_t number = 0; number < options_.topics; ++number) {
    if (!CreateTopic(number)) return false;
  }
  const size_t partitions = size_t{options_.topics} * options_.partitions_per_topic;
  return RunUntil(kFoundingStepMax, [&] { return leads_.size() > partitions; });
}

}  // namespace quorum::sim
