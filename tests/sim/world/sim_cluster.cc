#include "tests/sim/world/sim_cluster.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/topics/topic_config.h"
#include "service/controller/api/move_reason.h"

namespace quorum::sim {

SimCluster::SimCluster(const SimOptions& options, Statistics* statistics, std::ostream* trace)
    : options_(options),
      tracer_(&queue_, trace),
      oracle_(&queue_, &failure_, statistics,
              [this](NodeId node, PartitionId partition) { return FindReplica(node, partition); }),
      sessions_(
          &failure_, statistics,
          [this](NodeId node, PartitionId partition) { return FindReplica(node, partition); }),
      clients_(&failure_, statistics, &oracle_),
      producer_oracle_(&failure_, statistics, &oracle_, options.producers.expiry),
      catalog_(&failure_, statistics, &oracle_),
      snapshots_(&options_, &queue_, &failure_, statistics, &oracle_),
      voters_(&options_, &queue_, &failure_, statistics, &oracle_, &catalog_),
      prng_(Prng(options.seed).Fork("cluster")),
      network_(&queue_, options_.network, prng_.Fork("network"),
               Prng(options.seed).Fork("misrouted"), &tracer_, statistics, &sessions_),
      calls_(&options_, &queue_, &network_, &tracer_, statistics),
      world_{options_, queue_,  tracer_,   *statistics, failure_,         catalog_,   network_,
             calls_,   oracle_, sessions_, clients_,    producer_oracle_, snapshots_, voters_} {
  MakeNodes();
  workload_ = std::make_unique<Workload>(&world_, &nodes_, prng_.Fork("workload"));
  topics_ = std::make_unique<Topics>(&world_, &nodes_, prng_.Fork("topics"));
  producers_ = std::make_unique<Producers>(&world_, &nodes_, prng_.Fork("producers"));
  faults_ = std::make_unique<Faults>(&world_, &nodes_, workload_.get(), topics_.get(),
                                     producers_.get(), prng_.Fork("faults"));
  tables_ = std::make_unique<Tables>(&world_, &nodes_, prng_.Fork("tables"));
  getters_ = std::make_unique<Getters>(&world_, nodes_.size(), Prng(options.seed).Fork("getters"));
  movers_ = std::make_unique<StartMovers>(&world_, &nodes_, prng_.Fork("movers"));
  operator_ = std::make_unique<VoterMovers>(&world_, &nodes_, faults_.get(),
                                            Prng(options.seed).Fork("operator"));
  applicants_ =
      std::make_unique<Applicants>(&world_, &nodes_, Prng(options.seed).Fork("applicants"));
  faults_->WatchRecoveries([this](const RecoveryPlan& plan) { OnRecovered(plan); });
  catalog_.SetPlanObserver([this](const controller::PartitionPlan& plan) {
    tracer_.Note(NodeId(0),
                 absl::StrCat(ToText(plan.id), " has plan ", plan.version.value(), " ",
                              ToText(plan.assignment), ", leaving ", ToText(plan.leaving), ": ",
                              plan.moving() ? controller::Explain(plan.reason) : "done"));
    if (plan.moving()) faults_->OnPlan(plan.id);
  });
  catalog_.SetPolicyObserver([this](TopicId topic, const CleanupPolicy& policy) {
    tracer_.Note(NodeId(0), absl::StrCat("topic ", topic.value(), ": ",
                                         absl::StrJoin(topics::FormatTopicConfig(policy), " ",
                                                       absl::PairFormatter("="))));
    snapshots_.OnPolicy(topic, policy);
  });
  catalog_.SetObserver([this](PartitionId partition, const PartitionFact& fact) {
    tracer_.Note(NodeId(0),
                 absl::StrCat(ToText(partition), fact.created ? " is created" : " is being created",
                              ", ", fact.voters.size(), " voters, the first on node ",
                              fact.voters.front().id.value()));
    if (fact.created) return;
    faults_->OnPartition(fact);
    operator_->OnCreating(partition);
    if (options_.HasObservers()) AddObservers(partition, fact);
  });
}

SimCluster::~SimCluster() = default;

const raft::Replica* SimCluster::FindReplica(NodeId node, PartitionId partition) const {
  const auto place = static_cast<size_t>(node.value() - 1);
  // Forged messages name nodes that do not exist.
  return place < nodes_.size() ? nodes_[place]->Find(partition) : nullptr;
}

void SimCluster::MakeNodes() {
  const int count = options_.voter_nodes + options_.observer_nodes;
  for (int i = 1; i <= count; ++i) {
    const int shards = static_cast<int>(prng_.Between(1, options_.shards_max));
    nodes_.push_back(std::make_unique<SimNode>(&world_, NodeId(i), shards,
                                               prng_.Fork(absl::StrCat("node ", i))));
  }
}

void SimCluster::Found() {
  std::vector<ReplicaKey> founders;
  for (const auto& node : nodes_) {
    if (node->id().value() <= options_.voter_nodes) founders.push_back(node->key());
  }
  catalog_.OnFounded(founders);
  const VoterSet voters = MakeVoterSet(founders);
  for (const auto& node : nodes_) {
    const bool founds = node->id().value() <= options_.voter_nodes;
    if (!founds && options_.generated_ids) continue;
    node->Format(founds ? std::optional<VoterSet>(voters) : std::nullopt);
    node->Start();
  }
}

void SimCluster::StartCalmly() {
  const WorldTime end = queue_.now() + 20 * options_.raft.fetch_timeout;
  while (!failure_.over() && queue_.now() < end && !topics_->WhatIsMissing().empty()) {
    RunFor(options_.raft.election_timeout);
  }
}

void SimCluster::AddObservers(PartitionId partition, const PartitionFact& fact) {
  for (const auto& node : nodes_) {
    if (fact.NamesNode(node->id()) || !prng_.Chance(500'000)) continue;
    const Duration delay = prng_.Between(Duration::zero(), 2 * options_.raft.election_timeout);
    queue_.After(delay, [this, partition, fact, at = node.get()] {
      if (catalog_.deleted().count(partition) == 0) at->OpenObserver(partition, fact.voters);
    });
  }
}

void SimCluster::OnRecovered(const RecoveryPlan& plan) {
  // A forwarded answer may have arrived since the last round.
  clients_.AfterRound();
  std::optional<Offset> catalog_lost_from;
  for (const PlannedRecovery& planned : plan.partitions) {
    const PartitionId partition = planned.partition;
    catalog_.BeforeRecovery(partition);
    const Offset from = oracle_.OnRecovered(planned, node(planned.base.id.value()).disk().image());
    clients_.OnRecovered(partition, from);
    producer_oracle_.OnRecovered(partition, from);
    snapshots_.OnRecovered(partition, from);
    workload_->OnRecovered(partition);
    producers_->OnRecovered(partition);
    tables_->OnRecovered(partition, from);
    if (lead_workload_ != nullptr) lead_workload_->OnRecovered(partition);
    if (partition == kMetadataPartition) catalog_lost_from = from;
  }
  if (tailers_ != nullptr) tailers_->OnRecovered();
  getters_->OnRecovered();
  if (key_users_ != nullptr) key_users_->OnRecovered();
  for (const auto& node : nodes_) oracle_.OnStopped(node->key(), node->disk().image());
  if (!catalog_lost_from.has_value()) return;
  catalog_.OnRecovered(*catalog_lost_from);
  topics_->OnRecovered(*catalog_lost_from);
  // A deleted topic stands in the catalog again, and a survivor has forgotten its votes there.
  // Nothing is promised of such a topic.
  for (const auto& [partition, fact] : catalog_.partitions()) {
    for (const auto& [key, replica] : oracle_.partitions().at(partition).replicas) {
      if (replica.forgot && !replica.gone) failure_.Abandon(Counter::kRevivedTopics);
    }
  }
}

void SimCluster::CheckEverythingSometimes() {
  queue_.After(options_.raft.election_timeout / 2, [this] {
    for (const auto& node : nodes_) {
      if (!node->up()) continue;
      node->CloseOrphans();
      // The number of calls that may wait for an answer on this node: those of clients, parked
      // fetches, and those of controllers. Each counts twice, because its caller may have given up
      // an earlier call, which still waits for its own deadline.
      const size_t fetches = node->Partitions().size() * (nodes_.size() + 1) + 8;
      // Some clients do not wait long, and append more than worn disks can commit. The appends that
      // they have given up still wait, up to the limit of each replica.
      const size_t given_up = options_.disk.worn_ppm == 0
                                  ? 0
                                  : node->Partitions().size() * options_.raft.appends_in_flight_max;
      node->CheckAll(2 * (workload_->calls_max() + producers_->calls_max() + fetches) + given_up +
                     tables_->pending() + getters_->pending() + movers_->pending() +
                     (growers_ == nullptr ? 0 : growers_->pending()) +
                     (key_users_ == nullptr ? 0 : key_users_->pending()) +
                     (consumers_ == nullptr ? 0 : Consumers::kShardCallsMax) +
                     (lead_workload_ == nullptr ? 0 : lead_workload_->pending()));
    }
    faults_->NoteRebuilds();
    if (!faults_->awaits_recovery() && faults_->IsLost(kMetadataPartition.topic))
      failure_.Abandon(Counter::kLostCatalogs);
    CheckEverythingSometimes();
  });
}

void SimCluster::RunFor(Duration length) {
  const WorldTime end = queue_.now() + length;
  while (!failure_.over() && queue_.now() < end) queue_.RunNext();
}

void SimCluster::Run() {
  tracer_.Note(NodeId(0), Describe(options_));
  Found();
  topics_->Start();
  CheckEverythingSometimes();
  if (options_.calm_start) StartCalmly();
  workload_->Start();
  producers_->Start();
  tables_->Start();
  if (options_.workload.gets) getters_->Start();
  // They would change the settings that consumers need.
  if (options_.consume.workers == 0) movers_->Start();
  operator_->Start();
  applicants_->Start();
  if (options_.workload.tails) {
    tailers_ =
        std::make_unique<Tailers>(&world_, nodes_.size(), Prng(options_.seed).Fork("tailers"));
    tailers_->Start();
  }
  if (options_.lead.members > 0) {
    lead_workload_ =
        std::make_unique<LeadWorkload>(&world_, &nodes_, Prng(options_.seed).Fork("troupe"));
  }
  if (options_.keys.users > 0) {
    key_users_ =
        std::make_unique<KeyUsers>(&world_, nodes_.size(), Prng(options_.seed).Fork("key users"));
  }
  if (options_.consume.workers > 0) {
    consumers_ =
        std::make_unique<Consumers>(&world_, nodes_.size(), Prng(options_.seed).Fork("workers"));
    holders_ =
        std::make_unique<LockHolders>(&world_, nodes_.size(), Prng(options_.seed).Fork("holders"));
  }
  if (options_.grows()) {
    growers_ = std::make_unique<Growers>(&world_, &nodes_, faults_.get(),
                                         Prng(options_.seed).Fork("growers"));
  }
  topics_->GoOn(options_.safety_length * 3 / 4);
  faults_->Start();
  network_.StartResets();
  if (options_.beyond_tolerance) failure_.CountOnly("P6");
  RunFor(options_.safety_length);
  while (!failure_.over() && faults_->awaits_recovery()) queue_.RunNext();
  if (!failure_.over() && !options_.beyond_tolerance) CheckLiveness();
  if (!failure_.over() && !options_.beyond_tolerance) {
    clients_.Finish();
    producer_oracle_.Finish();
    if (lead_workload_ != nullptr) lead_workload_->Finish();
    topics_->Finish();
    catalog_.Finish();
  }
  voters_.Finish();
  if (failure_.over() && !failure_.failed()) {
    tracer_.Note(NodeId(0), Name(*failure_.abandoned()));
    world_.statistics.Add(*failure_.abandoned());
    world_.statistics.Add(Counter::kAbandonedSeeds);
  } else if (options_.beyond_tolerance) {
    world_.statistics.Add(Counter::kSeedsBeyondTolerance);
  } else if (topics_->has_deleted_lost()) {
    world_.statistics.Add(deleted_unrebuilt_ ? Counter::kSeedsWithUnrebuiltTopics
                                             : Counter::kSeedsWithLostTopics);
  }
  world_.statistics.Add(Counter::kEvents, queue_.executed());
}

}  // namespace quorum::sim
