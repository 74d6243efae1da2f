#include "service/frontend/read/scan_queue.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "service/frontend/read/key_scan.h"
#include "service/frontend/read/tail_codec.h"
#include "service/frontend/routing/routed_call.h"

namespace quorum::transport {
namespace {

constexpr size_t kScansMax = 2;

using Gets = std::vector<ScanQueue::Get>;

void MoveAbandoned(MonoTime now, Gets* from, Gets* to) {
  const auto waits = [now](const ScanQueue::Get& get) {
    return now < get.deadline && !get.cancelled();
  };
  const auto first = std::stable_partition(from->begin(), from->end(), waits);
  std::move(first, from->end(), std::back_inserter(*to));
  from->erase(first, from->end());
}

void EndAbandoned(const Gets& gets, uint64_t scanned_bytes) {
  for (const ScanQueue::Get& get : gets) {
    const CallError error = get.cancelled()
                                ? RoutedCall::Cancelled()
                                : CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                                            "the scan for the key has not ended in time: allow "
                                            "more time, or keep a table");
    get.done({error.ToGrpc(), scanned_bytes});
  }
}

}  // namespace

// The sink of one PartitionTail, which owns it. That tail never waits for records, so each of its
// steps soon sends a message or ends.
class ScanQueue::Scan final : public TailSink {
 public:
  static void Start(ScanQueue& queue, PartitionId partition, Waiting waiting) {
    v1::TailRequest request;
    request.set_topic(waiting.topic);
    request.set_no_forward(true);
    const auto scan = std::make_shared<Scan>(queue, partition, std::move(waiting.gets));
    const auto tail = std::make_shared<PartitionTail>(queue.shared_, request, CallOptions(), scan);
    scan->tail_ = tail;
    TailStart start;
    start.partition = partition;
    start.page.emplace().whole_log = true;
    tail->Begin(start);
  }

  Scan(ScanQueue& queue, PartitionId partition, Gets gets)
      : queue_(queue),
        parts_(queue.shared_.parts),
        partition_(partition),
        gets_(std::move(gets)),
        keys_(parts_.memory, parts_.limits.scan_bytes_max) {
    for (const Get& get : gets_) {
      keys_.AddKey(get.key);
      deadline_ = std::max(deadline_, get.deadline);
    }
  }

  void Send(std::shared_ptr<const TailMessage> message) override {
    if (const auto error = keys_.Take(FlatBytes(message->bytes))) return End(error->ToGrpc());
    queue_.DropAbandoned();
    Gets abandoned;
    MoveAbandoned(parts_.clock.Now(), &gets_, &abandoned);
    if (gets_.empty()) End(grpc::Status::CANCELLED);
    EndAbandoned(abandoned, keys_.scanned_bytes());
    if (!ended_) tail_.lock()->OnSent();
  }

  void End(const grpc::Status& status) override {
    if (ended_.exchange(true)) return;
    const std::shared_ptr<PartitionTail> tail = tail_.lock();
    tail->Close();
    // The Gets end last, because a node that stops waits only for them.
    queue_.OnScanEnded(partition_);
    const TailPlan& plan = tail->reader().plan();
    for (const Get& get : std::exchange(gets_, {})) {
      get.done(
          {status, keys_.scanned_bytes(), keys_.Find(get.key), {plan.next(), plan.last_epoch()}});
    }
  }

  // A replica whose reads fail is asked again and again, without a message in between.
  bool HasEnded() override {
    if (!ended_ && parts_.clock.Now() >= deadline_) {
      const Gets abandoned = std::exchange(gets_, {});
      End(grpc::Status::CANCELLED);
      EndAbandoned(abandoned, keys_.scanned_bytes());
    }
    return ended_;
  }

 private:
  ScanQueue& queue_;
  ClientParts& parts_;
  const PartitionId partition_;
  std::weak_ptr<PartitionTail> tail_;
  Gets gets_;
  KeyScan keys_;
  // The latest one of the Gets.
  MonoTime deadline_ = MonoTime::min();
  std::atomic<bool> ended_ = false;
};

void ScanQueue::Add(const std::string& topic, PartitionId partition, Get get) {
  {
    MutexLock lock(&mutex_);
    const auto [waiting, added] = waiting_.try_emplace(partition, Waiting{topic, {}});
    waiting->second.gets.push_back(std::move(get));
    if (added && running_.count(partition) == 0) turns_.push_back(partition);
  }
  StartScans();
}

void ScanQueue::StartScans() {
  for (;;) {
    PartitionId partition;
    Waiting next;
    {
      MutexLock lock(&mutex_);
      if (turns_.empty() || running_.size() >= kScansMax) return;
      partition = turns_.front();
      turns_.pop_front();
      next = std::move(waiting_.extract(partition).mapped());
      if (next.gets.empty()) continue;
      running_.insert(partition);
    }
    Scan::Start(*this, partition, std::move(next));
  }
}

void ScanQueue::OnScanEnded(PartitionId partition) {
  {
    MutexLock lock(&mutex_);
    running_.erase(partition);
    if (waiting_.count(partition) > 0) turns_.push_back(partition);
    if (turns_.empty()) return;
  }
  // A scan may end inside of Start, so a direct call could recurse once for each partition.
  shared_.parts.workers.Post([self = shared_from_this()] { self->StartScans(); });
}

void ScanQueue::DropAbandoned() {
  Gets abandoned;
  {
    MutexLock lock(&mutex_);
    const MonoTime now = shared_.parts.clock.Now();
    for (auto& [partition, waiting] : waiting_) MoveAbandoned(now, &waiting.gets, &abandoned);
  }
  EndAbandoned(abandoned, 0);
}

}  // namespace quorum::transport
