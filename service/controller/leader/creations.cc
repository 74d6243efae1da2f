#include "service/controller/leader/creations.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <variant>

#include "base/log/record_codec.h"
#include "service/controller/catalog/catalog_records.h"

namespace quorum::controller {
namespace {

// The most records in one batch. Their size is far below the limit of a batch.
constexpr size_t kMarkedAtOnceMax = 5'000;

// The replica to ask next: the leader, if it is known, in turn with the assigned replicas.
ReplicaKey Respondent(CreationWatch* watch, const PartitionPlan& plan) {
  const size_t turn = watch->next++;
  if (!watch->leader.has_value()) return plan.assignment[turn % plan.assignment.size()];
  // The known leader may be outdated, so only every second request goes to it.
  if (turn % 2 == 0) return *watch->leader;
  return plan.assignment[turn / 2 % plan.assignment.size()];
}

}  // namespace

// The log of the partition is committed below `end`. A restored log is created with its origin as
// such an end.
void Creations::NoteCommitted(PartitionId id, Offset end) {
  const auto found = creations_.find(id);
  if (found != creations_.end() && end > found->second.origin.offset) {
    found->second.committed = true;
  }
}

void Creations::FinishAsking(PartitionId id) {
  const auto found = creations_.find(id);
  if (found != creations_.end()) found->second.asking = false;
}

void Creations::AskOwnReplica(PartitionId id) {
  creations_[id].asking = loop_.Describe(id, [this, id](const shard::PartitionDescription& found) {
    FinishAsking(id);
    NoteCommitted(id, found.exposed);
  });
}

// Stores the result of an answer: that the partition is committed, or the leader and the epoch to
// ask for next.
void Creations::Learn(const shard::FetchAnswerEntry& entry) {
  const auto found = creations_.find(entry.partition);
  if (found == creations_.end()) return;
  if (entry.has_epoch) {
    // A lower epoch counts too. One replica may be in a forged epoch, which no leader ever reaches.
    found->second.epoch = entry.header.epoch;
    if (entry.header.leader.has_value()) found->second.leader = entry.header.leader;
  }
  NoteCommitted(entry.partition, entry.high_watermark.value_or(Offset(0)));
  if (entry.snapshot.has_value()) NoteCommitted(entry.partition, entry.snapshot->offset);
}

void Creations::Ask(const FetchTarget& question, const std::vector<shard::FetchEntry>& entries) {
  shard::FetchBatch batch;
  batch.max_bytes = 1;
  batch.entries = entries;
  std::vector<PartitionId> asked;
  for (const shard::FetchEntry& entry : entries) asked.push_back(entry.partition);
  const auto answered = [this, asked, to = question.first](const shard::PeerResult& result) {
    for (const PartitionId& id : asked) FinishAsking(id);
    // The address may belong to another node by now, and that node answers only for its own
    // replicas.
    if (!result.response.has_value() || result.response->responder.key != to) return;
    const auto* answer = std::get_if<shard::FetchAnswer>(&result.response->body);
    if (answer == nullptr) return;
    for (const shard::FetchAnswerEntry& entry : answer->entries) Learn(entry);
  };
  loop_.FetchAsNode(question.first, question.second, std::move(batch), answered);
}

// The next partitions to check, up to the limit. The search continues after the last one that was
// checked, so that partitions without a leader do not keep the others waiting.
std::vector<PartitionId> Creations::NextAsked() {
  std::vector<PartitionId> asked;
  auto next = creations_.upper_bound(creation_asked_);
  for (size_t left = creations_.size(); left > 0; --left, ++next) {
    if (next == creations_.end()) next = creations_.begin();
    if (next->second.asking || next->second.committed) continue;
    // The other nodes hold back about the same partitions, so these have no leader yet.
    if (replicas_.IsHeldBack(next->first)) continue;
    if (asked.size() == config_.creations_asked_max) break;
    asked.push_back(next->first);
  }
  if (!asked.empty()) creation_asked_ = asked.back();
  return asked;
}

void Creations::AskAll() {
  std::map<FetchTarget, std::vector<shard::FetchEntry>> questions;
  for (const PartitionId& id : NextAsked()) {
    CreationWatch& watch = creations_.at(id);
    const PartitionPlan* plan = catalog_.FindPartition(id);
    if (plan == nullptr) continue;
    watch.asked_here = replicas_.IsOpen(id) && !watch.asked_here;
    const ReplicaKey respondent = watch.asked_here ? config_.self : Respondent(&watch, *plan);
    if (respondent == config_.self) {
      AskOwnReplica(id);
      continue;
    }
    shard::FetchEntry entry;
    entry.partition = id;
    entry.fetch_offset = watch.origin.offset;
    entry.last_fetched_epoch = watch.origin.epoch;
    entry.current_leader_epoch = std::max(watch.epoch, watch.origin.epoch);
    watch.asking = true;
    const Lane lane = shard::LaneOf(id, config_.lane_count);
    questions[FetchTarget{respondent, lane}].push_back(entry);
  }
  for (const auto& [question, entries] : questions) Ask(question, entries);
}

// Updates `creations` from the catalog.
void Creations::Refresh() {
  // With ten thousand partitions, reading all of them each time took a third of an idle node's
  // time.
  if (creations_listed_at_ == catalog_.position()) return;
  creations_listed_at_ = catalog_.position();
  for (const auto& [id, plan] : catalog_.partitions()) {
    if (plan.life != PartitionLife::kCreating) continue;
    auto& watch = creations_[id];
    watch.origin = plan.start().value_or(OffsetAndEpoch());
    watch.epoch = std::max(watch.epoch, plan.after_epoch);
  }
  for (auto watch = creations_.begin(); watch != creations_.end();) {
    const PartitionPlan* plan = catalog_.FindPartition(watch->first);
    const bool over = plan == nullptr || plan->life == PartitionLife::kCreated;
    watch = over ? creations_.erase(watch) : std::next(watch);
  }
}

// Writes one batch that marks the committed partitions as created.
void Creations::Mark() {
  std::vector<RecordFields> records;
  for (const auto& [id, watch] : creations_) {
    const PartitionPlan* plan = catalog_.FindPartition(id);
    if (!watch.committed || plan == nullptr) continue;
    if (records.size() == kMarkedAtOnceMax) break;
    PartitionPlan created = *plan;
    created.life = PartitionLife::kCreated;
    records.push_back(EncodeCatalogRecord(created));
  }
  if (records.empty()) return;
  marking_ = loop_.Append(records, follower_.lead_epoch(),
                          [this](const shard::AppendResult&) { marking_ = false; });
}

void Creations::OnLeadEnded() {
  creations_.clear();
  creations_listed_at_.reset();
}

void Creations::WatchCreations(bool changing) {
  if (!follower_.leads() || loop_.now < check_creations_at_) return;
  check_creations_at_ = loop_.now + config_.retry;
  Refresh();
  if (creations_.empty()) return;
  if (!marking_ && !changing) Mark();
  AskAll();
}

}  // namespace quorum::controller
