// A node's part in a recovery from a lost majority (docs/internals/voters.md).
//
// A recovery is applied to stopped nodes, so the catalog knows nothing of it. Each node therefore
// compares its directory with the catalog, and reports what the catalog lacks: recovered
// partitions, lost directories, and the topics and moves that a recovered catalog has forgotten. In
// the other direction it tells its replicas of the recoveries that the catalog knows, because an
// old voter may never meet the new leader.

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "service/base/generation.h"
#include "service/controller/catalog/plans.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

bool IsForgotten(const Catalog& catalog, PartitionId id) {
  if (catalog.MayBeLost(id.topic)) return true;
  return catalog.WasFound(id.topic) && !catalog.IsDeleted(id.topic) &&
         catalog.FindPartition(id) == nullptr;
}

bool IsUnreported(const Catalog& catalog, const ReportedPartition& recovered) {
  const PartitionPlan* plan = catalog.FindPlan(recovered.partition);
  if (plan != nullptr) return plan->recovered_in < recovered.recovered_in;
  return recovered.partition == kMetadataPartition || IsForgotten(catalog, recovered.partition);
}

// Asks a replica for its voters. The next report has the answer.
void AskForVoters(ControllerState& state, PartitionId id) {
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::DescribeCall call;
  call.partition = id;
  call.done = [mailbox, id](const shard::PartitionDescription& found) {
    std::vector<ReplicaKey> voters;
    for (const Voter& voter : found.voters) voters.push_back(voter.key);
    if (voters.empty()) return;
    PostOwn(mailbox, [id, voters](ControllerState& owner) { owner.recovery.voters[id] = voters; });
  };
  (void)PostTo(state, id, std::move(call));
}

// Returns false if the catalog knows all replicas of this node.
bool AddForgotten(ControllerState& state, RecoveryReport* report) {
  size_t asked = 0;
  for (const auto& [id, life] : state.local) {
    if (life != LocalLife::kOpen) continue;
    const bool forgotten = IsForgotten(state.catalog, id);
    const PartitionPlan* plan = state.catalog.FindPartition(id);
    if (!forgotten && (plan == nullptr || !MayMiss(*plan, state.config.self))) continue;
    const auto known = state.recovery.voters.find(id);
    if (known == state.recovery.voters.end()) {
      if (asked++ < kReportedMax) AskForVoters(state, id);
    } else if ((forgotten || Names(known->second, state.config.self)) &&
               report->partitions.size() < kReportedMax) {
      report->partitions.push_back(ReportedPartition{id, Epoch(0), known->second});
    }
  }
  return asked > 0 || !report->empty();
}

// Returns false if the catalog lacks nothing.
bool MakeReport(ControllerState& state, RecoveryReport* report) {
  for (const ReplicaKey& lost : state.recovery.applied.lost) {
    const Directory* directory = state.catalog.FindDirectory(lost.directory);
    if (directory != nullptr && directory->retired.has_value()) continue;
    if (report->lost.size() < kReportedMax) report->lost.push_back(lost);
  }
  for (const ReportedPartition& recovered : state.recovery.applied.partitions) {
    if (report->partitions.size() == kReportedMax) break;
    if (IsUnreported(state.catalog, recovered)) report->partitions.push_back(recovered);
  }
  return !report->empty() || (state.catalog.generation() > 0 && AddForgotten(state, report));
}

// Returns false if a mailbox was full.
bool TellReplicas(ControllerState& state) {
  bool complete = true;
  std::map<PartitionId, Epoch> told;
  for (const PartitionId& id : state.catalog.recovered()) {
    const auto local = state.local.find(id);
    if (local == state.local.end() || local->second != LocalLife::kOpen) continue;
    const Epoch epoch = state.catalog.FindPlan(id)->recovered_in;
    const auto before = state.recovery.told.find(id);
    if ((before != state.recovery.told.end() && before->second == epoch) ||
        PostTo(state, id, shard::RecoveryCall{id, epoch})) {
      told.emplace(id, epoch);
    } else {
      complete = false;
    }
  }
  state.recovery.told = std::move(told);
  return complete;
}

void Send(ControllerState& state, RecoveryReport report) {
  BrokerRegistration registration = OwnRegistration(state);
  registration.recovery = std::move(report);
  state.recovery.reporting = true;
  // The answer does not matter, because the catalog shows what must be reported again.
  SendRegistration(state, std::move(registration),
                   [mailbox = &state.mailbox](const std::optional<ControllerResult>&) {
                     PostOwn(mailbox, [](ControllerState& owner) {
                       owner.recovery.reporting = false;
                       owner.recovery.look_at = owner.now + owner.config.retry;
                     });
                   });
}

}  // namespace

void ReportRecoveries(ControllerState& state) {
  RecoveryState& own = state.recovery;
  if (state.failed || own.reporting || state.now < own.look_at) return;
  // A replica that is being opened changes no position.
  if (state.acts_in_flight > 0) own.settled_at.reset();
  if (own.settled_at == state.catalog.position()) return;
  own.look_at = state.now + state.config.retry;
  const bool told = TellReplicas(state);
  if (!state.caught_up || !IsRegistered(state) || !state.hint.leader.has_value()) return;
  RecoveryReport report;
  if (!MakeReport(state, &report)) {
    own.voters.clear();
    if (told && state.acts_in_flight == 0) own.settled_at = state.catalog.position();
  } else if (!report.empty()) {
    Send(state, std::move(report));
  }
}

// The catalog in memory may hold records that the recovery has given up, and nothing takes a record
// back. So it is read again from the beginning.
bool FitsGeneration(ControllerState& state, Epoch epoch) {
  Epoch& read_in = state.recovery.read_in;
  if (IsLaterGeneration(std::max(epoch, Epoch(0)), read_in)) return false;
  if (!IsLaterGeneration(read_in, epoch)) return true;
  read_in = epoch;
  if (state.catalog.position() == Offset(0)) return true;
  if (state.leads) StopLeading(state);
  state.caught_up = false;
  state.was_registered = false;
  state.views.SetCaughtUp(false);
  state.seen_high_watermark.reset();
  state.source.cursor = OffsetAndEpoch();
  state.confirmed = Confirmation();
  state.recovery.settled_at.reset();
  ReplaceCatalog(state, Catalog());
  return false;
}

}  // namespace quorum::controller
