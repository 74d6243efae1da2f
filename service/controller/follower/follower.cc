#include "service/controller/follower/follower.h"

#include <cstddef>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/generation.h"
#include "base/log/control_record.h"

namespace quorum::controller {
namespace {

constexpr size_t kReadBytes = 1 << 20;

TopicId TopicOf(const CatalogRecord& record) {
  if (const auto* topic = std::get_if<Topic>(&record)) return topic->id;
  if (const auto* plan = std::get_if<PartitionPlan>(&record)) return plan->id.topic;
  if (const auto* deletion = std::get_if<TopicDeletion>(&record)) return deletion->id;
  return TopicId(0);
}

// Notes which of the dead records a compaction has removed.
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

}  // namespace

// Applies the records of a batch, and adds their topics to `changed`.
absl::Status CatalogFollower::ApplyRecords(const RecordBatch& batch, std::set<TopicId>* changed) {
  absl::StatusOr<std::vector<DecodedRecord>> records = DecodeRecords(batch);
  if (!records.ok()) {
    return absl::DataLossError(absl::StrCat("the metadata log cannot be read at offset ",
                                            batch.base_offset().value(), ": ",
                                            records.status().message()));
  }
  const size_t live_before = catalog_.CountLiveRecords();
  for (const DecodedRecord& record : *records) {
    absl::StatusOr<std::optional<CatalogRecord>> decoded = ReadRecord(config_, record);
    if (!decoded.ok()) return decoded.status();
    if (!decoded->has_value()) continue;
    // Every node skips the same contradictory records.
    (void)catalog_.Apply(record.offset, **decoded);
    changed->insert(TopicOf(**decoded));
    listener_.OnRecord(**decoded);
    if (std::holds_alternative<AccessRecord>(**decoded)) access_changed_ = true;
    const auto* plan = std::get_if<PartitionPlan>(&**decoded);
    if (plan != nullptr && plan->id == kMetadataPartition) ShowMetadataReplicas();
    if (const auto* directory = std::get_if<Directory>(&**decoded)) {
      unlearned_.insert(directory->id);
    }
  }
  dead_.total += live_before + records->size() - catalog_.CountLiveRecords();
  dead_.data_end = batch.next_offset();
  dead_.changed_at = loop_.now;
  return absl::OkStatus();
}

// Applies one batch. False if a record cannot be decoded.
bool CatalogFollower::ApplyBatch(const RecordBatch& batch, std::set<TopicId>* changed) {
  source_.set_cursor(OffsetAndEpoch{batch.next_offset(), batch.epoch()});
  // Another node's log may still hold batches that the loaded image stands for.
  if (batch.next_offset() <= catalog_.position()) return true;
  if (batch.control()) {
    NoteFolds(batch, &dead_);
  } else if (const absl::Status status = ApplyRecords(batch, changed); !status.ok()) {
    StopFollowing(status);
    return false;
  }
  catalog_.AdvanceTo(batch.next_offset());
  return true;
}

// Shows a changed catalog to the rest of this node. Topic 0 stands for records without a topic.
void CatalogFollower::Publish(const std::set<TopicId>& changed) {
  // The table goes first, because a caller takes the new position for its promise.
  if (std::exchange(access_changed_, false) && loop_.views.CaughtUp()) {
    loop_.views.SetAccess(catalog_.access());
  }
  loop_.views.Update(catalog_, changed);
  listener_.OnChanged();
  if (changed.count(TopicId(0)) == 0) return;
  for (const NodeView& node : loop_.views.Nodes()) loop_.seams.link.OnNode(node);
}

void CatalogFollower::ShowCaughtUp(bool caught_up) {
  if (caught_up && !loop_.views.CaughtUp()) loop_.views.SetAccess(catalog_.access());
  loop_.views.SetCaughtUp(caught_up);
}

void CatalogFollower::TakeHint(const shard::ReadResult& result) {
  const bool own = result.hint.leader == config_.self;
  const bool ready =
      own && result.high_watermark.has_value() && catalog_.position() >= *result.high_watermark;
  if (leads_ && (!own || result.hint.epoch != lead_epoch_)) StopLeading();
  hint_ = result.hint;
  if (ready && !failed_ && !leads_) {
    leads_ = true;
    lead_epoch_ = result.hint.epoch;
  }
}

void CatalogFollower::OnRead(const shard::ReadResult& result) {
  reading_ = false;
  if (result.error == raft::RaftError::kNone) report_at_.reset();
  if (!FitsGeneration(result.hint.epoch) && result.error == raft::RaftError::kNone) {
    read_at_ = loop_.now + config_.retry;
    return;
  }
  if (result.error == raft::RaftError::kNone && result.below_log_start) {
    BeginLoad(result.image, std::nullopt);
    hint_ = result.hint;
    return;
  }
  if (result.error == raft::RaftError::kNone) {
    TakeRead(result);
    return;
  }
  read_at_ = loop_.now + config_.retry;
  // The replica is quarantined, loads a snapshot, is being rebuilt, or its disk fails.
  if (result.error == raft::RaftError::kBrokerNotAvailable && !failed_) FollowElsewhere();
}

void CatalogFollower::StopLeading() {
  leads_ = false;
  listener_.OnLeadEnded();
}

// This node no longer acts on the catalog, because of an error of ReadRecord.
void CatalogFollower::StopFollowing(const absl::Status& why) {
  failed_ = true;
  StopLeading();
  if (absl::IsFailedPrecondition(why)) {
    loop_.seams.link.OnFenced(std::string(why.message()), /*for_good=*/false);
  } else {
    loop_.seams.link.OnCatalogFailure(std::string(why.message()));
  }
}

// Puts a complete catalog in the place of the present one.
void CatalogFollower::ReplaceCatalog(Catalog complete) {
  std::set<TopicId> changed = {TopicId(0)};
  for (const auto& [id, topic] : catalog_.topics()) changed.insert(id);
  catalog_ = std::move(complete);
  for (const auto& [id, topic] : catalog_.topics()) changed.insert(id);
  for (const auto& [id, directory] : catalog_.directories()) unlearned_.insert(id);
  dead_ = DeadRecords();
  listener_.OnReplaced(changed);
  Publish(changed);
}

// Asks this node's replica of `__metadata` for its voters. They appear in the view, and may be
// asked for the catalog.
void CatalogFollower::ShowMetadataReplicas() {
  loop_.AskForVoters(kMetadataPartition, [this](const std::vector<ReplicaKey>& voters) {
    loop_.views.SetMetadataReplicas(voters);
    source_.set_peers(voters);
  });
}

void CatalogFollower::LearnStarts() {
  for (const DirectoryId& id : std::exchange(unlearned_, {})) {
    const Directory* directory = catalog_.FindDirectory(id);
    if (directory == nullptr) continue;
    if (directory->has_registered()) {
      loop_.seams.starts.Learn(id, directory->accepted, directory->refused);
    }
    if (catalog_.IsRetired(*directory)) {
      loop_.seams.link.OnRetired(ReplicaKey{directory->node, id});
    }
  }
}

// Applies the result of a read from this node's own replica or from another node.
void CatalogFollower::TakeRead(const shard::ReadResult& result) {
  if (failed_) return;
  std::set<TopicId> changed;
  for (const RecordBatch& batch : result.batches) {
    if (!ApplyBatch(batch, &changed)) return;
  }
  if (!result.batches.empty()) Publish(changed);
  // Only after the last committed record. After a restart or during a rebuild this node reads old
  // records again, and it may already know of newer starts.
  if (!result.loading && catalog_.position() >= result.exposed) LearnStarts();
  const bool new_epoch = seen_epoch_ != result.hint.epoch;
  seen_high_watermark_ = result.exposed;
  seen_epoch_ = result.hint.epoch;
  TakeHint(result);
  // A replica that was blank knows its voters only later.
  if (new_epoch || !source_.has_peers()) ShowMetadataReplicas();
  if (!result.loading && result.watermark_named && result.high_watermark.has_value() &&
      catalog_.position() >= *result.high_watermark) {
    caught_up_ = true;
  }
  read_at_ = loop_.now;
}

void CatalogFollower::Follow() {
  if (reading_ || failed_ || loop_.now < read_at_) return;
  if (load_.has_value()) {
    ContinueLoad();
    return;
  }
  shard::ReadCall call;
  call.partition = kMetadataPartition;
  call.from = catalog_.position();
  call.max_bytes = kReadBytes;
  // For an empty catalog the image is shorter than the log that it stands for.
  call.continues = call.from > Offset(0);
  call.deadline = loop_.now + config_.request_timeout;
  call.seen_high_watermark = seen_high_watermark_;
  call.seen_epoch = seen_epoch_;
  // A new leader gets ready without a new watermark or epoch, and this read would not notice it. So
  // it ends early and is repeated. The same holds when a leader confirms the watermark that a
  // restarted follower has stored.
  if (!caught_up_ || (hint_.leader == config_.self && !leads_)) {
    call.deadline = loop_.now + config_.retry;
  }
  reading_ = loop_.Ask(std::move(call), [this](const shard::ReadResult& read) { OnRead(read); });
  if (!reading_) read_at_ = loop_.now + config_.retry;
}

// Returns false if the records of an answer in `epoch` must not be applied: they are of an earlier
// generation than the catalog, or of a later one, for which the catalog was emptied.
//
// The catalog in memory may hold records that the recovery has given up, and nothing takes a record
// back. So it is read again from the beginning.
bool CatalogFollower::FitsGeneration(Epoch epoch) {
  if (IsLaterGeneration(std::max(epoch, Epoch(0)), read_in_)) return false;
  if (!IsLaterGeneration(read_in_, epoch)) return true;
  read_in_ = epoch;
  if (catalog_.position() == Offset(0)) return true;
  if (leads_) StopLeading();
  caught_up_ = false;
  ShowCaughtUp(false);
  seen_high_watermark_.reset();
  source_.set_cursor(OffsetAndEpoch());
  listener_.OnRewound();
  ReplaceCatalog(Catalog());
  return false;
}

// The image was replaced or is damaged. If it is this node's own, its repair may take long.
void CatalogFollower::Abandon() {
  const bool own = !load_->from.has_value();
  load_.reset();
  read_at_ = loop_.now + config_.retry;
  if (own) FollowElsewhere();
}

void CatalogFollower::FinishLoad() {
  // The digest comes first, because damage on the way must not stop this node permanently.
  if (!load_->MatchesDigest()) return Abandon();
  absl::StatusOr<Catalog> loaded = load_->Finish();
  if (loaded.ok()) {
    ReplaceCatalog(*std::move(loaded));
  } else {
    StopFollowing(loaded.status());
  }
  load_.reset();
}

void CatalogFollower::TakePiece(shard::SnapshotError error, const std::string& bytes) {
  reading_ = false;
  if (error != shard::SnapshotError::kNone || bytes.empty()) {
    read_at_ = loop_.now + config_.retry;
    if (error == shard::SnapshotError::kSnapshotNotFound || load_->NoteFailure()) Abandon();
    return;
  }
  read_at_ = loop_.now;
  load_->Take(config_, bytes);
  if (load_->position() >= load_->image.size) FinishLoad();
}

// Begins to load `image` from another node, or without `from` from this node's replica.
void CatalogFollower::BeginLoad(const ImageId& image, const std::optional<ReplicaKey>& from) {
  if (image.kind != ImageKind::kFold || image.end <= catalog_.position()) {
    read_at_ = loop_.now + config_.retry;
    return;
  }
  caught_up_ = false;
  ShowCaughtUp(false);
  if (leads_) StopLeading();
  // The first read after the load must not wait for news.
  seen_high_watermark_.reset();
  load_.emplace(image, from);
}

void CatalogFollower::ContinueLoad() {
  const CatalogLoad& load = *load_;
  if (load.from.has_value()) {
    reading_ = true;
    source_.FetchPiece(
        *load.from, {kMetadataPartition, load.image, load.position()},
        [this](const shard::SnapshotPiece& piece) { TakePiece(piece.error, piece.bytes); });
    return;
  }
  shard::ReadImageCall call;
  call.partition = kMetadataPartition;
  call.image = load.image;
  call.position = load.position();
  call.max_bytes = config_.image_piece_bytes;
  reading_ = loop_.Ask(std::move(call), [this](const shard::ReadImageResult& read) {
    TakePiece(read.error, read.bytes);
  });
  if (!reading_) read_at_ = loop_.now + config_.retry;
}

void CatalogFollower::FollowElsewhere() {
  if (!report_at_.has_value()) report_at_ = loop_.now;
  if (!source_.has_peers()) ShowMetadataReplicas();
  const auto done = [this](const ReplicaKey& asked, const shard::FetchAnswerEntry* entry) {
    OnFetched(asked, entry);
  };
  if (source_.Fetch(catalog_, done)) reading_ = true;
}

void CatalogFollower::OnFetched(const ReplicaKey& asked, const shard::FetchAnswerEntry* entry) {
  reading_ = false;
  read_at_ = loop_.now + config_.retry;
  if (entry == nullptr || (entry->has_epoch && !FitsGeneration(entry->header.epoch))) return;
  const std::optional<shard::ReadResult> read = source_.TakeFetched(*entry);
  if (entry->snapshot.has_value()) {
    reading_ = true;
    source_.FetchHead(asked, *entry->snapshot, "",
                      [this, asked](const LogStart* start) { OnHead(asked, start); });
  }
  if (!read.has_value()) return;
  TakeRead(*read);
  // After an answer with records there may be more, so the next request follows at once. After one
  // without records it would get the same answer.
  if (read->batches.empty()) read_at_ = loop_.now + config_.retry;
}

// Any failure leads back to an ordinary Fetch.
void CatalogFollower::OnHead(const ReplicaKey& from, const LogStart* start) {
  reading_ = false;
  read_at_ = start == nullptr ? loop_.now + config_.retry : loop_.now;
  if (start == nullptr) return;
  // Before a load the cursor stays, because the load may fail. The head is fetched again
  // afterwards.
  if (catalog_.position() < start->data_end()) return BeginLoad(start->image, from);
  source_.set_cursor(start->point());
}

// The reports have their own timer, because a request to a dead node takes a whole timeout. A
// report does not name its start, so only the registered process sends one.
MonoTime CatalogFollower::ReportAlive() {
  if (!report_at_.has_value() || failed_) return kNever;
  if (loop_.now < *report_at_) return *report_at_;
  report_at_ = loop_.now + config_.fetch_timeout / 2;
  const std::optional<ReplicaKey>& leader = hint_.leader;
  if (leader.has_value() && *leader != config_.self && IsRegistered()) {
    loop_.seams.link.Report(*leader, NodeReport{config_.self, StillAlive{}},
                            config_.request_timeout);
  }
  return *report_at_;
}

bool CatalogFollower::IsRegistered() const {
  const Broker* broker = catalog_.FindBroker(config_.self.id);
  const Directory* directory = catalog_.FindDirectory(config_.self.directory);
  return broker != nullptr && broker->key == config_.self &&
         broker->incarnation == config_.incarnation && broker->endpoints == config_.endpoints &&
         directory != nullptr && !directory->retired.has_value() &&
         directory->accepted.present == loop_.seams.starts.own().present;
}

}  // namespace quorum::controller
