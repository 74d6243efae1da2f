#include "service/server/health/node_observer.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"

namespace quorum::server {

bool NodeObserver::Allow(LogLimit& limit, const char* subject) {
  const std::optional<uint64_t> left_out = limit.Admit(clock_.Now());
  if (!left_out.has_value()) return false;
  LOG_IF(INFO, *left_out > 0) << *left_out << " lines about " << subject << " were left out";
  return true;
}

size_t RefusalIndex(raft::RaftError error) {
  const auto* found = std::find(kRefusals.begin(), kRefusals.end(), error);
  return static_cast<size_t>(found - kRefusals.begin());
}

NodeObserver::NodeObserver(ShardStats* stats, const Clock* clock, Outputs outputs)
    : stats_(*stats), clock_(*clock), outputs_(std::move(outputs)) {}

void NodeObserver::OnTrace(PartitionId partition, const raft::TraceEvent& event) {
  if (outputs_.trace != nullptr) outputs_.trace->Write(partition, event);
  switch (event.kind) {
    case raft::TraceKind::kTransition:
      if (outputs_.hints != nullptr) outputs_.hints->Note(partition, {event.leader, event.epoch});
      if (event.deposed) outputs_.on_deposed(partition);
      if (event.from == event.to) break;
      Add(&stats_.role_changes, 1);
      if (event.to == raft::RoleKind::kCandidate) Add(&stats_.elections, 1);
      if (event.to == raft::RoleKind::kLeader) Add(&stats_.elections_won, 1);
      if (!RepeatsFutilePreVote(partition, event)) LogEvent(partition, event);
      break;
    case raft::TraceKind::kVoteGranted:
      Add(&stats_.votes_granted, 1);
      break;
    case raft::TraceKind::kVoteRefused:
      Add(&stats_.votes_refused, 1);
      break;
    case raft::TraceKind::kHighWatermark:
      high_watermarks_[partition] = event.offset;
      if (outputs_.hints != nullptr)
        outputs_.hints->NoteCommitted(partition, {event.offset, event.epoch});
      // The partition commits again, so its next pre-vote is news.
      pre_votes_.erase(partition);
      break;
    case raft::TraceKind::kTruncation:
      Add(&stats_.truncations, 1);
      LogEvent(partition, event);
      break;
    case raft::TraceKind::kQuarantine:
      // OnQuarantine notes it, with the reason.
      break;
    case raft::TraceKind::kClaimRefused:
      NoteRefusedClaim(partition, event);
      break;
    case raft::TraceKind::kAnswerRefused:
      Add(&stats_.refused_answers, 1);
      LogRefusal(partition, event);
      break;
    case raft::TraceKind::kVoterChange:
      NoteVoterChange(partition, event);
      break;
  }
}

// Without a majority, a replica begins and loses a pre-vote every few seconds.
bool NodeObserver::RepeatsFutilePreVote(PartitionId partition, const raft::TraceEvent& event) {
  const bool begins = event.to == raft::RoleKind::kProspective;
  if (!begins && event.from != raft::RoleKind::kProspective) return false;
  PreVotes& known = pre_votes_[partition];
  if (known.epoch != event.epoch || (event.leader.has_value() && event.leader != known.leader)) {
    known = {event.epoch, event.leader};
  }
  if (begins) ++known.rounds;
  return known.rounds > 1;
}

// While voters change, a replica may hear from a new voter before it has read of it, or from an old
// one that has not read its removal. That is normal, and must not raise the alarm for strangers.
void NodeObserver::NoteRefusedClaim(PartitionId partition, const raft::TraceEvent& event) {
  if (!event.sender_unknown || !outputs_.is_member(*event.peer)) {
    Add(&stats_.refused_claims, 1);
    return LogRefusal(partition, event);
  }
  if (!AllowRefusalLine()) return;
  LOG(INFO) << Prefix(partition, event) << " a claim of node " << event.peer->id
            << " is ignored: this replica does not know it as a voter";
}

void NodeObserver::NoteVoterChange(PartitionId partition, const raft::TraceEvent& event) {
  // Without a peer, the record only notes the version of a plan.
  if (!event.peer.has_value()) return;
  const bool added = absl::string_view(event.reason) == "added";
  Add(added ? &stats_.voters_added : &stats_.voters_removed, 1);
  if (!AllowLine()) return;
  LOG(INFO) << Prefix(partition, event) << " voter " << event.reason << ": node " << event.peer->id
            << " (directory " << event.peer->directory << ")";
}

void NodeObserver::NoteWaitingPlans(const std::vector<WaitingPlan>& plans) {
  const MonoTime now = clock_.Now();
  const auto before = std::exchange(waiting_plans_, {});
  for (const WaitingPlan& plan : plans) {
    const auto known = before.find(plan.partition);
    const bool same = known != before.end() && known->second.first == plan.kind;
    MonoTime since = same ? known->second.second : now;
    if (since != kNever && now - since >= kPlanPatience && AllowLine()) {
      LOG(WARNING) << Prefix(plan.partition) << " the change of the voters waits: " << plan.text;
      since = kNever;
    }
    waiting_plans_[plan.partition] = {plan.kind, since};
  }
  for (size_t i = 0; i < kPlanWaits.size(); ++i) {
    const auto is_of_kind = [i](const WaitingPlan& plan) {
      return plan.kind == kPlanWaits[i].first;
    };
    stats_.waiting_plans[i] =
        static_cast<uint64_t>(std::count_if(plans.begin(), plans.end(), is_of_kind));
  }
}

void NodeObserver::OnQuarantine(PartitionId partition, const std::string& reason) {
  quarantined_.Update([&](std::vector<QuarantinedReplica>* replicas) {
    // A damaged replica may be superseded too, and that reason replaces the first one.
    for (QuarantinedReplica& replica : *replicas) {
      if (replica.partition != partition) continue;
      replica.reason = reason;
      return;
    }
    replicas->push_back(QuarantinedReplica{partition, reason});
  });
}

void NodeObserver::OnReplicas(size_t open) {
  stats_.replicas = open;
  replicas_changed_ = true;
}

void NodeObserver::OnAppend(size_t records, size_t bytes) {
  Add(&stats_.appended_batches, 1);
  Add(&stats_.appended_records, records);
  Add(&stats_.appended_bytes, bytes);
}

void NodeObserver::OnRefusal(raft::RaftError error) {
  const size_t index = RefusalIndex(error);
  if (index < kRefusals.size()) Add(&stats_.refusals[index], 1);
}

void NodeObserver::OnDamagedFetch(PartitionId partition, const ReplicaKey& leader) {
  Add(&stats_.damaged_fetches, 1);
  if (!AllowLine()) return;
  LOG(ERROR) << Prefix(partition) << " records from node " << leader.id
             << " arrived corrupt; this node fetches them again";
}

void NodeObserver::OnMisroutedAnswer(const ReplicaKey& asked, const ReplicaKey& responder) {
  // The address is right. The node has a new disk, and the old one votes until it is replaced.
  if (responder.id == asked.id) {
    if (!AllowRefusalLine()) return;
    LOG(INFO) << "node " << asked.id << " answers with the directory " << responder.directory
              << " instead of " << asked.directory << "; the answer is dropped";
    return;
  }
  Add(&stats_.misrouted_answers, 1);
  if (!AllowRefusalLine()) return;
  LOG(WARNING) << "node " << asked.id << " (directory " << asked.directory
               << ") was asked, and node " << responder.id << " (directory " << responder.directory
               << ") answered; the answer is dropped. If this lasts, check the address of node "
               << asked.id;
}

void NodeObserver::OnAppendJudged(shard::AppendRefusal refusal) {
  if (refusal == shard::AppendRefusal::kNone) Add(&stats_.duplicates, 1);
  for (size_t i = 0; i < kAppendRefusals.size(); ++i) {
    if (kAppendRefusals[i] == refusal) Add(&stats_.append_refusals[i], 1);
  }
}

void NodeObserver::OnStart(PartitionId partition, shard::StartChange change,
                           const LogStart& start) {
  if (change == shard::StartChange::kRefillBegun) return EndQuarantine(partition);
  const bool installed = change == shard::StartChange::kInstalled;
  Add(installed ? &stats_.installs : &stats_.trims, 1);
  if (!AllowLine()) return;
  LOG(INFO) << Prefix(partition) << (installed ? " snapshot installed" : " log trimmed")
            << ": start=" << start.point().offset << " image_end=" << start.image.end
            << " image_bytes=" << start.image.size;
}

void NodeObserver::EndQuarantine(PartitionId partition) {
  Add(&stats_.refills, 1);
  // The gauge rises before the quarantine ends, so that /metrics never shows a sound replica in
  // between.
  Add(&stats_.refilling, 1);
  NoteRefill(partition);
  high_watermarks_.erase(partition);
  std::string reason;
  quarantined_.Update([&](std::vector<QuarantinedReplica>* replicas) {
    const auto ended =
        std::stable_partition(replicas->begin(), replicas->end(),
                              [&](const auto& entry) { return entry.partition != partition; });
    if (ended != replicas->end()) reason = ended->reason;
    replicas->erase(ended, replicas->end());
  });
  // This line is never left out, because a short quarantine may have no line of its own.
  LOG(WARNING) << Prefix(partition)
               << " rebuild begun: the replica has discarded its log, and copies the leader's. It "
                  "was quarantined: "
               << reason;
}

void NodeObserver::OnFolded(PartitionId partition, const ImageId& image) {
  Add(&stats_.folds, 1);
  Add(&stats_.folded_bytes, image.size);
  if (!AllowLine()) return;
  LOG(INFO) << Prefix(partition) << " log compacted: image_end=" << image.end
            << " image_bytes=" << image.size << " digest=" << image.digest.ToHex();
}

void NodeObserver::OnHistoryLost(PartitionId partition, shard::HistoryLoss cause) {
  const auto index = static_cast<size_t>(cause);
  Add(&stats_.history_losses.at(index), 1);
  LOG_IF(WARNING, AllowLine()) << Prefix(partition)
                               << " loses its history in a compaction, because "
                               << kHistoryLosses.at(index).second;
}

void NodeObserver::OnDownloaded(size_t bytes) { Add(&stats_.downloaded_bytes, bytes); }

void NodeObserver::OnAlarm(PartitionId partition, shard::Alarm alarm, const std::string& text) {
  if (alarm == shard::Alarm::kImageMissing) {
    lost_images_.Update([&](std::set<PartitionId>* lost) {
      lost->erase(partition);
      if (!text.empty()) lost->insert(partition);
    });
  }
  for (size_t i = 0; i < kAlarms.size(); ++i) {
    if (kAlarms[i].first != alarm) continue;
    const char* name = kAlarms[i].second;
    if (!text.empty()) {
      if (alarms_.emplace(partition, i).second) ++stats_.alarms[i];
      LOG_IF(WARNING, AllowLine()) << Prefix(partition) << " alarm " << name << ": " << text;
    } else if (alarms_.erase({partition, i}) > 0) {
      --stats_.alarms[i];
      LOG_IF(INFO, AllowLine()) << Prefix(partition) << " alarm " << name << " has ended";
    }
  }
}

void NodeObserver::OnScrubbed(size_t bytes, Duration behind) {
  Add(&stats_.scrubbed_bytes, bytes);
  stats_.scrub_lag_ms =
      static_cast<uint64_t>(std::max(behind, Duration::zero()) / std::chrono::milliseconds(1));
}

void NodeObserver::OnSuspicion(NodeId node, bool begins) {
  if (outputs_.liveness == nullptr || !outputs_.liveness->NoteSuspicion(node, begins)) return;
  Add(&stats_.suspicions, 1);
  LOG(WARNING) << "node " << node << " is suspected, because it has been silent for longer than "
               << "--silence-timeout-ms; its followers here begin a pre-vote";
}

void NodeObserver::Forget(const std::function<bool(PartitionId)>& open) {
  replicas_changed_ = false;
  absl::erase_if(high_watermarks_, [&open](const auto& entry) { return !open(entry.first); });
  absl::erase_if(pre_votes_, [&open](const auto& entry) { return !open(entry.first); });
  for (auto id = refilled_.begin(); id != refilled_.end();) {
    id = open(*id) ? std::next(id) : refilled_.erase(id);
  }
  for (auto alarm = alarms_.begin(); alarm != alarms_.end();) {
    if (open(alarm->first)) {
      ++alarm;
    } else {
      --stats_.alarms[alarm->second];
      alarm = alarms_.erase(alarm);
    }
  }
  quarantined_.Update([&open](std::vector<QuarantinedReplica>* replicas) {
    const auto gone = std::remove_if(replicas->begin(), replicas->end(),
                                     [&open](const auto& entry) { return !open(entry.partition); });
    replicas->erase(gone, replicas->end());
  });
}

std::string NodeObserver::Prefix(PartitionId partition, const raft::TraceEvent& event) const {
  const auto found = high_watermarks_.find(partition);
  const std::string watermark =
      found == high_watermarks_.end() ? "-" : absl::StrCat(found->second.value());
  return absl::StrCat("[p=", outputs_.topic_name(partition.topic), ":", partition.index,
                      " e=", event.epoch.value(), " ", raft::Name(event.to), " hw=", watermark,
                      " leo=", event.offset.value(), "]");
}

std::string NodeObserver::Prefix(PartitionId partition) const {
  return absl::StrCat("[p=", outputs_.topic_name(partition.topic), ":", partition.index, "]");
}

void NodeObserver::LogRefusal(PartitionId partition, const raft::TraceEvent& event) {
  if (!AllowRefusalLine()) return;
  const bool claim = event.kind == raft::TraceKind::kClaimRefused;
  LOG(WARNING) << Prefix(partition, event) << (claim ? " a claim" : " an answer") << " of node "
               << event.peer->id << " (directory " << event.peer->directory
               << ") is ignored: " << event.reason;
}

void NodeObserver::LogEvent(PartitionId partition, const raft::TraceEvent& event) {
  if (!AllowLine()) return;
  std::string leader = "none";
  if (event.leader.has_value()) leader = absl::StrCat(event.leader->id.value());
  if (event.kind == raft::TraceKind::kTruncation) {
    LOG(INFO) << Prefix(partition, event) << " log cut to " << event.offset << ": " << event.reason;
  } else {
    LOG(INFO) << Prefix(partition, event) << " was " << event.from << ": " << event.reason
              << "; leader=" << leader;
  }
}

}  // namespace quorum::server
