// Marks partitions as created, on the leader of `__metadata`.
//
// A partition is "creating" in the catalog until its first voter set is committed in the
// partition's own log. If this node has a replica of the partition, the controller asks that
// replica. But the replica may be quarantined or cut off from its leader, so the controller asks
// the other replicas too. They get an anonymous Fetch, as any reader sends it. A leader that
// answers with a high watermark above the beginning of the log has committed its first batch, and
// that batch holds the voters. The same holds for a leader whose log begins later by now.

#include <algorithm>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "service/base/record_codec.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

// The most records in one batch. Their size is far below the limit of a batch.
constexpr uint32_t kMarkedAtOnceMax = 5'000;

// The log of the partition is committed below `end`. A restored log is born with its origin as such
// an end.
void NoteCommitted(ControllerState& state, PartitionId id, Offset end) {
  const auto found = state.creations.find(id);
  if (found != state.creations.end() && end > found->second.origin.offset) {
    found->second.committed = true;
  }
}

void FinishAsking(ControllerState& state, PartitionId id) {
  const auto found = state.creations.find(id);
  if (found != state.creations.end()) found->second.asking = false;
}

void AskOwnReplica(ControllerState& state, PartitionId id) {
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::DescribeCall call;
  call.partition = id;
  call.done = [mailbox, id](const shard::PartitionDescription& found) {
    PostOwn(mailbox, [id, exposed = found.exposed](ControllerState& owner) {
      FinishAsking(owner, id);
      NoteCommitted(owner, id, exposed);
    });
  };
  state.creations[id].asking = PostTo(state, id, std::move(call));
}

// Stores the result of an answer: that the partition is committed, or the leader and the epoch to
// ask for next.
void Learn(ControllerState& state, const shard::FetchAnswerEntry& entry) {
  const auto found = state.creations.find(entry.partition);
  if (found == state.creations.end()) return;
  if (entry.has_epoch) {
    // A lower epoch counts too. One replica may be in a forged epoch, which no leader ever reaches.
    found->second.epoch = entry.header.epoch;
    if (entry.header.leader.has_value()) found->second.leader = entry.header.leader;
  }
  NoteCommitted(state, entry.partition, entry.high_watermark.value_or(Offset(0)));
  if (entry.snapshot.has_value()) NoteCommitted(state, entry.partition, entry.snapshot->offset);
}

using Question = std::pair<ReplicaKey, Lane>;

void Ask(ControllerState& state, const Question& question,
         const std::vector<shard::FetchEntry>& entries) {
  shard::FetchBatch batch;
  batch.anonymous = true;
  batch.max_bytes = 1;
  batch.entries = entries;
  shard::Envelope envelope;
  envelope.cluster_id = state.config.cluster_id;
  envelope.to.key = question.first;
  envelope.lane = question.second;
  std::vector<PartitionId> asked;
  for (const shard::FetchEntry& entry : entries) asked.push_back(entry.partition);
  Mailbox<Task>* mailbox = &state.mailbox;
  state.seams.transport.Send(
      shard::LaneRequest{envelope, std::move(batch)}, state.config.request_timeout,
      [mailbox, asked, to = question.first](shard::PeerResult result) {
        PostOwn(
            mailbox, [asked, to, response = std::move(result.response)](ControllerState& owner) {
              for (const PartitionId& id : asked) FinishAsking(owner, id);
              // The address may belong to another node by now, and that node answers only for its
              // own replicas.
              if (response.has_value() && response->responder.key != to) return;
              const auto* answer =
                  response.has_value() ? std::get_if<shard::FetchAnswer>(&response->body) : nullptr;
              if (answer == nullptr) return;
              for (const shard::FetchAnswerEntry& entry : answer->entries) Learn(owner, entry);
            });
      });
}

// The replica to ask next: the leader, if it is known, in turn with the assigned replicas.
ReplicaKey Respondent(CreationWatch* watch, const PartitionPlan& plan) {
  const size_t turn = watch->next++;
  if (!watch->leader.has_value()) return plan.assignment[turn % plan.assignment.size()];
  // The known leader may be outdated, so only every second question goes to it.
  if (turn % 2 == 0) return *watch->leader;
  return plan.assignment[turn / 2 % plan.assignment.size()];
}

// The next partitions to check, up to the limit. The search continues after the last one that was
// checked, so that partitions without a leader do not keep the others waiting.
std::vector<PartitionId> NextAsked(ControllerState& state) {
  std::vector<PartitionId> asked;
  auto next = state.creations.upper_bound(state.creation_asked);
  for (size_t left = state.creations.size(); left > 0; --left, ++next) {
    if (next == state.creations.end()) next = state.creations.begin();
    if (next->second.asking || next->second.committed) continue;
    // The other nodes hold back about the same partitions, so these have no leader yet.
    if (state.held_back.count(next->first) > 0) continue;
    if (asked.size() == state.config.creations_asked_max) break;
    asked.push_back(next->first);
  }
  if (!asked.empty()) state.creation_asked = asked.back();
  return asked;
}

void AskAll(ControllerState& state) {
  std::map<Question, std::vector<shard::FetchEntry>> questions;
  for (const PartitionId& id : NextAsked(state)) {
    CreationWatch& watch = state.creations.at(id);
    const PartitionPlan* plan = state.catalog.FindPartition(id);
    if (plan == nullptr) continue;
    const auto local = state.local.find(id);
    const bool open = local != state.local.end() && local->second == LocalLife::kOpen;
    watch.asked_here = open && !watch.asked_here;
    if (watch.asked_here) {
      AskOwnReplica(state, id);
      continue;
    }
    const ReplicaKey respondent = Respondent(&watch, *plan);
    if (respondent == state.config.self) {
      AskOwnReplica(state, id);
      continue;
    }
    shard::FetchEntry entry;
    entry.partition = id;
    entry.fetch_offset = watch.origin.offset;
    entry.last_fetched_epoch = watch.origin.epoch;
    entry.current_leader_epoch = std::max(watch.epoch, watch.origin.epoch);
    watch.asking = true;
    const Lane lane = shard::LaneOf(id, state.config.lane_count);
    questions[Question{respondent, lane}].push_back(entry);
  }
  for (const auto& [question, entries] : questions) Ask(state, question, entries);
}

// Updates `creations` from the catalog.
void Refresh(ControllerState& state) {
  // With ten thousand partitions, reading all of them each time took a third of an idle node's
  // time.
  if (state.creations_listed_at == state.catalog.position()) return;
  state.creations_listed_at = state.catalog.position();
  for (const auto& [id, plan] : state.catalog.partitions()) {
    if (plan.life != PartitionLife::kCreating) continue;
    state.creations[id].origin = plan.origin.value_or(OffsetAndEpoch());
  }
  for (auto watch = state.creations.begin(); watch != state.creations.end();) {
    const PartitionPlan* plan = state.catalog.FindPartition(watch->first);
    const bool over = plan == nullptr || plan->life == PartitionLife::kCreated;
    watch = over ? state.creations.erase(watch) : std::next(watch);
  }
}

// Writes one batch that marks the committed partitions as created.
void Mark(ControllerState& state) {
  RecordsBuilder builder;
  for (const auto& [id, watch] : state.creations) {
    const PartitionPlan* plan = state.catalog.FindPartition(id);
    if (!watch.committed || plan == nullptr) continue;
    if (builder.record_count() == kMarkedAtOnceMax) break;
    PartitionPlan created = *plan;
    created.life = PartitionLife::kCreated;
    builder.Add(EncodeCatalogRecord(created));
  }
  if (builder.record_count() == 0) return;
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::AppendCall call;
  call.partition = kMetadataPartition;
  call.draft = builder.Finish(state.seams.clock.WallTimeMs());
  call.leader_epoch = state.lead_epoch;
  call.done = [mailbox](const shard::AppendResult&) {
    PostOwn(mailbox, [](ControllerState& owner) { owner.marking = false; });
  };
  state.marking = PostTo(state, kMetadataPartition, std::move(call));
}

}  // namespace

void WatchCreations(ControllerState& state) {
  if (!state.leads || state.now < state.check_creations_at) return;
  state.check_creations_at = state.now + state.config.retry;
  Refresh(state);
  if (state.creations.empty()) return;
  if (!state.marking && !state.under_way.has_value()) Mark(state);
  AskAll(state);
}

}  // namespace quorum::controller
