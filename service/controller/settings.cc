// Tells the shards of this node the format level, the settings of topics, and how long they may
// rely on these settings.
//
// A user who has lengthened a retention expects that the records stay. But the leader of a
// partition may be cut off from the catalog, and still know the short retention. So each node gets
// the high watermark of `__metadata` by a read round, once in each renewal period. When it has read
// that far and has told its replicas, retention may run until two periods after the question. A
// change that the answer lacks was acknowledged after the question, so it is in force two periods
// later.

#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>

#include "service/base/format_level.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {

namespace {

// False if the replica must be told later.
bool TellPolicy(ControllerState& state, PartitionId id) {
  const auto local = state.local.find(id);
  const Topic* topic = state.catalog.FindTopic(id.topic);
  if (local == state.local.end()) return true;
  if (topic == nullptr && local->second == LocalLife::kBurying) return true;
  // The last settings of a topic that the catalog no longer has are unknown, so it keeps
  // everything.
  const CleanupPolicy policy = topic == nullptr ? CleanupPolicy() : topic->policy;
  return local->second == LocalLife::kOpen && PostTo(state, id, shard::PolicyCall{id, policy});
}

// A leader folds by itself only after a segment of records, and after as many bytes as the image
// has. Deleting most topics may write less, and every later start would read them all.
bool IsWorthFolding(const ControllerState& state) {
  const uint64_t dead = state.dead.total - state.dead.folded;
  return state.caught_up && dead >= state.config.fold_dead_min &&
         dead > state.catalog.CountLiveRecords() &&
         state.now >= state.dead.changed_at + state.config.fold_quiet;
}

// Followers are told too, so that the next leader goes on.
void TellMetadataPolicy(ControllerState& state) {
  if (!state.catalog.Allows(Feature::kPoints)) return;
  shard::PolicyCall call;
  call.partition = kMetadataPartition;
  call.policy.kind = CleanupPolicy::Kind::kCompact;
  call.policy.segment_bytes = state.config.metadata_segment_bytes;
  call.fold_below =
      IsWorthFolding(state) ? state.dead.data_end : state.fold_below.value_or(Offset(0));
  if (state.fold_below == call.fold_below) return;
  state.views.SetMetadataPolicy(call.policy);
  if (PostTo(state, kMetadataPartition, call)) state.fold_below = call.fold_below;
}

bool Covers(const shard::CatalogViewCall& told, const shard::CatalogViewCall& view) {
  return told.format_level >= view.format_level && told.fresh_until >= view.fresh_until;
}

void TellView(ControllerState& state) {
  shard::CatalogViewCall view{state.catalog.format_level(), state.told.fresh_until};
  if (state.untold.empty() && state.catalog.position() >= state.confirmed.position) {
    view.fresh_until = state.confirmed.until;
  }
  if (Covers(state.told, view)) return;
  bool all = true;
  for (uint32_t lane = 0; lane < state.config.lane_count; ++lane) {
    shard::ShardApi& target = state.seams.shards.ForLane(Lane(lane));
    shard::CatalogViewCall& told = state.told_by_shard[&target];
    if (!Covers(told, view) && target.Post(view)) told = view;
    all = all && Covers(told, view);
  }
  if (all) state.told = view;
}

void OnConfirmed(ControllerState& state, MonoTime asked_at, std::optional<Offset> position) {
  state.renewing = false;
  state.renew_at = state.now + state.config.retry;
  if (!position.has_value()) return;
  state.renew_at = asked_at + state.config.renewal_period;
  state.confirmed = Confirmation{*position, asked_at + 2 * state.config.renewal_period};
}

}  // namespace

void NoteSettings(ControllerState& state, TopicId topic) {
  auto local = state.local.lower_bound(PartitionId{topic, 0});
  for (; local != state.local.end() && local->first.topic == topic; ++local) {
    state.untold.insert(local->first);
  }
}

void TellShards(ControllerState& state) {
  if (state.failed) return;
  for (auto id = state.untold.begin(); id != state.untold.end();) {
    id = TellPolicy(state, *id) ? state.untold.erase(id) : std::next(id);
  }
  TellMetadataPolicy(state);
  TellView(state);
}

void RenewView(ControllerState& state) {
  if (state.failed || state.renewing || state.now < state.renew_at) return;
  if (!state.catalog.has_retention() || !state.hint.leader.has_value()) return;
  Mailbox<Task>* mailbox = &state.mailbox;
  const auto done = [mailbox, asked_at = state.now](std::optional<Offset> position) {
    PostOwn(mailbox, [asked_at, position](ControllerState& owner) {
      OnConfirmed(owner, asked_at, position);
    });
  };
  state.renewing = true;
  if (*state.hint.leader != state.config.self) {
    state.seams.link.ConfirmCatalog(*state.hint.leader, state.config.request_timeout, done);
    return;
  }
  shard::DescribeCall call;
  call.partition = kMetadataPartition;
  call.linearizable = true;
  call.deadline = state.now + state.config.request_timeout;
  call.done = [done](const shard::PartitionDescription& found) {
    done(found.error == raft::RaftError::kNone ? found.high_watermark : std::nullopt);
  };
  if (!PostTo(state, kMetadataPartition, std::move(call))) done(std::nullopt);
}

}  // namespace quorum::controller
