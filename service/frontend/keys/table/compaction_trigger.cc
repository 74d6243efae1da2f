#include "service/frontend/keys/table/compaction_trigger.h"

#include <algorithm>

#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/table/table_size.h"
#include "service/frontend/read/handlers.h"

namespace quorum::frontend {
namespace {

constexpr Duration kTriggerPause = std::chrono::seconds(1);
// The pause grows until the compactions write this much a second. A longer one would only delay the
// operator who finally shrinks the table.
constexpr uint64_t kTriggeredBytesPerSecond = 1 << 20;
constexpr Duration kTriggerBackoffMin = std::chrono::seconds(10);

}  // namespace

struct CompactionTrigger::Scan {
  v1::ReadRequest request;
  size_t room = 0;
  TableSize size;
  // The table fits after each record from this offset on.
  Offset fits_from;
};

template <typename Step>
auto CompactionTrigger::WhileAlive(Step step) {
  return [weak = weak_from_this(), step](const auto&... arguments) {
    const std::shared_ptr<CompactionTrigger> self = weak.lock();
    const std::shared_ptr<void> hold = self == nullptr ? nullptr : self->owner_.hold();
    if (hold != nullptr) step(arguments...);
  };
}

void CompactionTrigger::LookAfter(Duration wait) {
  parts_.scheduler.RunAfter(wait, WhileAlive([this] { Look(); }));
}

void CompactionTrigger::Look() {
  shard::DescribeCall call;
  call.partition = partition_;
  call.done = WhileAlive([this](const shard::PartitionDescription& own) { OnDescribed(own); });
  if (!parts_.shards.ForPartition(partition_).Post(std::move(call))) LookAfter(kTriggerPause);
}

void CompactionTrigger::OnDescribed(const shard::ReplicaStatus& replica) {
  if (replica.error != raft::RaftError::kNone) return LookAfter(kTriggerPause);
  if (std::exchange(image_end_, replica.image.end) != replica.image.end) owner_.on_compacted();
  const MonoTime now = parts_.clock.Now();
  const auto topic = parts_.catalog.FindTopic(partition_.topic);
  // A restored image has every record of its backup, also the overwritten ones.
  is_restored_ = replica.image.kind == ImageKind::kRestored && replica.image.IsStored();
  const bool is_compacted = replica.data_end <= image_end_ && !is_restored_;
  if (topic == nullptr || !replica.ready_leader || is_compacted || replica.storage_full ||
      now < asks_from_) {
    return LookAfter(kTriggerPause);
  }
  asks_from_ = now + backoff_;
  const std::chrono::seconds paid(replica.image.size / kTriggeredBytesPerSecond);
  backoff_ = std::min<Duration>(2 * backoff_, kTriggerBackoffMin + paid);
  if (!topic->policy.keeps_history()) return Ask(replica.data_end);
  const auto scan = std::make_shared<Scan>();
  scan->room = owner_.room();
  if (scanned_end_ == replica.data_end && scanned_size_ > scan->room)
    return LookAfter(kTriggerPause);
  scan->request.set_topic(topic->name);
  scan->request.set_topic_id(partition_.topic.value());
  scan->request.set_partition(partition_.index);
  scan->request.set_earliest(true);
  scan->request.set_min_offset(replica.data_end.value());
  scan->request.set_end_offset(replica.data_end.value());
  ReadNext(scan);
}

void CompactionTrigger::ReadNext(const std::shared_ptr<Scan>& scan) {
  const std::shared_ptr<void> hold = owner_.hold();
  if (hold == nullptr) return;
  CallOptions options;
  options.may_forward = false;
  options.deadline = parts_.clock.Now() + parts_.limits.wait_max;
  options.cancelled = [hold, &parts = parts_] { return parts.shutting_down.load(); };
  ReadPage(readers_, options, scan->request,
           WhileAlive([this, scan](const grpc::Status& status, const v1::ReadResponse& page) {
             if (status.ok()) {
               OnRead(scan, page);
             } else {
               LookAfter(kTriggerPause);
             }
           }));
}

void CompactionTrigger::OnRead(const std::shared_ptr<Scan>& scan, const v1::ReadResponse& page) {
  if (page.has_snapshot_begin()) scan->size = TableSize();
  const auto error = VisitPageKeys(page, [&scan](const RecordView& record, int64_t) {
    if (scan->size.bytes() > scan->room) scan->fits_from = record.offset + 1;
    scan->size.Apply(record);
  });
  if (error.has_value()) return LookAfter(kTriggerPause);
  v1::ReadRequest& request = scan->request;
  if (page.has_next_offset()) {
    request.set_offset(page.next_offset());
  } else {
    request.set_resume_token(page.resume_token());
  }
  if (page.next_offset() < request.end_offset()) return ReadNext(scan);
  scanned_end_ = Offset(request.end_offset());
  scanned_size_ = scan->size.bytes();
  if (scanned_size_ <= scan->room && scan->fits_from <= image_end_ && !is_restored_)
    scanned_size_ = SIZE_MAX;
  if (scanned_size_ > scan->room) return LookAfter(kTriggerPause);
  Ask(std::max(scan->fits_from, image_end_));
}

void CompactionTrigger::Ask(Offset below) {
  if (!parts_.shards.ForPartition(partition_).Post(shard::CompactCall{partition_, below}))
    asks_from_ = MonoTime::min();
  LookAfter(kTriggerPause);
}

}  // namespace quorum::frontend
