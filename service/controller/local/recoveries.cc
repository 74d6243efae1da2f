#include "service/controller/local/recoveries.h"

#include <cstddef>
#include <utility>

#include "base/plant.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {
namespace {

bool IsForgotten(const Catalog& catalog, PartitionId id) {
  if (catalog.MayBeLost(id.topic)) return true;
  if (Planted(Plant::kAddedPartitionsStayForgotten) && !catalog.WasFound(id.topic)) return false;
  return catalog.PredatesRecovery(id.topic) && catalog.FindPartition(id) == nullptr;
}

bool IsUnreported(const Catalog& catalog, const ReportedPartition& recovered) {
  const PartitionPlan* plan = catalog.FindPlan(recovered.partition);
  if (plan != nullptr) return plan->recovered_in < recovered.recovered_in;
  return recovered.partition == kMetadataPartition || IsForgotten(catalog, recovered.partition);
}

}  // namespace

// Returns false if the catalog knows all replicas of this node.
bool RecoveryReports::AddForgotten(RecoveryReport* report) {
  size_t asked = 0;
  for (const auto& [id, life] : replicas_.all()) {
    if (life != ReplicaLifecycle::kOpen) continue;
    const bool forgotten = IsForgotten(catalog_, id);
    const PartitionPlan* plan = catalog_.FindPartition(id);
    if (!forgotten && (plan == nullptr || !MayMiss(*plan, config_.self))) continue;
    const auto known = voters_.find(id);
    if (known == voters_.end()) {
      if (asked++ >= kReportedMax) continue;
      // The next report has the answer.
      loop_.AskForVoters(id, [this, asked_of = id](const std::vector<ReplicaKey>& voters) {
        voters_[asked_of] = voters;
      });
    } else if ((forgotten || Names(known->second, config_.self)) &&
               report->partitions.size() < kReportedMax) {
      report->partitions.push_back(ReportedPartition{id, Epoch(0), known->second});
    }
  }
  return asked > 0 || !report->empty();
}

// Returns false if the catalog lacks nothing.
bool RecoveryReports::MakeReport(RecoveryReport* report) {
  for (const ReplicaKey& lost : applied_.lost) {
    const Directory* directory = catalog_.FindDirectory(lost.directory);
    if (directory != nullptr && directory->retired.has_value()) continue;
    if (report->lost.size() < kReportedMax) report->lost.push_back(lost);
  }
  for (const ReportedPartition& recovered : applied_.partitions) {
    if (report->partitions.size() == kReportedMax) break;
    if (IsUnreported(catalog_, recovered)) report->partitions.push_back(recovered);
  }
  return !report->empty() || (catalog_.generation() > 0 && AddForgotten(report));
}

// Returns false if a mailbox was full.
bool RecoveryReports::TellReplicas() {
  bool complete = true;
  std::map<PartitionId, Epoch> told;
  for (const PartitionId& id : catalog_.recovered()) {
    if (!replicas_.IsOpen(id)) continue;
    const Epoch epoch = catalog_.FindPlan(id)->recovered_in;
    const auto before = told_.find(id);
    if ((before != told_.end() && before->second == epoch) ||
        loop_.Post(id, shard::RecoveryCall{id, epoch})) {
      told.emplace(id, epoch);
    } else {
      complete = false;
    }
  }
  told_ = std::move(told);
  return complete;
}

void RecoveryReports::Send(RecoveryReport report) {
  const StartId start{config_.incarnation, loop_.seams.starts.own().present.nonce};
  RecoveryNotice notice{config_.self, start, std::move(report),
                        loop_.now + config_.request_timeout};
  reporting_ = true;
  // The answer does not matter, because the catalog shows what must be reported again.
  registration_.AskController(std::move(notice),
                              loop_.InNextRound([this](const std::optional<ControllerResult>&) {
                                reporting_ = false;
                                look_at_ = loop_.now + config_.retry;
                              }));
}

void RecoveryReports::ReportRecoveries() {
  if (follower_.failed() || reporting_ || loop_.now < look_at_) return;
  // A replica that is being opened changes no position.
  if (replicas_.busy()) settled_at_.reset();
  if (settled_at_ == catalog_.position()) return;
  look_at_ = loop_.now + config_.retry;
  const bool told = TellReplicas();
  if (!follower_.caught_up() || !follower_.IsRegistered() || !follower_.hint().leader.has_value()) {
    return;
  }
  RecoveryReport report;
  if (!MakeReport(&report)) {
    voters_.clear();
    if (told && !replicas_.busy()) settled_at_ = catalog_.position();
  } else if (!report.empty()) {
    Send(std::move(report));
  }
}

}  // namespace quorum::controller
