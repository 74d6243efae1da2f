#include "service/controller/node_controller.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "service/base/mailbox.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

constexpr size_t kRoundTasksMax = 4'096;

}  // namespace

bool PostTo(ControllerState& state, PartitionId partition, shard::ShardCall call) {
  return state.seams.shards.ForPartition(partition).Post(std::move(call));
}

void PostOwn(Mailbox<Task>* mailbox, Task task) { mailbox->PostOwn(std::move(task)); }

struct NodeController::Impl {
  Impl(const ControllerConfig& config, const ControllerSeams& seams,
       const std::function<void()>& wake)
      : mailbox(config.mailbox_max, wake),
        registrations(config.mailbox_max, wake),
        state(config, seams, &mailbox, &views) {}

  // Adds the change in the next round. Calls `done` at once when the mailbox is full.
  void Post(ChangeRequest request, MonoTime deadline, ControllerDone done);

  Mailbox<Task> mailbox;
  // Registrations have a mailbox of their own. A node does not serve before it has registered, so
  // it must not wait behind the changes of clients.
  Mailbox<Task> registrations;
  CatalogViews views;
  ControllerState state;
  std::vector<Task> tasks;
};

void NodeController::Impl::Post(ChangeRequest request, MonoTime deadline, ControllerDone done) {
  const bool registers = std::holds_alternative<BrokerRegistration>(request);
  Change change{std::move(request), deadline, done};
  Task add = [change = std::move(change)](ControllerState& owner) mutable {
    AddChange(owner, std::move(change));
  };
  if ((registers ? registrations : mailbox).Post(std::move(add))) return;
  ControllerResult result;
  result.error = ControllerError::kThrottled;
  done(std::move(result));
}

NodeController::NodeController(const ControllerConfig& config, const ControllerSeams& seams,
                               std::function<void()> wake)
    : impl_(std::make_unique<Impl>(config, seams, wake)) {}

NodeController::~NodeController() = default;

void NodeController::Open(const LocalReplicas& replicas) {
  ControllerState& state = impl_->state;
  state.now = state.seams.clock.Now();
  state.stored_position = replicas.catalog_position;
  state.noted_position = replicas.catalog_position;
  state.tombstones = replicas.tombstones;
  state.recovery.applied = replicas.recoveries;
  state.stored_level = replicas.format_level;
  state.founding_level = replicas.founding_level;
  for (const PartitionId& id : replicas.open) state.leader_return.wishes[id] = {};
  for (const PartitionId& id : replicas.open) state.local[id] = LocalLife::kOpen;
  state.to_introduce.insert(replicas.open.begin(), replicas.open.end());
}

MonoTime NodeController::RunOnce() {
  ControllerState& state = impl_->state;
  state.now = state.seams.clock.Now();
  impl_->tasks.clear();
  impl_->registrations.Drain(kRoundTasksMax, &impl_->tasks);
  impl_->mailbox.Drain(kRoundTasksMax, &impl_->tasks);
  for (Task& task : impl_->tasks) task(state);
  OpenMetadataReplica(state);
  Follow(state);
  const MonoTime report_at = ReportAlive(state);
  HandOver(state);
  RenewView(state);
  TellShards(state);
  RegisterSelf(state);
  ActOnCatalog(state);
  ReportRecoveries(state);
  FollowPlans(state);
  const MonoTime return_at = ReturnLeaders(state);
  RunPlanning(state);
  RunChanges(state);
  WatchLive(state);
  WatchCreations(state);
  if (impl_->mailbox.size() > 0 || impl_->registrations.size() > 0) return state.now;
  // Registration, and calls that a full mailbox has refused, are tried again after `retry`.
  MonoTime next = std::min(NextChangeDeadline(state), state.now + state.config.retry);
  next = std::min(next, return_at);
  if (state.renew_at > state.now) next = std::min(next, state.renew_at);
  if (!state.reading && !state.failed) next = std::min(next, std::max(state.read_at, state.now));
  next = std::min(next, report_at);
  if (state.failed && !state.handing_over) next = std::min(next, state.hand_over_at);
  if (state.leads) next = std::min(next, std::max(state.check_creations_at, state.now));
  if (state.leads && !state.looking) next = std::min(next, std::max(state.look_at, state.now));
  return next;
}

void NodeController::CreateTopic(TopicCreation creation, ControllerDone done) {
  const MonoTime deadline = creation.deadline;
  impl_->Post(std::move(creation), deadline, std::move(done));
}

void NodeController::DeleteTopic(TopicRemoval removal, ControllerDone done) {
  const MonoTime deadline = removal.deadline;
  impl_->Post(std::move(removal), deadline, std::move(done));
}

void NodeController::RegisterBroker(BrokerRegistration registration, ControllerDone done) {
  const MonoTime deadline = registration.deadline;
  impl_->Post(std::move(registration), deadline, std::move(done));
}

void NodeController::AllocateProducerIds(ProducerIdAllocation allocation, ControllerDone done) {
  const MonoTime deadline = allocation.deadline;
  impl_->Post(allocation, deadline, std::move(done));
}

void NodeController::AlterTopic(TopicAlteration alteration, ControllerDone done) {
  const MonoTime deadline = alteration.deadline;
  impl_->Post(std::move(alteration), deadline, std::move(done));
}

void NodeController::UpgradeCluster(ClusterUpgrade upgrade, ControllerDone done) {
  const MonoTime deadline = upgrade.deadline;
  impl_->Post(std::move(upgrade), deadline, std::move(done));
}

void NodeController::AlterQuorum(QuorumAlteration alteration, ControllerDone done) {
  const MonoTime deadline = alteration.deadline;
  impl_->Post(std::move(alteration), deadline, std::move(done));
}

void NodeController::DrainNode(DrainRequest request, ControllerDone done) {
  impl_->Post(request, request.deadline, std::move(done));
}

void NodeController::RemoveNode(RemovalRequest request, ControllerDone done) {
  impl_->Post(request, request.deadline, std::move(done));
}

void NodeController::TakeReport(PlanReport report) {
  // If the mailbox is full, nothing is lost, because the sender repeats its report.
  (void)impl_->mailbox.Post([report = std::move(report)](ControllerState& owner) {
    NoteAlive(owner, report.from);
    NoteFinished(owner, report.finished);
    for (const FinishedPlan& plan : report.finished) Readmit(owner, report.from, plan);
    if (report.wanted_lead.has_value()) GrantLead(owner, *report.wanted_lead, report.from);
  });
}

void NodeController::Introduce(std::vector<ReplicaKey> peers) {
  // If the mailbox is full, nothing is lost, because the search for the cluster repeats its
  // results.
  (void)impl_->mailbox.Post([peers = std::move(peers)](ControllerState& owner) mutable {
    owner.source.introduced = std::move(peers);
  });
}

const CatalogView& NodeController::view() const { return impl_->views; }

const Catalog& NodeController::catalog() const { return impl_->state.catalog; }

bool NodeController::leads() const { return impl_->state.leads; }

bool NodeController::caught_up() const { return impl_->state.caught_up; }

bool NodeController::registered() const { return IsRegistered(impl_->state); }

}  // namespace quorum::controller
