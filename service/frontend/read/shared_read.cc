#include "service/frontend/read/shared_read.h"

#include <utility>
#include <vector>

#include "service/base/log/record_batch.h"
#include "service/frontend/read/tail_codec.h"
#include "service/frontend/read/text_records.h"

namespace quorum::transport {

std::shared_ptr<const TailMessage> RecordsMessage(const grpc::ByteBuffer& records, bool as_text,
                                                  MemoryBudget& memory) {
  if (!as_text) return std::make_shared<TailMessage>(memory, records);
  const std::optional<grpc::ByteBuffer> text = TailMessageAsText(records);
  return text.has_value() ? std::make_shared<TailMessage>(memory, *text) : nullptr;
}

SharedRead::SharedRead(shard::ReadResult result) : result_(std::move(result)) {
  std::vector<RecordBatch> batches = std::exchange(result_.batches, {});
  standing_ = result_;
  result_.batches = std::move(batches);
}

SharedRead::Taken SharedRead::Take(TailPlan* plan, MemoryBudget& memory) {
  if (!plan->WantsAllOf(result_)) return Encode(plan, memory);
  std::optional<Taken>& shared = plan->start().as_text ? as_text_ : as_batches_;
  if (shared.has_value()) {
    plan->Follow(shared->records);
  } else {
    shared = Encode(plan, memory);
  }
  return *shared;
}

SharedRead::Taken SharedRead::Encode(TailPlan* plan, MemoryBudget& memory) const {
  Taken taken;
  taken.records = plan->Take(result_);
  if (taken.records.batches.empty()) return taken;
  taken.message = RecordsMessage(EncodeTailRecords(taken.records, result_.high_watermark),
                                 plan->start().as_text, memory);
  taken.records.batches.clear();
  return taken;
}

}  // namespace quorum::transport
