// The rules are in node_health.h. Most of them have a memory, because the same fact means different
// things over time: a replica that is behind matters during the start, but later only if it stays
// behind for long. `was_in_step_`, `was_ready_` and `lags_` are that memory.

#include "service/server/health/node_health.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "service/rpc/dispatch/methods.h"

namespace quorum::server {
namespace {

constexpr char kMarginUnknown[] =
    "a partition of this node has no leader, or its leader has not reported yet which voters are "
    "live";

std::string Lines(const std::vector<std::string>& why) {
  return why.empty() ? "" : absl::StrCat(absl::StrJoin(why, "\n"), "\n");
}

std::string JudgeStop(const HealthInputs& inputs) {
  if (!inputs.lost_vital_files.empty()) {
    return "files of the data directory are lost, so this process may hold the last copy of its "
           "records; run `quorumctl backup` first";
  }
  for (const LostSnapshot& lost : inputs.lost_snapshots) {
    if (!lost.has_keys) continue;
    return absl::StrCat("the snapshot of ", lost.topic, ":", lost.index,
                        " is lost, so this process may hold the last copy of its keys; unless a "
                        "peer replaces it, save them with `quorumctl list ",
                        lost.topic[0] == '-' ? "-o json -- " + lost.topic : lost.topic + " -o json",
                        "`, then create the topic again and use `quorumctl import`");
  }
  if (!inputs.margin.has_value()) return kMarginUnknown;
  if (inputs.margin->rests_on_this == 0) return "";
  return absl::StrCat("partitions that lose their majority when this node stops: ",
                      inputs.margin->rests_on_this, "; `quorumctl status` lists them first");
}

}  // namespace

NodeHealth::NodeHealth(Publish publish) : publish_(std::move(publish)) {}

// The names are taken from an update, so that this list cannot differ from what is published.
std::vector<std::string> NodeHealth::Names() {
  std::vector<std::string> names;
  NodeHealth health([&names](const std::string& service, bool) { names.push_back(service); });
  (void)health.Update(HealthInputs());
  std::sort(names.begin(), names.end());
  return names;
}

void NodeHealth::JudgeServing(const HealthInputs& inputs, std::vector<std::string>* why) {
  const bool in_step =
      inputs.caught_up && inputs.in_step >= inputs.assigned && inputs.catching_up == 0;
  lags_ = inputs.lag > (lags_ || !was_in_step_ ? kLagOver : kLagMax);
  was_in_step_ = was_in_step_ || (in_step && !lags_ && !inputs.draining);
  if (!live_) why->push_back("an event loop of the process hangs");
  if (inputs.draining) why->push_back("the node is stopping");
  if (!inputs.refusal.empty()) why->push_back(inputs.refusal);
  if (inputs.catalog_failed) why->push_back("this node cannot apply the metadata log; see the log");
  if (inputs.fenced) {
    why->push_back("a peer does not count this start of the data directory; see the log");
  }
  if (lags_) why->push_back("a replica is far behind its leader");
  if (was_in_step_) return;
  if (!inputs.has_met_cluster) {
    why->push_back(
        "this node was formatted to join a cluster, and has found none through --bootstrap yet. It "
        "never bootstraps one; if the cluster is new, see the log of its first node");
  } else if (!inputs.caught_up) {
    why->push_back(
        "this node has not read the metadata log yet, or this process is not registered there yet");
  } else if (!in_step) {
    why->push_back(absl::StrCat(inputs.in_step, " of ", inputs.assigned,
                                " assigned replicas are open and have caught up with their leaders "
                                "since startup; still catching up: ",
                                inputs.catching_up));
  }
}

void NodeHealth::JudgeStart(const HealthInputs& inputs, std::vector<std::string>* why) const {
  if (was_ready_) return;
  if (inputs.replacing > 0) {
    why->push_back(absl::StrCat("replicas that have not taken the vote of the replaced disk yet: ",
                                inputs.replacing, "; `quorumctl status` says why"));
  }
  if (!inputs.margin.has_value()) {
    why->push_back(kMarginUnknown);
  } else if (inputs.margin->assigned > 0) {
    why->push_back(
        absl::StrCat("partitions of this node that would lose their majority with one more node: ",
                     inputs.margin->assigned, "; `quorumctl status` lists them first"));
  }
}

void NodeHealth::JudgeWeakness(const HealthInputs& inputs, std::vector<std::string>* why) const {
  if (inputs.disk_full) why->push_back("the disk is full, so this node takes no records");
  const bool one_accuser =
      inputs.weakness == raft::Soundness::kUnreachable && inputs.not_reached_by.size() <= 1;
  const Duration patience = one_accuser ? kAccusedByOneMax : kWeakMax;
  const bool weak = inputs.weak > 0 && (!ready_ || inputs.weak_for >= patience);
  if (weak || !was_ready_) {
    for (const NodeId& node : inputs.not_reached_by) {
      why->push_back(absl::StrCat("node ", node.value(),
                                  " has not reached this process; if that lasts, check "
                                  "--advertised-address here, and DNS and the firewall there"));
    }
  }
  if (!weak) return;
  std::string text = absl::StrCat("partitions that cannot rely on the voter here: ", inputs.weak);
  if (inputs.weakness.has_value()) absl::StrAppend(&text, "; it ", raft::Explain(*inputs.weakness));
  why->push_back(std::move(text));
}

void NodeHealth::JudgeConnection(const HealthInputs& inputs, std::vector<std::string> why) {
  if (inputs.cut_off.empty()) {
    cut_off_since_.reset();
  } else {
    cut_off_since_ = cut_off_since_.value_or(inputs.now);
    if (inputs.now - *cut_off_since_ >= kCutOffMax) why.push_back(inputs.cut_off);
  }
  why_not_connected_.Set(Lines(why));
  connected_ = why.empty();
}

bool NodeHealth::Update(const HealthInputs& inputs) {
  live_ = inputs.oldest_round < kStandstill;
  std::vector<std::string> why;
  JudgeServing(inputs, &why);
  const bool serves = why.empty();
  why.insert(why.end(), inputs.faults.begin(), inputs.faults.end());
  if (inputs.loading > 0) {
    why.push_back(absl::StrCat("replicas that are loading a snapshot: ", inputs.loading));
  }
  if (inputs.refilling > 0) {
    why.push_back(absl::StrCat("replicas that are being rebuilt: ", inputs.refilling));
  }
  JudgeWeakness(inputs, &why);
  JudgeStart(inputs, &why);
  JudgeConnection(inputs, why);
  const std::string keeps = JudgeStop(inputs);
  ready_ = why.empty();
  stoppable_ = keeps.empty();
  const bool became_ready = ready_ && !was_ready_;
  was_ready_ = was_ready_ || ready_;
  why_not_ready_.Set(Lines(why));
  why_not_stoppable_.Set(keeps.empty() ? "" : absl::StrCat(keeps, "\n"));
  stop_notice_.Refresh(inputs.now, inputs.draining);
  Say("", live_);
  Say("liveness", live_);
  Say("startup", true);
  Say("readiness", ready_);
  Say("connected", connected_);
  Say("stoppable", stoppable_);
  static const auto* const services = new std::vector<std::string>(ServiceNames());
  for (const std::string& service : *services) {
    if (!absl::StartsWith(service, "grpc."))
      Say(service, IsForClients(service) ? serves : live_.load());
  }
  serves_ = serves;
  return became_ready;
}

void NodeHealth::Say(const std::string& service, bool serving) {
  const auto [said, is_new] = said_.try_emplace(service, serving);
  if (!is_new && said->second == serving) return;
  said->second = serving;
  publish_(service, serving);
}

}  // namespace quorum::server
