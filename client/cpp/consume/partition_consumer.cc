#include "client/cpp/consume/partition_consumer.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/admin.h"
#include "client/cpp/calls/retry_policy.h"
#include "client/cpp/consume/batch_limit.h"
#include "client/cpp/consume/batch_queue.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/cpp/consume/group_advice.h"
#include "client/cpp/lead/member_waits.h"
#include "client/cpp/lead/shard_feed.h"

namespace quorum::client {
namespace {

// A revoke waits for a running look-up, so the first ones are short. The time doubles for slow
// nodes.
constexpr Duration kEndLookupMin = std::chrono::seconds(2);
constexpr Duration kEndLookupMax = std::chrono::seconds(16);
constexpr Duration kEndLookupPause = std::chrono::milliseconds(100);
constexpr size_t kShownPositionBytes = 100;

// A stop waits for a batch as long as the smaller limit. The next batch may take twice the target.
Duration BatchTargetOf(const ConsumeOptions& options, Duration group_timeout) {
  return std::min(group_timeout, options.batch_time_max.value_or(group_timeout)) / 3;
}

// A step that returns an outcome ends the run.
class PartitionConsumer {
 public:
  PartitionConsumer(const ConsumeCall& call, const ConsumePlan& plan, OwnedShard& shard)
      : call_(call),
        plan_(plan),
        shard_(shard),
        input_{call.topic, shard.grant().partition.index},
        limit_(call.options.batch_records_max, BatchTargetOf(call.options, shard.group_timeout())) {
  }

  PartitionOutcome Run();

 private:
  using Kind = PartitionOutcome::Kind;
  using Step = std::optional<PartitionOutcome>;

  bool IsActive() const { return !call_.stopping && shard_.state() == Shard::State::kOwned; }
  MonoTime Now() const { return shard_.clock().Now(); }

  // Sets `offsets_`, unless the partition does not answer before the deadline.
  Step AwaitOffsets(MonoTime deadline);
  // Sets `position_`, and the start of the tail.
  Step Load(TailSpec* spec);
  // A tail from beyond the end would wait, and then skip the records up to its offset.
  Step CheckAgainstEnd(TailSpec* spec);
  Step Handle(std::vector<TailRecord> records);
  Step Store(const GroupPosition& position);
  // Does nothing if no position is noted. A lost shard refuses the store.
  Step StoreNoted();

  PartitionOutcome FailRead(const Error& error) const;
  PartitionOutcome FailPosition(const Error& error, const std::string& text) const;
  PartitionOutcome Fail(Kind kind, Error error, const std::string& text) const;
  std::string Prefixed(const std::string& text) const {
    return absl::StrCat("consume ", input_.ToString(), " in group ", call_.group, ": ", text);
  }

  const ConsumeCall& call_;
  const ConsumePlan& plan_;
  OwnedShard& shard_;
  const PartitionName input_;
  BatchLimit limit_;
  TopicOffsets offsets_;
  // The stored one.
  std::optional<GroupPosition> position_;
  // The position behind the handled records until it is stored, and the time for that.
  std::optional<GroupPosition> noted_;
  MonoTime store_at_ = kNever;
  // The id of the topic that the tail reads.
  std::optional<uint64_t> topic_id_;
};

PartitionOutcome PartitionConsumer::Run() {
  TailSpec spec{input_, plan_.start};
  spec.topic_id = plan_.topic_id;
  std::optional<Offset> end = plan_.end;
  if (plan_.end_deadline.has_value()) {
    if (Step ended = AwaitOffsets(*plan_.end_deadline)) return *ended;
    end = Offset(offsets_.partitions(0).latest_offset());
  }
  // Only a node that has all records below the end reports that the tail has reached it.
  spec.min_offset = end;
  if (Step ended = Load(&spec)) return *ended;
  ShardFeed feed(call_.client.core()->loop, call_.mux, shard_, spec);
  const bool wants_all = std::holds_alternative<TailFromEarliest>(plan_.start);
  BatchQueue queue(position_, end, /*skips_snapshot=*/call_.is_compacted && !wants_all);
  while (IsActive()) {
    Step ended;
    if (const std::optional<GroupPosition> behind = queue.TakeSnapshotEnd()) {
      call_.Warn(Prefixed(absl::StrCat("no position is stored, so the group starts at offset ",
                                       behind->offset.value(),
                                       "; the changes below it are compacted into a snapshot")));
      spec.start = behind->offset;
      spec.topic_id = behind->topic_id;
      feed.Reopen(spec);
    } else if (!position_.has_value() && queue.start().has_value()) {
      // Without a position, records could expire unnoticed.
      topic_id_ = queue.start()->topic_id;
      ended = Store(*queue.start());
    } else if (Now() >= store_at_) {
      ended = StoreNoted();
    } else if (!queue.empty()) {
      if (!queue.HasFullBatch(limit_.records())) {
        for (TailEvent& event : feed.Take(MonoTime::min())) queue.Accept(std::move(event));
      }
      ended = Handle(queue.Take(limit_.records()));
    } else if (queue.has_reached_end()) {
      ended = StoreNoted().value_or(PartitionOutcome{Kind::kFinished});
    } else if (queue.failure().has_value()) {
      ended = StoreNoted();
      if (!ended.has_value()) ended = FailRead(*queue.failure());
    } else {
      for (TailEvent& event : feed.Take(store_at_)) queue.Accept(std::move(event));
    }
    if (ended.has_value()) return *ended;
  }
  return StoreNoted().value_or(PartitionOutcome());
}

PartitionConsumer::Step PartitionConsumer::Load(TailSpec* spec) {
  const TableRow* row = shard_.Find(call_.topic);
  if (row == nullptr) {
    spec->linearizable = std::holds_alternative<TailFromLatest>(plan_.start);
    return std::nullopt;
  }
  const Result<GroupPosition> parsed = GroupPosition::Parse(row->value);
  if (!parsed.ok()) {
    return FailPosition(parsed.error(),
                        absl::StrCat("the position is gone: the stored value \"",
                                     text::Shown(row->value.substr(0, kShownPositionBytes)),
                                     "\" is no position: ", parsed.error().message));
  }
  position_ = parsed.value();
  spec->start = position_->offset;
  spec->last_epoch = position_->last_epoch;
  // An offset without an id may stem from the topic before a restore.
  spec->restored_offsets = position_->topic_id.has_value();
  return CheckAgainstEnd(spec);
}

PartitionConsumer::Step PartitionConsumer::AwaitOffsets(MonoTime deadline) {
  const Admin admin(call_.client);
  Step ended = PartitionOutcome();
  for (Duration time = kEndLookupMin; IsActive(); time = std::min(2 * time, kEndLookupMax)) {
    const Duration attempt = std::clamp<Duration>(deadline - Now(), kEndLookupMin, time);
    Result<TopicOffsets> listed =
        admin.ListOffsets(call_.topic, {input_.index}, {attempt, call_.options.on_retry});
    const std::optional<Error> error =
        listed.ok() ? EntryErrorOf(listed.value().partitions(0)) : listed.error();
    if (!error.has_value()) {
      offsets_ = std::move(listed.value());
      ended.reset();
      break;
    }
    const bool passes = RetryPolicy::MayRepeat(CallKind::kRead, *error) ||
                        error->code == google::rpc::DEADLINE_EXCEEDED;
    if (!passes || Now() >= deadline) {
      ended = FailRead(*error);
      break;
    }
    shard_.waits().Note(MemberWaits::Kind::kInput, input_, error->ToString(), Now());
    shard_.AwaitEnd(kEndLookupPause);
  }
  shard_.waits().End(MemberWaits::Kind::kInput, input_, Now());
  return ended;
}

PartitionConsumer::Step PartitionConsumer::CheckAgainstEnd(TailSpec* spec) {
  if (Step ended = AwaitOffsets(kNever)) return ended;
  topic_id_ = spec->topic_id = offsets_.topic_id();
  const std::optional<Error> error = JudgePosition(*position_, *topic_id_, offsets_.partitions(0));
  if (!error.has_value()) return std::nullopt;
  return FailRead(*error);
}

PartitionConsumer::Step PartitionConsumer::Handle(std::vector<TailRecord> records) {
  const Batch batch(shard_, input_, std::move(records));
  const TailRecord& last = batch.records().back();
  const GroupPosition behind{topic_id_, last.offset + 1, last.leader_epoch};
  batch.RestartClock();
  const std::optional<Error> error = call_.handler(batch);
  const Duration time = shard_.waits().End(MemberWaits::Kind::kBatch, input_, Now());
  if (!error.has_value()) {
    limit_.NoteSuccess(batch.records().size(), time);
    noted_ = behind;
    // All partitions are due at the same moments, so their stores share requests and fsyncs.
    store_at_ = std::min(store_at_, RoundUp(Now(), call_.options.store_interval));
    return std::nullopt;
  }
  // Retries must advance to a bad record, and only the first unread record can be skipped.
  if (Step failed = StoreNoted()) return failed;
  if (batch.records().size() > 1) {
    return Fail(Kind::kPartitionFailed, *error,
                absl::StrCat("the handler failed on offsets ", batch.records()[0].offset.value(),
                             " to ", last.offset.value(), ": ", error->message));
  }
  std::string message =
      absl::StrCat("the handler failed on offset ", last.offset.value(), ": ", error->message);
  // A stop or a loss may have caused the failure, and the record would then be sound.
  const bool blames_record = error->metadata.count(kNoSkipAdviceDetail) == 0 && !call_.stopping &&
                             shard_.state() != Shard::State::kLost;
  if (blames_record && topic_id_.has_value()) {
    message = WithAdvice(message, AdviceToSkip(call_.group, input_, last.offset, *topic_id_));
  }
  return Fail(Kind::kPartitionFailed, *error, message);
}

PartitionConsumer::Step PartitionConsumer::Store(const GroupPosition& position) {
  const AppendOutcome outcome = shard_.Put(call_.topic, position.ToJson());
  if (std::holds_alternative<Committed>(outcome)) {
    position_ = position;
    return std::nullopt;
  }
  const auto* refused = std::get_if<Refused>(&outcome);
  const Error& error = refused != nullptr ? refused->error : std::get_if<Unknown>(&outcome)->error;
  return Fail(IsDenial(error) ? Kind::kTopicFailed : Kind::kPartitionFailed, error,
              absl::StrCat("the position ", position.ToJson(), " is not stored: ", error.message));
}

PartitionConsumer::Step PartitionConsumer::StoreNoted() {
  if (!noted_.has_value()) return std::nullopt;
  const GroupPosition position = *std::exchange(noted_, std::nullopt);
  store_at_ = kNever;
  Step failed = Store(position);
  if (!failed.has_value()) shard_.NoteProgress();
  return failed;
}

PartitionOutcome PartitionConsumer::FailRead(const Error& error) const {
  if (const std::optional<std::string> why = WhyGone(error); why && position_.has_value()) {
    return FailPosition(error,
                        absl::StrCat("the position ", position_->ToJson(), " is gone: ", *why));
  }
  // The start of a new group has met a snapshot.
  if (error.code == google::rpc::OUT_OF_RANGE) return FailPosition(error, error.message);
  bool concerns_topic = IsDenial(error) || error.code == google::rpc::UNIMPLEMENTED ||
                        error.reason == v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID;
  // A node may not know a new partition yet.
  if (error.reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) {
    const Result<Topic> input = Admin(call_.client).DescribeTopic(call_.topic, {kEndLookupMin, {}});
    concerns_topic = !input.ok() && input.error().reason == error.reason;
  }
  return Fail(concerns_topic ? Kind::kTopicFailed : Kind::kPartitionFailed, error, error.message);
}

PartitionOutcome PartitionConsumer::FailPosition(const Error& error,
                                                 const std::string& text) const {
  return Fail(Kind::kPartitionFailed, error, WithAdvice(text, AdviceToRepair(call_.group, input_)));
}

PartitionOutcome PartitionConsumer::Fail(Kind kind, Error error, const std::string& text) const {
  error.message = Prefixed(text);
  return {kind, std::move(error)};
}

}  // namespace

void ConsumeCall::Warn(const std::string& text) const {
  if (options.on_warning) return options.on_warning(text);
  LOG(WARNING) << "quorum: " << text;
}

PartitionOutcome ConsumePartition(const ConsumeCall& call, const ConsumePlan& plan,
                                  OwnedShard& shard) {
  return PartitionConsumer(call, plan, shard).Run();
}

}  // namespace quorum::client
