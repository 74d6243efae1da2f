#include "service/frontend/read/message_budget.h"

#include <algorithm>

#include "base/log/record_batch.h"
#include "base/wire.h"

namespace quorum::frontend {

int64_t MessageBudget::TakeRecords(absl::string_view batch, int64_t first, int64_t count) {
  const size_t whole = kFraming + batch.size() + static_cast<size_t>(count) * record_growth_;
  if (whole <= left_) {
    left_ -= whole;
    return count;
  }
  if (left_ < kContentBytesMax) return 0;
  int64_t index = 0;
  int64_t taken = 0;
  wire::Reader reader(batch);
  wire::Field field;
  while (taken < count && reader.Next(&field)) {
    if (field.number != kRecordsField || index++ < first) continue;
    const size_t bytes = kFraming + field.content.size() + record_growth_;
    if (bytes > left_ && taken > 0) break;
    left_ -= std::min(left_, bytes);
    ++taken;
  }
  return taken;
}

size_t MessageBudget::TakeBytes(size_t count) {
  if (count > left_ && left_ < kContentBytesMax) return 0;
  const size_t taken = std::min(count, left_);
  left_ -= taken;
  return taken;
}

}  // namespace quorum::frontend
