#include "tests/sim/clients/growers.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/call_error.h"
#include "service/rpc/peer_calls.h"

namespace quorum::sim {

Growers::Growers(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes,
                 const Faults* faults, Prng prng)
    : world_(*world), nodes_(*nodes), faults_(*faults), prng_(prng), calls_(world) {
  Tick();
}

void Growers::Tick() {
  if (stopped_) return;
  const Duration election = world_.options.raft.election_timeout;
  world_.queue.After(prng_.Between(election / 2, 2 * election), [this] { Tick(); });
  const auto& topics = world_.catalog.catalog().topics();
  if (topics.empty()) return;
  const controller::Topic& topic =
      std::next(topics.begin(), static_cast<int64_t>(prng_.Below(topics.size())))->second;
  Probe(topic);
  // The interesting changes are those that a recovery loses.
  if (!prng_.Chance(faults_.awaits_recovery() ? 600'000 : 120'000)) return;
  for (const auto& node : nodes_) {
    if (!node->up() || node->forgetful()) continue;
    if (node->controller()->leads()) {
      Grow(topic, *node);
    } else if (prng_.Chance(300'000)) {
      node->StallController(prng_.Between(election, 6 * election));
    }
  }
}

void Growers::Grow(const controller::Topic& topic, SimNode& leader) {
  controller::TopicAlteration change{
      topic.name, topic.id, {}, leader.clock().Now() + world_.options.topics.deadline_max};
  if (world_.options.voters.moves() && prng_.Chance(300'000)) {
    change.replicas = static_cast<uint32_t>(1 + prng_.Below(nodes_.size()));
  } else {
    change.partitions = std::min(topic.partition_count + static_cast<uint32_t>(prng_.Between(1, 2)),
                                 kGrownPartitionsMax);
  }
  world_.tracer.Note(leader.id(),
                     absl::StrCat("is asked to grow ", topic.name, " to ",
                                  change.partitions.value_or(change.replicas.value_or(0)),
                                  change.partitions.has_value() ? " partitions" : " replicas"));
  const auto check = [this, change](const controller::ControllerResult* result) {
    if (result == nullptr || result->error != controller::ControllerError::kNone ||
        result->topic == nullptr) {
      return;
    }
    const controller::TopicView& view = *result->topic;
    if (change.partitions == view.partitions.size() || change.replicas == view.replica_count)
      return;
    world_.failure.Report("admin", change.name, " lacks a growth that was acknowledged");
  };
  leader.controller()->ServeClient(change,
                                   calls_.Expect<controller::ControllerResult>(leader, check));
}

void Growers::Probe(const controller::Topic& topic) {
  v1::ListOffsetsRequest request;
  request.set_stale_ok(true);
  v1::ListOffsetsRequest::Topic* asked = request.add_topics();
  asked->set_topic(topic.name);
  asked->set_topic_id(topic.id.value());
  asked->add_partitions(topic.partition_count - 1);
  const auto check = [this](const grpc::Status& status, const v1::ListOffsetsResponse& response) {
    --probes_;
    // A recovery may have lost the partition.
    if (!status.ok() || world_.oracle.IsBeforeRecovery(kMetadataPartition, Epoch(1))) return;
    for (const auto& entry : response.topics(0).partitions()) {
      if (DeniesPartition(entry.error())) {
        world_.failure.Report("growth",
                              "a committed partition is denied: ", entry.error().message());
      }
    }
  };
  const SimNode& node = *nodes_[prng_.Below(nodes_.size())];
  // A directory that has forgotten something may run a catalog of its own.
  if (node.forgetful()) return;
  ++probes_;
  CallUnary<v1::ListOffsetsResponse>(*world_.calls.Dial(node.id()), "", request,
                                     4 * world_.options.raft.election_timeout, check);
}

bool DeniesPartition(const google::rpc::Status& error) {
  return HasReason(error, v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) &&
         MetadataNumber(error, "partition").has_value();
}

}  // namespace quorum::sim
