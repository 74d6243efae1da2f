// RecordFeed reads one partition for Consume through an inner Tail, and cuts its records into
// batches. It reads only when it is asked to, so its owner decides about the memory.
//
// Guarantee: its batches have each record from the start on, once and in order. If the log lacks
// one, the feed fails, after the records before it.
//
// Thread: the call's poller.

#pragma once

#include <grpcpp/support/slice.h>
#include <grpcpp/support/status.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/consume/consume_context.h"
#include "service/rpc/dispatch/memory_budget.h"
#include "service/rpc/inner_calls.h"

namespace quorum::frontend {

inline constexpr size_t kConsumeBatchBytes = size_t{1} << 20;

// Encoded fields. Large parts refer to the message of the Tail, and are not copied.
struct EncodedFields {
  void Add(grpc::Slice slice) {
    bytes += slice.size();
    slices.push_back(std::move(slice));
  }

  std::vector<grpc::Slice> slices;
  size_t bytes = 0;
};

struct FeedBatch {
  // The fields `record_batches` or `text_records` of a ConsumeResponse.Batch.
  EncodedFields wire;
  int64_t records = 0;
  int64_t first_offset = 0;
  GroupPosition next;
};

class RecordFeed {
 public:
  // Without a position, it starts as the stream's request says. `end` may be kUnknownEnd.
  RecordFeed(ConsumeContext& context, uint32_t partition, std::optional<GroupPosition> position,
             int64_t end);
  ~RecordFeed() { Drop(); }
  RecordFeed(const RecordFeed&) = delete;
  RecordFeed& operator=(const RecordFeed&) = delete;

  // Whether Fetch may be called. Sets the alarm if it must wait.
  bool MayFetch();
  // Asks for one more message.
  void Fetch();
  // Needs a record.
  FeedBatch Take(int64_t records_max);
  // Frees the records. They are read again after the next Fetch.
  void Drop();

  int64_t records() const { return records_; }
  size_t bytes() const { return bytes_; }
  // Includes the memory of the runs, which exceeds that of tiny records.
  size_t held_bytes() const { return charge_.bytes(); }
  // The next message is expected to be large.
  bool has_backlog() const { return has_backlog_; }
  bool is_fetching() const { return is_fetching_; }
  std::optional<int64_t> high_watermark() const { return high_watermark_; }
  // Before the first record that is not taken. Absent until the start is known.
  const std::optional<GroupPosition>& position() const { return position_; }
  // Present once all records are taken: OK at the end, and otherwise the failure.
  std::optional<grpc::Status> outcome() const { return records_ == 0 ? outcome_ : std::nullopt; }
  // Null while the feed waits for its owner instead.
  const Obstacle* obstacle() const {
    return records_ == 0 && (is_fetching_ || !tail_.has_value()) ? &obstacle_ : nullptr;
  }

 private:
  // The records of one RecordBatch that are not taken yet.
  struct Run {
    std::shared_ptr<const grpc::Slice> message;
    v1::RecordBatch header;
    absl::string_view records;
  };

  v1::TailRequest NextRequest() const;
  void OnMessage(const grpc::Slice& bytes);
  void OnProgress(const v1::TailResponse& message);
  void OnReset(const v1::TailResponse::Reset& reset);
  void OnRecords(const std::shared_ptr<const grpc::Slice>& message);
  void AddRun(const std::shared_ptr<const grpc::Slice>& message, absl::string_view batch);
  void OnEnd(const grpc::Status& status);
  void Stop(const grpc::Status& outcome);
  void Resize(size_t bytes);

  ConsumeContext& context_;
  const uint32_t partition_;
  const int64_t end_;
  std::optional<GroupPosition> position_;
  // Behind the last record that has arrived, or behind a skipped snapshot.
  std::optional<GroupPosition> fetched_;
  uint64_t topic_id_ = 0;
  std::optional<int64_t> snapshot_end_;
  std::optional<int64_t> high_watermark_;

  std::optional<InnerStream> tail_;
  bool is_fetching_ = false;
  bool has_backlog_ = false;
  MonoTime reopens_at_;
  Obstacle obstacle_;
  std::optional<grpc::Status> outcome_;

  std::deque<Run> runs_;
  int64_t records_ = 0;
  size_t bytes_ = 0;
  MemoryBudget::Charge charge_;
};

}  // namespace quorum::frontend
