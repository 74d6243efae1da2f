#include "client/internal/partition_consumer.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/internal/batch_queue.h"
#include "client/internal/consumer_group.h"
#include "client/internal/shard_feed.h"
#include "client/read.h"
#include "client/retry_policy.h"
#include "service/base/text/shown.h"

namespace quorum::client {
namespace {

// A revoke waits for a running look-up, so the first ones are short. The time doubles for slow
// nodes.
constexpr Duration kEndLookupMin = std::chrono::seconds(2);
constexpr Duration kEndLookupMax = std::chrono::seconds(16);
constexpr Duration kEndLookupPause = std::chrono::milliseconds(100);
constexpr size_t kShownPositionBytes = 100;

// A step that returns an outcome ends the run.
class PartitionConsumer {
 public:
  PartitionConsumer(const ConsumeCall& call, const ConsumePlan& plan, OwnedShard& shard)
      : call_(call), plan_(plan), shard_(shard), index_(shard.grant().partition.index) {}

  PartitionOutcome Run();

 private:
  using Kind = PartitionOutcome::Kind;
  using Step = std::optional<PartitionOutcome>;

  bool IsActive() const { return !call_.stopping && shard_.state() == Shard::State::kOwned; }

  // Sets `position_`, and the start of the tail.
  Step Load(TailSpec* spec);
  // A tail from beyond the end would wait, and then skip the records up to its offset.
  Step CheckAgainstEnd(TailSpec* spec);
  Error LossOr(const Error& ahead) const;
  Step Handle(std::vector<TailRecord> records);
  Step Store(const GroupPosition& position);

  PartitionOutcome FailRead(const Error& error) const;
  PartitionOutcome FailPosition(const Error& error, const std::string& text) const;
  PartitionOutcome Fail(Kind kind, Error error, const std::string& text) const;
  std::string Prefixed(const std::string& text) const {
    return absl::StrCat("consume ", call_.topic, ":", index_, " in group ", call_.group, ": ",
                        text);
  }
  // The arguments of quorumctl's put and delete for this partition's position.
  std::string KeyArguments() const {
    return absl::StrCat(call_.group, ":", index_, " ", call_.topic);
  }

  const ConsumeCall& call_;
  const ConsumePlan& plan_;
  OwnedShard& shard_;
  const uint32_t index_;
  // The stored one.
  std::optional<GroupPosition> position_;
  // The id of the topic that the tail reads.
  std::optional<uint64_t> topic_id_;
  size_t records_max_ = 1;
};

PartitionOutcome PartitionConsumer::Run() {
  TailSpec spec{{call_.topic, index_}, plan_.start};
  spec.topic_id = plan_.topic_id;
  // Only a node that has all records below the end reports that the tail has reached it.
  spec.min_offset = plan_.end;
  if (Step ended = Load(&spec)) return *ended;
  ShardFeed feed(call_.client.core()->loop, call_.mux, shard_, spec);
  BatchQueue queue(position_, plan_.end, call_.is_compacted.load());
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
    } else if (!queue.empty()) {
      if (!queue.HasFullBatch(records_max_)) {
        for (TailEvent& event : feed.Take(/*waits=*/false)) queue.Accept(std::move(event));
      }
      ended = Handle(queue.Take(records_max_));
    } else if (queue.has_reached_end()) {
      ended = PartitionOutcome{Kind::kFinished};
    } else if (queue.failure().has_value()) {
      ended = FailRead(*queue.failure());
    } else {
      for (TailEvent& event : feed.Take(/*waits=*/true)) queue.Accept(std::move(event));
    }
    if (ended.has_value()) return *ended;
  }
  return {};
}

PartitionConsumer::Step PartitionConsumer::Load(TailSpec* spec) {
  const TableRow* row = shard_.Find(call_.topic);
  if (row == nullptr) {
    spec->linearizable = std::holds_alternative<TailFromLatest>(plan_.start);
    return std::nullopt;
  }
  const Result<GroupPosition> parsed = GroupPosition::Parse(row->value);
  if (!parsed.ok()) {
    return FailPosition(
        parsed.error(),
        absl::StrCat("the stored value \"", text::Shown(row->value.substr(0, kShownPositionBytes)),
                     "\" is no position: ", parsed.error().message));
  }
  position_ = parsed.value();
  spec->start = position_->offset;
  spec->last_epoch = position_->last_epoch;
  // An offset without an id may stem from the topic before a restore.
  spec->restored_offsets = position_->topic_id.has_value();
  return CheckAgainstEnd(spec);
}

PartitionConsumer::Step PartitionConsumer::CheckAgainstEnd(TailSpec* spec) {
  const Admin admin(call_.client);
  for (Duration time = kEndLookupMin; IsActive(); time = std::min(2 * time, kEndLookupMax)) {
    const Result<TopicOffsets> listed =
        admin.ListOffsets(call_.topic, {index_}, {time, call_.options.on_retry});
    const std::optional<Error> error =
        listed.ok() ? EntryErrorOf(listed.value().partitions(0)) : listed.error();
    if (error.has_value()) {
      const bool passes = RetryPolicy::MayRepeat(CallKind::kRead, *error) ||
                          error->code == google::rpc::DEADLINE_EXCEEDED;
      if (!passes) return FailRead(*error);
      shard_.AwaitEnd(kEndLookupPause);
      continue;
    }
    const uint64_t id = listed.value().topic_id();
    const Offset end(listed.value().partitions(0).latest_offset());
    if (position_->topic_id.value_or(id) != id) return FailRead(PositionReplacedError(id));
    topic_id_ = spec->topic_id = id;
    if (position_->offset > end) return FailRead(LossOr(PositionAheadError(end)));
    // A follower would wait for a later epoch permanently.
    const Epoch epoch(listed.value().partitions(0).leader_epoch());
    if (epoch > Epoch(0) && position_->last_epoch > epoch) {
      return FailRead(LossOr(PositionOfLaterEpochError(epoch)));
    }
    return std::nullopt;
  }
  return PartitionOutcome();
}

// Only a node can tell whether a restore has lost the records below the position.
Error PartitionConsumer::LossOr(const Error& ahead) const {
  if (!position_->topic_id.has_value() || !position_->last_epoch.has_value()) return ahead;
  ReadSpec spec{{call_.topic, index_}, position_->offset};
  spec.max_records = 1;
  spec.topic_id = position_->topic_id;
  spec.last_epoch = position_->last_epoch;
  spec.restored_offsets = true;
  const Result<v1::ReadResponse> read = ReadLog(call_.client, spec, {kEndLookupMin, nullptr});
  const bool is_lost = !read.ok() && read.error().reason == v1::ERROR_REASON_RECORDS_LOST;
  return is_lost ? read.error() : ahead;
}

PartitionConsumer::Step PartitionConsumer::Handle(std::vector<TailRecord> records) {
  const Batch batch(shard_, std::move(records));
  const TailRecord& last = batch.records().back();
  const GroupPosition behind{topic_id_, last.offset + 1, last.leader_epoch};
  const std::optional<Error> error = call_.handler(batch);
  if (!error.has_value()) {
    const size_t most = call_.options.batch_records_max;
    records_max_ = records_max_ > most / 2 ? most : 2 * records_max_;
    return Store(behind);
  }
  if (batch.records().size() > 1) {
    return Fail(Kind::kPartitionFailed, *error,
                absl::StrCat("the handler failed on offsets ", batch.records()[0].offset.value(),
                             " to ", last.offset.value(), ": ", error->message));
  }
  return Fail(Kind::kPartitionFailed, *error,
              absl::StrCat("the handler failed on offset ", last.offset.value(), ": ",
                           error->message, "; to skip the record, run: quorumctl put ",
                           KeyArguments(), " '", behind.ToJson(), "'"));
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

PartitionOutcome PartitionConsumer::FailRead(const Error& error) const {
  if (const std::optional<std::string> why = WhyGone(error); why && position_.has_value()) {
    return FailPosition(error,
                        absl::StrCat("the position ", position_->ToJson(), " is gone: ", *why));
  }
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
  const auto found = error.metadata.find("restored_end");
  if (int64_t end = 0; found != error.metadata.end() && absl::SimpleAtoi(found->second, &end)) {
    const GroupPosition restored{topic_id_, Offset(end), std::nullopt};
    return Fail(Kind::kPartitionFailed, error,
                absl::StrCat(text, "; to continue at the restored end, run: quorumctl put ",
                             KeyArguments(), " '", restored.ToJson(), "'"));
  }
  return Fail(Kind::kPartitionFailed, error,
              absl::StrCat(text, "; to start again as a new group would, run: quorumctl delete ",
                           KeyArguments()));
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
