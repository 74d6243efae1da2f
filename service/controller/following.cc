// Follows the catalog: reads this node's own replica of `__metadata` and applies the committed
// records in order.
//
// Two states follow from the reading. `caught_up` allows this node to create and delete replicas.
// `leads` makes it the controller; it is set only after the node has read everything up to its own
// high watermark, because it would otherwise decide changes with an old catalog.
//
// If a record cannot be decoded, the node stops acting on the catalog, because its catalog would
// differ from that of its peers. From then on it also hands over its leadership (handing_over.cc).

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "service/base/control_record.h"
#include "service/base/record_codec.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/controller_state.h"
#include "service/controller/judgement.h"

namespace quorum::controller {
namespace {

constexpr size_t kReadBytes = 1 << 20;

TopicId TopicOf(const CatalogRecord& record) {
  if (const auto* topic = std::get_if<Topic>(&record)) return topic->id;
  if (const auto* plan = std::get_if<PartitionPlan>(&record)) return plan->id.topic;
  if (const auto* deletion = std::get_if<TopicDeletion>(&record)) return deletion->id;
  return TopicId(0);
}

// Notes which of the dead records a fold has removed.
void NoteFolds(const RecordBatch& control, DeadRecords* dead) {
  const absl::StatusOr<std::vector<ControlRecord>> records = DecodeControlBatch(control);
  if (!records.ok()) return;
  for (const ControlRecord& record : *records) {
    const auto* point = std::get_if<LogPoint>(&record);
    if (point == nullptr) continue;
    if (point->adopt.has_value()) dead->folded = dead->offered;
    if (point->offer.has_value()) dead->offered = dead->total;
  }
}

// Applies the records of a batch, and adds their topics to `changed`.
absl::Status ApplyRecords(ControllerState& state, const RecordBatch& batch,
                          std::set<TopicId>* changed) {
  absl::StatusOr<std::vector<DecodedRecord>> records = DecodeRecords(batch);
  if (!records.ok()) {
    return absl::DataLossError(absl::StrCat("the catalog cannot be read at offset ",
                                            batch.base_offset().value(), ": ",
                                            records.status().message()));
  }
  const size_t live_before = state.catalog.CountLiveRecords();
  for (const DecodedRecord& record : *records) {
    absl::StatusOr<std::optional<CatalogRecord>> decoded = ReadRecord(state.config, record);
    if (!decoded.ok()) return decoded.status();
    if (!decoded->has_value()) continue;
    // Every node skips the same contradictory records.
    (void)state.catalog.Apply(record.offset, **decoded);
    changed->insert(TopicOf(**decoded));
    NotePlans(state, **decoded);
    if (const auto* topic = std::get_if<Topic>(&**decoded)) NoteSettings(state, topic->id);
    if (const auto* directory = std::get_if<Directory>(&**decoded)) {
      state.unlearned.insert(directory->id);
    }
  }
  state.dead.total += live_before + records->size() - state.catalog.CountLiveRecords();
  state.dead.data_end = batch.next_offset();
  state.dead.changed_at = state.now;
  return absl::OkStatus();
}

// Applies one batch. False if a record cannot be decoded.
bool ApplyBatch(ControllerState& state, const RecordBatch& batch, std::set<TopicId>* changed) {
  state.source.cursor = OffsetAndEpoch{batch.next_offset(), batch.epoch()};
  // Another node's log may still hold batches that the loaded image stands for.
  if (batch.next_offset() <= state.catalog.position()) return true;
  if (batch.control()) {
    NoteFolds(batch, &state.dead);
  } else if (const absl::Status status = ApplyRecords(state, batch, changed); !status.ok()) {
    StopFollowing(state, status);
    return false;
  }
  state.catalog.AdvanceTo(batch.next_offset());
  return true;
}

// Shows a changed catalog to the rest of this node. Topic 0 stands for records without a topic.
void Publish(ControllerState& state, const std::set<TopicId>& changed) {
  state.views.Update(state.catalog, changed);
  state.act_again = true;
  if (changed.count(TopicId(0)) == 0) return;
  for (const NodeView& node : state.views.Nodes()) state.seams.link.OnNode(node);
}

void TakeHint(ControllerState& state, const shard::ReadResult& result) {
  const bool own = result.hint.leader == state.config.self;
  const bool ready = own && result.high_watermark.has_value() &&
                     state.catalog.position() >= *result.high_watermark;
  if (state.leads && (!own || result.hint.epoch != state.lead_epoch)) StopLeading(state);
  state.hint = result.hint;
  if (ready && !state.failed && !state.leads) {
    state.leads = true;
    state.lead_epoch = result.hint.epoch;
  }
}

void OnRead(ControllerState& state, const shard::ReadResult& result) {
  state.reading = false;
  if (result.error == raft::RaftError::kNone) state.source.report_at.reset();
  if (!FitsGeneration(state, result.hint.epoch) && result.error == raft::RaftError::kNone) {
    state.read_at = state.now + state.config.retry;
    return;
  }
  if (result.error == raft::RaftError::kNone && result.below_log_start) {
    BeginLoad(state, result.image, std::nullopt);
    state.hint = result.hint;
    return;
  }
  if (result.error == raft::RaftError::kNone) {
    TakeRead(state, result);
    return;
  }
  state.read_at = state.now + state.config.retry;
  // The replica is quarantined, loads a snapshot, is being refilled, or its disk fails.
  if (result.error == raft::RaftError::kBrokerNotAvailable && !state.failed) FollowElsewhere(state);
}

}  // namespace

absl::StatusOr<std::optional<CatalogRecord>> ReadRecord(const ControllerConfig& config,
                                                        const DecodedRecord& record) {
  absl::StatusOr<std::optional<CatalogRecord>> decoded = DecodeCatalogRecord(record.fields);
  if (!decoded.ok()) {
    return absl::Status(decoded.status().code(),
                        absl::StrCat("cannot decode the catalog record at offset ",
                                     record.offset.value(), ": ", decoded.status().message()));
  }
  const auto* level = decoded->has_value() ? std::get_if<ClusterLevel>(&**decoded) : nullptr;
  if (level != nullptr && level->level > config.format_level_max) {
    return absl::FailedPreconditionError(ExplainUnsupportedLevel(*level, config.format_level_max));
  }
  return decoded;
}

void StopFollowing(ControllerState& state, const absl::Status& why) {
  state.failed = true;
  StopLeading(state);
  if (absl::IsFailedPrecondition(why)) {
    state.seams.link.OnFenced(std::string(why.message()), /*for_good=*/false);
  } else {
    state.seams.link.OnCatalogFailure(std::string(why.message()));
  }
}

void ReplaceCatalog(ControllerState& state, Catalog catalog) {
  std::set<TopicId> changed = {TopicId(0)};
  for (const auto& [id, topic] : state.catalog.topics()) {
    changed.insert(id);
    NoteSettings(state, id);
  }
  state.catalog = std::move(catalog);
  for (const auto& [id, topic] : state.catalog.topics()) {
    changed.insert(id);
    NoteSettings(state, id);
  }
  for (const auto& [id, directory] : state.catalog.directories()) state.unlearned.insert(id);
  state.dead = DeadRecords();
  state.plans.all_untold = true;
  Publish(state, changed);
}

void ShowMetadataReplicas(ControllerState& state) {
  Mailbox<Task>* mailbox = &state.mailbox;
  (void)PostTo(
      state, kMetadataPartition,
      shard::DescribeCall{kMetadataPartition, [mailbox](const shard::PartitionDescription& found) {
                            std::vector<ReplicaKey> voters;
                            for (const Voter& voter : found.voters) voters.push_back(voter.key);
                            if (voters.empty()) return;
                            PostOwn(mailbox, [voters](ControllerState& owner) {
                              owner.views.SetMetadataReplicas(voters);
                              owner.source.peers = voters;
                            });
                          }});
}

void TakeRead(ControllerState& state, const shard::ReadResult& result) {
  if (state.failed) return;
  std::set<TopicId> changed;
  for (const RecordBatch& batch : result.batches) {
    if (!ApplyBatch(state, batch, &changed)) return;
  }
  if (!result.batches.empty()) Publish(state, changed);
  // Only after the last committed record. After a restart or during a refill this node reads old
  // records again, and it may already know of newer starts.
  if (!result.loading && state.catalog.position() >= result.exposed) LearnStarts(state);
  const bool new_epoch = state.seen_epoch != result.hint.epoch;
  state.seen_high_watermark = result.exposed;
  state.seen_epoch = result.hint.epoch;
  TakeHint(state, result);
  // A replica that was blank knows its voters only later.
  if (new_epoch || state.source.peers.empty()) ShowMetadataReplicas(state);
  if (!result.loading && result.watermark_named && result.high_watermark.has_value() &&
      state.catalog.position() >= *result.high_watermark) {
    state.caught_up = true;
  }
  state.read_at = state.now;
}

void Follow(ControllerState& state) {
  if (state.reading || state.failed || state.now < state.read_at) return;
  if (state.load.has_value()) {
    ContinueLoad(state);
    return;
  }
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::ReadCall call;
  call.partition = kMetadataPartition;
  call.from = state.catalog.position();
  call.max_bytes = kReadBytes;
  // For an empty catalog the image is shorter than the log that it stands for.
  call.continues = call.from > Offset(0);
  call.deadline = state.now + state.config.request_timeout;
  call.seen_high_watermark = state.seen_high_watermark;
  call.seen_epoch = state.seen_epoch;
  // A new leader gets ready without a new watermark or epoch, and this read would not notice it. So
  // it ends early and is repeated. The same holds when a leader confirms the watermark that a
  // restarted follower has stored.
  if (!state.caught_up || (state.hint.leader == state.config.self && !state.leads)) {
    call.deadline = state.now + state.config.retry;
  }
  call.done = [mailbox](shard::ReadResult result) {
    PostOwn(mailbox,
            [result = std::move(result)](ControllerState& owner) { OnRead(owner, result); });
  };
  state.reading = PostTo(state, kMetadataPartition, std::move(call));
  if (!state.reading) state.read_at = state.now + state.config.retry;
}

}  // namespace quorum::controller
