#include "tests/sim/clients/applicants.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/format_level.h"

namespace quorum::sim {

using controller::ControllerError;

void Applicants::Start() {
  if (!world_.options.generated_ids) return;
  for (const auto& node : nodes_) {
    if (node->vacant()) Add();
  }
  AddSometimes();
}

void Applicants::Add() {
  ++pending_;
  const Duration delay = prng_.Between(Duration::zero(), 20 * world_.options.raft.election_timeout);
  world_.queue.After(delay, [this, directory = DrawDirectory()] { Ask({directory}, {}); });
}

// A later applicant must not take the id of a node that has yet to join.
void Applicants::AddSometimes() {
  const Duration pause = prng_.Between(Duration::zero(), 10 * world_.options.raft.election_timeout);
  world_.queue.After(pause, [this] {
    if (stopped_) return;
    const auto is_vacant = [](const auto& node) { return node->vacant(); };
    if (std::none_of(nodes_.begin(), nodes_.end(), is_vacant)) Add();
    AddSometimes();
  });
}

Epoch Applicants::NewestRecovery() const {
  return world_.oracle.partitions().at(kMetadataPartition).recovered_in;
}

void Applicants::Ask(const Applicant& applicant, const std::optional<ReplicaKey>& controller) {
  const controller::NodeIdRequest request{applicant.directory, world_.options.lanes,
                                          kFormatLevelMax};
  world_.network.CallController(kOutside,
                                controller.value_or(nodes_[prng_.Below(nodes_.size())]->key()),
                                request, world_.options.topics.deadline_max,
                                [this, applicant, after = NewestRecovery()](const auto& result) {
                                  OnAnswer(applicant, after, result);
                                });
}

void Applicants::OnAnswer(Applicant applicant, Epoch asked_after,
                          const std::optional<controller::ControllerResult>& result) {
  if (result.has_value() && result->error == ControllerError::kFencedIncarnation) {
    return world_.failure.Report("ids", "a new directory is fenced: ", result->message);
  }
  if (result.has_value() && result->error == ControllerError::kNone) {
    const ReplicaKey key{result->node, applicant.directory};
    if (!world_.catalog.HasNamed(key)) {
      return world_.failure.Report("ids", ToText(key), " is told its id, which is not committed");
    }
    // A recovery of the catalog may have lost the first answer.
    if (applicant.told.value_or(key.id) != key.id && applicant.told_after == NewestRecovery()) {
      return world_.failure.Report("ids", ToText(key), " had got the id ", applicant.told->value());
    }
    if (applicant.told.has_value()) world_.statistics.Add(Counter::kNodeIdsRepeated);
    if (prng_.Chance(600'000)) return Store(key);
    applicant.told = key.id;
    applicant.told_after = asked_after;
  }
  const std::optional<ReplicaKey> named = result.has_value() ? result->hint.leader : std::nullopt;
  world_.queue.After(prng_.Between(Duration::zero(), world_.options.raft.election_timeout / 2),
                     [this, applicant, named] { Ask(applicant, named); });
}

void Applicants::Store(const ReplicaKey& key) {
  world_.tracer.Note(NodeId(0), absl::StrCat(ToText(key), " stores its generated id"));
  --pending_;
  for (const auto& node : nodes_) {
    if (!node->vacant()) continue;
    if (node->id() == key.id) {
      world_.statistics.Add(Counter::kGeneratedNodes);
      node->Occupy(key.directory);
    } else if (pending_ == 0) {
      // A recovered catalog has skipped this id. The operator formats the node with it.
      node->Occupy(DrawDirectory());
    }
  }
}

}  // namespace quorum::sim
