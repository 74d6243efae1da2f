// Changes the catalog, on the leader of `__metadata`.
//
// Each change is checked against the catalog; a new topic needs a free name, for example. The check
// is worthless if it misses an earlier change that is already committed. Two rules prevent that.
// First, there is one change at a time: it is appended, committed and read back before the next one
// is checked. Second, its records are appended under the epoch in which this node led when it
// checked them. If another node has become the leader meanwhile, the append is refused.
//
// The caller is answered after the change was read back. An answer without records has no commit
// that proves the leadership: a newer leader may have deleted the topic that "already exists". Such
// an answer waits for a read round.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/base/record_codec.h"
#include "service/controller/controller_state.h"
#include "service/controller/judgement.h"

namespace quorum::controller {
namespace {

void Answer(Change& change, ControllerResult result) {
  const ControllerDone done = std::exchange(change.done, nullptr);
  if (done) done(std::move(result));
}

void FinishUnderWay(ControllerState& state, ControllerResult result) {
  Answer(state.under_way->change, std::move(result));
  state.under_way.reset();
}

void OnAppended(ControllerState& state, const shard::AppendResult& appended) {
  if (!state.under_way.has_value()) return;
  switch (appended.outcome) {
    case shard::AppendResult::Outcome::kCommitted:
      state.under_way->offset = appended.base_offset;
      return;
    case shard::AppendResult::Outcome::kRefused: {
      const bool throttled = appended.error == raft::RaftError::kThrottled;
      FinishUnderWay(state, Refusal(state, throttled ? ControllerError::kThrottled
                                                     : ControllerError::kNotController));
      return;
    }
    case shard::AppendResult::Outcome::kUnknown:
      FinishUnderWay(state, Refusal(state, ControllerError::kOutcomeUnknown));
      return;
  }
}

void Append(ControllerState& state, const std::vector<RecordFields>& records) {
  RecordsBuilder builder;
  for (const RecordFields& record : records) builder.Add(record);
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::AppendCall call;
  call.partition = kMetadataPartition;
  call.draft = builder.Finish(state.seams.clock.WallTimeMs());
  call.leader_epoch = state.lead_epoch;
  call.done = [mailbox](shard::AppendResult result) {
    PostOwn(mailbox, [result](ControllerState& owner) { OnAppended(owner, result); });
  };
  if (!PostTo(state, kMetadataPartition, std::move(call))) {
    FinishUnderWay(state, Refusal(state, ControllerError::kThrottled));
  }
}

// Gives an answer without records when a read round has proved that this node still leads. Nobody
// else changes the catalog in its epoch, so the answer is still true then.
void ProveAndFinish(ControllerState& state) {
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::DescribeCall call;
  call.partition = kMetadataPartition;
  call.linearizable = true;
  call.deadline = state.now + state.config.request_timeout;
  call.done = [mailbox, epoch = state.lead_epoch](const shard::PartitionDescription& found) {
    const bool proved = found.error == raft::RaftError::kNone && found.hint.epoch == epoch;
    PostOwn(mailbox, [proved](ControllerState& owner) {
      FinishUnderWay(owner, proved ? owner.under_way->result
                                   : Refusal(owner, ControllerError::kNotController));
    });
  };
  if (!PostTo(state, kMetadataPartition, std::move(call))) {
    FinishUnderWay(state, Refusal(state, ControllerError::kThrottled));
  }
}

// Checks the current change, with a fresh list of live nodes, and appends its records.
void Decide(ControllerState& state, const shard::PartitionDescription& metadata) {
  if (!state.under_way.has_value()) return;
  if (!CountLive(state, metadata)) {
    FinishUnderWay(state, Refusal(state, ControllerError::kNotController));
    return;
  }
  Judgement judgement = std::visit([&](const auto& request) { return Judge(state, request); },
                                   state.under_way->change.request);
  state.under_way->result = std::move(judgement.result);
  if (judgement.records.empty()) {
    state.under_way->result.hint = state.hint;
    state.under_way->result.catalog_offset = state.catalog.position();
    ProveAndFinish(state);
    return;
  }
  state.under_way->topic = judgement.topic;
  state.under_way->first_producer_id = judgement.first_producer_id;
  Append(state, judgement.records);
}

void Begin(ControllerState& state) {
  state.under_way =
      ChangeUnderWay{std::move(state.changes.front()), std::nullopt, {}, TopicId(0), 0};
  state.changes.pop_front();
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::DescribeCall call;
  call.partition = kMetadataPartition;
  call.done = [mailbox](shard::PartitionDescription description) {
    PostOwn(mailbox, [description = std::move(description)](ControllerState& owner) {
      Decide(owner, description);
    });
  };
  if (!PostTo(state, kMetadataPartition, std::move(call))) {
    FinishUnderWay(state, Refusal(state, ControllerError::kThrottled));
  }
}

// Answers the current change if it was read back.
void Conclude(ControllerState& state) {
  if (!state.under_way.has_value() || !state.under_way->offset.has_value()) return;
  if (state.catalog.position() <= *state.under_way->offset) return;
  ControllerResult result = std::move(state.under_way->result);
  result.hint = state.hint;
  result.catalog_offset = *state.under_way->offset;
  result.first_producer_id = state.under_way->first_producer_id;
  if (const Topic* topic = state.catalog.FindTopic(state.under_way->topic)) {
    result.topic = MakeTopicView(state.catalog, *topic);
  } else {
    result.deleted = state.under_way->topic;
  }
  FinishUnderWay(state, std::move(result));
}

// Answers the callers whose deadline has passed. A change that was already started continues.
void Expire(ControllerState& state) {
  if (state.under_way.has_value() && state.under_way->change.deadline <= state.now) {
    Answer(state.under_way->change, Refusal(state, ControllerError::kOutcomeUnknown));
  }
  for (auto change = state.changes.begin(); change != state.changes.end();) {
    if (change->deadline > state.now) {
      ++change;
      continue;
    }
    Answer(*change, Refusal(state, ControllerError::kThrottled, "its turn did not come in time"));
    change = state.changes.erase(change);
  }
}

// A repair goes before all other changes, which could give out an id a second time.
void RepairIfDue(ControllerState& state) {
  RecoveryState& recovery = state.recovery;
  if (!state.leads || state.under_way.has_value() || state.now < recovery.repair_at) return;
  if (!MustSkipIds(state)) {
    if (recovery.repaired_at == state.catalog.position()) return;
    if (!HasOldPlans(state.catalog)) {
      recovery.repaired_at = state.catalog.position();
      return;
    }
  }
  recovery.repair_at = state.now + state.config.retry;
  state.changes.push_front(Change{CatalogRepair(), kNever, nullptr});
  Begin(state);
}

// The birth goes before all other changes too, because it sets the first ids.
void BeginBirthIfDue(ControllerState& state) {
  if (!state.leads || state.under_way.has_value() || state.now < state.birth_at) return;
  if (!AwaitsBirth(state)) return;
  state.birth_at = state.now + state.config.retry;
  state.changes.push_front(Change{ClusterBirth(), kNever, nullptr});
  Begin(state);
}

void SweepIfIdle(ControllerState& state) {
  if (!state.leads || state.under_way.has_value() || !state.changes.empty()) return;
  if (!state.catalog.Allows(Feature::kTopicTombstones)) return;
  if (state.catalog.kept_deletions().empty()) return;
  if (state.now < state.sweep_at) return;
  state.sweep_at = state.now + state.config.retry;
  state.changes.push_back(Change{DeletionSweep(), kNever, nullptr});
}

}  // namespace

ControllerResult Refusal(const ControllerState& state, ControllerError error, std::string message) {
  ControllerResult result;
  result.error = error;
  result.message = std::move(message);
  result.hint = state.hint;
  return result;
}

Judgement Refuse(const ControllerState& state, ControllerError error, std::string message) {
  Judgement judgement;
  judgement.result = Refusal(state, error, std::move(message));
  return judgement;
}

Judgement RefuseField(const ControllerState& state, std::string field, std::string why) {
  Judgement judgement = Refuse(state, ControllerError::kInvalidRequest, std::move(why));
  judgement.result.field = std::move(field);
  return judgement;
}

std::optional<Judgement> RefuseFeature(const ControllerState& state, Feature feature,
                                       const char* what) {
  if (state.catalog.Allows(feature)) return std::nullopt;
  return Refuse(
      state, ControllerError::kLevelTooLow,
      absl::StrCat(what, " need format level ", LevelOf(feature), ", and the cluster has level ",
                   state.catalog.format_level(),
                   "; start all nodes with this version, then run 'quorumctl cluster upgrade'"));
}

// Registrations go before all other changes and have a limit of their own. A node does not serve
// before it has registered, so it must not wait until the topics of clients are created.
void AddChange(ControllerState& state, Change change) {
  if (!state.leads) {
    Answer(change, Refusal(state, ControllerError::kNotController));
    return;
  }
  const auto is_registration = [](const Change& waiting) {
    return std::holds_alternative<BrokerRegistration>(waiting.request);
  };
  const auto behind = std::find_if_not(state.changes.begin(), state.changes.end(), is_registration);
  const auto registrations = static_cast<size_t>(behind - state.changes.begin());
  const bool registers = is_registration(change);
  const size_t waiting = registers ? registrations : state.changes.size() - registrations;
  if (waiting >= state.config.changes_max) {
    Answer(change, Refusal(state, ControllerError::kThrottled));
    return;
  }
  state.changes.insert(registers ? behind : state.changes.end(), std::move(change));
}

void RunChanges(ControllerState& state) {
  Conclude(state);
  Expire(state);
  RepairIfDue(state);
  BeginBirthIfDue(state);
  if (state.leads && (MustSkipIds(state) || AwaitsBirth(state))) return;
  SweepIfIdle(state);
  while (state.leads && !state.under_way.has_value() && !state.changes.empty()) Begin(state);
}

void StopLeading(ControllerState& state) {
  state.leads = false;
  state.views.SetLive(nullptr);
  state.heard_at.clear();
  state.reported_at.clear();
  while (!state.changes.empty()) {
    Answer(state.changes.front(), Refusal(state, ControllerError::kNotController));
    state.changes.pop_front();
  }
  state.creations.clear();
  state.creations_listed_at.reset();
  state.planning = Planning();
  state.views.SetHolds({});
}

MonoTime NextChangeDeadline(const ControllerState& state) {
  MonoTime next = kNever;
  if (state.under_way.has_value() && state.under_way->change.done != nullptr) {
    next = state.under_way->change.deadline;
  }
  for (const Change& change : state.changes) next = std::min(next, change.deadline);
  return next;
}

}  // namespace quorum::controller
