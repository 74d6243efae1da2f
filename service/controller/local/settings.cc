#include "service/controller/local/settings.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/plant.h"

namespace quorum::controller {
namespace {

bool Covers(const shard::CatalogViewCall& told, const shard::CatalogViewCall& view) {
  return told.format_level >= view.format_level && told.fresh_until >= view.fresh_until;
}

}  // namespace

// False if the replica must be told later.
bool ShardSettings::TellPolicy(PartitionId id) {
  const auto local = replicas_.all().find(id);
  const Topic* topic = catalog_.FindTopic(id.topic);
  if (local == replicas_.all().end()) return true;
  if (topic == nullptr && local->second == ReplicaLifecycle::kDeleting) return true;
  // The last settings of a topic that the catalog no longer has are unknown, so it keeps
  // everything.
  shard::PolicyCall call{id, topic == nullptr ? CleanupPolicy() : topic->policy};
  // Nothing is compressed before the raise, because an older node may still register.
  call.is_known =
      topic != nullptr && (!IsBelowLowestLevel() || Planted(Plant::kLevelHoldsNothingBack));
  return local->second == ReplicaLifecycle::kOpen && loop_.Post(id, call);
}

// A leader compacts by itself only after a segment of records, and after as many bytes as the image
// has. Deleting most topics may write less, and every later start would read them all.
bool ShardSettings::IsWorthCompacting() const {
  const uint64_t dead = follower_.dead().total - follower_.dead().folded;
  return follower_.caught_up() && dead >= config_.fold_dead_min &&
         dead > catalog_.CountLiveRecords() &&
         loop_.now >= follower_.dead().changed_at + config_.fold_quiet;
}

// Followers are told too, so that the next leader goes on.
void ShardSettings::TellMetadataPolicy() {
  // A compaction before the raise could forget the producer ids in use (RaiseLevel).
  if (IsBelowLowestLevel()) return;
  shard::PolicyCall call;
  call.partition = kMetadataPartition;
  call.policy.kind = CleanupPolicy::Kind::kCompact;
  call.policy.segment_bytes = config_.metadata_segment_bytes;
  call.fold_below =
      IsWorthCompacting() ? follower_.dead().data_end : fold_below_.value_or(Offset(0));
  if (fold_below_ == call.fold_below) return;
  loop_.views.SetMetadataPolicy(call.policy);
  if (loop_.Post(kMetadataPartition, call)) fold_below_ = call.fold_below;
}

void ShardSettings::TellView() {
  shard::CatalogViewCall view{catalog_.format_level(), told_.fresh_until};
  if (untold_.empty() && catalog_.position() >= confirmed_.position) {
    view.fresh_until = confirmed_.until;
  }
  if (Covers(told_, view)) return;
  bool all = true;
  for (uint32_t lane = 0; lane < config_.lane_count; ++lane) {
    shard::ShardApi& target = loop_.seams.shards.ForLane(Lane(lane));
    shard::CatalogViewCall& told = told_by_shard_[&target];
    if (!Covers(told, view) && target.Post(view)) told = view;
    all = all && Covers(told, view);
  }
  if (all) told_ = view;
}

void ShardSettings::OnConfirmed(MonoTime asked_at, std::optional<Offset> position) {
  renewing_ = false;
  renew_at_ = loop_.now + config_.retry;
  if (!position.has_value()) return;
  renew_at_ = asked_at + config_.renewal_period;
  confirmed_ = Confirmation{*position, asked_at + 2 * config_.renewal_period};
}

void ShardSettings::NoteSettings(TopicId topic) {
  auto local = replicas_.all().lower_bound(PartitionId{topic, 0});
  for (; local != replicas_.all().end() && local->first.topic == topic; ++local) {
    untold_.insert(local->first);
  }
}

// A catalog that is read again begins at level 0, so the level that was told counts too.
bool ShardSettings::IsBelowLowestLevel() const {
  return std::max(catalog_.format_level(), told_.format_level) < config_.format_level_min();
}

bool ShardSettings::IsHeldBack() const {
  if (!IsBelowLowestLevel() || Planted(Plant::kLevelHoldsNothingBack)) return false;
  const auto is_older = [this](const auto& entry) {
    return entry.second.format_level < config_.format_level_min();
  };
  return !follower_.caught_up() ||
         std::any_of(catalog_.brokers().begin(), catalog_.brokers().end(), is_older);
}

void ShardSettings::TellShards() {
  if (follower_.failed() || IsHeldBack()) return;
  if (told_.format_level < config_.format_level_min() && !IsBelowLowestLevel()) {
    for (const auto& [id, lifecycle] : replicas_.all()) {
      if (id != kMetadataPartition) untold_.insert(id);
    }
  }
  for (auto id = untold_.begin(); id != untold_.end();) {
    id = TellPolicy(*id) ? untold_.erase(id) : std::next(id);
  }
  TellMetadataPolicy();
  TellView();
}

void ShardSettings::RenewSettingsLease() {
  if (follower_.failed() || renewing_ || loop_.now < renew_at_) return;
  if (!catalog_.has_retention() || !follower_.hint().leader.has_value()) return;
  const std::function<void(std::optional<Offset>)> done =
      loop_.InNextRound([this, asked_at = loop_.now](std::optional<Offset> position) {
        OnConfirmed(asked_at, position);
      });
  renewing_ = true;
  if (*follower_.hint().leader != config_.self) {
    loop_.seams.link.ConfirmCatalog(*follower_.hint().leader, config_.request_timeout, done);
    return;
  }
  shard::DescribeCall call;
  call.partition = kMetadataPartition;
  call.linearizable = true;
  call.deadline = loop_.now + config_.request_timeout;
  call.done = [done](const shard::PartitionDescription& found) {
    done(found.error == raft::RaftError::kNone ? found.high_watermark : std::nullopt);
  };
  if (!loop_.Post(kMetadataPartition, std::move(call))) done(std::nullopt);
}

}  // namespace quorum::controller
