#include "service/controller/node_controller.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "base/mailbox.h"
#include "base/overloaded.h"
#include "service/controller/leader/leader.h"
#include "service/controller/leader/resignation.h"
#include "service/controller/local/local_plans.h"
#include "service/controller/local/recoveries.h"

namespace quorum::controller {
namespace {

constexpr size_t kRoundTasksMax = 4'096;

}  // namespace

// The parts are declared in the order in which they may use one another. The two interfaces carry
// the few calls that go the other way.
struct NodeController::Impl : CatalogListener, OwnController {
  Impl(const ControllerConfig& config, const ControllerSeams& seams,
       const std::function<void()>& wake)
      : loop(config, seams, wake), registrations(config.mailbox_max, wake) {}

  // Adds the change in the next round. Calls `done` at once when the mailbox is full.
  void Post(ChangeRequest request, MonoTime deadline, ControllerDone done);
  void OnReport(const NodeReport& report);
  MonoTime RunOnce();

  void OnRecord(const CatalogRecord& record) override {
    plans.NotePlans(record);
    if (const auto* topic = std::get_if<Topic>(&record)) settings.NoteSettings(topic->id);
  }
  void OnReplaced(const std::set<TopicId>& topics) override {
    for (const TopicId id : topics) settings.NoteSettings(id);
    plans.OnReplaced();
  }
  void OnChanged() override { replicas.OnChanged(); }
  void OnRewound() override {
    registration.OnRewound();
    settings.OnRewound();
    recoveries.OnRewound();
  }
  void OnLeadEnded() override { leader.OnLeadEnded(); }

  void ServeNode(NodeRequest request, ControllerDone done) override {
    const MonoTime deadline = DeadlineOf(request);
    leader.AddChange(Change{std::move(request), deadline, std::move(done)});
  }
  void NoteFinished(const std::vector<FinishedPlan>& finished) override {
    leader.NoteFinished(finished);
  }
  void ResetPlan(PartitionId id) { plans.ResetPlan(id); }

  ControllerLoop loop;
  // Registrations have a mailbox of their own. A node does not serve before it has registered, so
  // it must not wait behind the changes of clients.
  Mailbox<Task> registrations;
  std::vector<Task> tasks;
  CatalogFollower follower{loop, *this};
  const CatalogUser user{loop, follower};
  SelfRegistration registration{user, *this};
  NodeReplicas replicas{user, registration, [this](PartitionId id) { ResetPlan(id); }};
  ShardSettings settings{user, replicas};
  PreferredLeaderElection preferred_election{user, registration, replicas};
  LocalPlans plans{user, registration, replicas, preferred_election, *this};
  RecoveryReports recoveries{user, registration, replicas};
  ControllerResignation resignation{user};
  CatalogLeader leader{user, replicas, settings};
};

void NodeController::Impl::Post(ChangeRequest request, MonoTime deadline, ControllerDone done) {
  const bool registers = std::holds_alternative<NodeRequest>(request);
  Change change{std::move(request), deadline, done};
  Task add = [this, added = std::move(change)]() mutable { leader.AddChange(std::move(added)); };
  if ((registers ? registrations : loop.mailbox).Post(std::move(add))) return;
  ControllerResult result;
  result.error = ControllerError::kThrottled;
  done(std::move(result));
}

void NodeController::Impl::OnReport(const NodeReport& report) {
  leader.NoteAlive(report.from);
  std::visit(
      Overloaded{
          [](const StillAlive&) {},
          [&](const PlansFinished& finished) { leader.NoteFinished(finished.plans); },
          [&](const ReplicaStranded& stranded) { plans.Readmit(report.from, stranded.plan); },
          [&](const LeadWanted& wanted) {
            preferred_election.TransferToPreferred(wanted.partition, report.from);
          },
      },
      report.subject);
}

MonoTime NodeController::Impl::RunOnce() {
  loop.now = loop.seams.clock.Now();
  tasks.clear();
  registrations.Drain(kRoundTasksMax, &tasks);
  loop.mailbox.Drain(kRoundTasksMax, &tasks);
  for (Task& task : tasks) task();
  replicas.OpenMetadataReplica();
  follower.Follow();
  const MonoTime report_at = follower.ReportAlive();
  resignation.HandOver();
  settings.RenewSettingsLease();
  settings.TellShards();
  const bool shards_know_level =
      settings.told_level() >= follower.catalog().format_level() && !settings.IsHeldBack();
  registration.RegisterSelf();
  replicas.ActOnCatalog(shards_know_level);
  recoveries.ReportRecoveries();
  plans.FollowPlans(shards_know_level);
  const MonoTime return_at = preferred_election.RestorePreferredLeaders();
  leader.Run();
  if (loop.mailbox.size() > 0 || registrations.size() > 0) return loop.now;
  // Registration, and calls that a full mailbox has refused, are tried again after `retry`.
  return std::min({loop.now + loop.config.retry, report_at, return_at, follower.NextRead(),
                   settings.NextRenewal(), resignation.NextTry(), leader.NextDeadline()});
}

NodeController::NodeController(const ControllerConfig& config, const ControllerSeams& seams,
                               std::function<void()> wake)
    : impl_(std::make_unique<Impl>(config, seams, wake)) {}

NodeController::~NodeController() = default;

void NodeController::Open(const LocalReplicas& replicas) {
  impl_->loop.now = impl_->loop.seams.clock.Now();
  impl_->replicas.Open(replicas.open, replicas.tombstones, replicas.catalog_position);
  impl_->recoveries.Open(replicas.recoveries);
  impl_->leader.Open(replicas.format_level, replicas.founding_level);
  for (const PartitionId& id : replicas.open) impl_->preferred_election.NoteOpened(id);
}

MonoTime NodeController::RunOnce() { return impl_->RunOnce(); }

void NodeController::ServeClient(ClientRequest request, ControllerDone done) {
  const auto post = [&](auto& change) {
    const MonoTime deadline = change.deadline;
    impl_->Post(std::move(change), deadline, std::move(done));
  };
  std::visit(post, request);
}

void NodeController::ServeNode(NodeRequest request, ControllerDone done) {
  const MonoTime deadline = DeadlineOf(request);
  impl_->Post(std::move(request), deadline, std::move(done));
}

void NodeController::TakeReport(NodeReport report) {
  // If the mailbox is full, nothing is lost, because the sender repeats its report.
  (void)impl_->loop.mailbox.Post(
      [impl = impl_.get(), taken = std::move(report)] { impl->OnReport(taken); });
}

void NodeController::Introduce(std::vector<ReplicaKey> peers) {
  // If the mailbox is full, nothing is lost, because the search for the cluster repeats its
  // results.
  (void)impl_->loop.mailbox.Post(
      [impl = impl_.get(), nodes = std::move(peers)] { impl->follower.Introduce(nodes); });
}

void NodeController::NoteDeposed(PartitionId partition) {
  impl_->loop.Later(
      [impl = impl_.get(), partition] { impl->preferred_election.NoteDeposed(partition); });
}

const CatalogView& NodeController::view() const { return impl_->loop.views; }

const Catalog& NodeController::catalog() const { return impl_->follower.catalog(); }

bool NodeController::leads() const { return impl_->follower.leads(); }

bool NodeController::caught_up() const { return impl_->follower.caught_up(); }

bool NodeController::registered() const { return impl_->follower.IsRegistered(); }

}  // namespace quorum::controller
