#include "client/cpp/consume/position_advice.h"

#include <cstdint>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/cpp/read/tail_cursor.h"
#include "client/read.h"

namespace quorum::client {
namespace {

constexpr char kStartAgainAdvice[] = "to go on, see docs/consume.md, \"Start again\"";
constexpr char kRepeatAllAdvice[] =
    "to start at the first retained record, which repeats every record";

}  // namespace

// The log's first offset would not do, because restored records lie below it.
std::optional<GroupPosition> FindFirstRetained(const QuorumClient& client,
                                               const PartitionName& input, bool is_compacted,
                                               const CallOptions& options) {
  ReadSpec spec{input};
  spec.max_records = 1;
  spec.linearizable = true;
  for (;;) {
    Result<v1::ReadResponse> result = ReadLog(client, spec, options);
    if (!result.ok()) return std::nullopt;
    v1::ReadResponse& page = result.value();
    const auto at = [&page](Offset offset) {
      return GroupPosition{page.topic_id(), offset, std::nullopt};
    };
    if (is_compacted && page.snapshot_begin().has_snapshot()) {
      return at(Offset(page.snapshot_begin().snapshot().end_offset()));
    }
    for (v1::RecordBatch& batch : *page.mutable_batches()) {
      const std::vector<TailRecord> records = TakeRecords(&batch);
      if (!records.empty()) return at(records.front().offset);
    }
    if (!ContinueAfter(page, &spec)) return at(Offset(page.next_offset()));
  }
}

std::string PositionAdvice::ToSkip(const GroupPosition& behind) const {
  return ToWrite("to skip the record", behind);
}

std::string PositionAdvice::ToGoOn(const Error& error,
                                   const std::optional<GroupPosition>& first) const {
  const Result<GroupPosition> old = GroupPosition::Parse(stored.value_or(""));
  if (int64_t end = 0; old.ok() && absl::SimpleAtoi(error.Detail("restored_end"), &end)) {
    return ToWrite("to continue at the restored end",
                   {old.value().topic_id, Offset(end), std::nullopt});
  }
  if (!first.has_value()) return kStartAgainAdvice;
  if (!old.ok()) return ToWrite(kRepeatAllAdvice, *first);
  if (old.value().topic_id.has_value() && old.value().topic_id != first->topic_id) {
    return ToWrite(absl::StrCat("if the topic was restored, carry the group over (docs/consume.md, "
                                "\"Carry a group over a restore\"); otherwise, ",
                                kRepeatAllAdvice),
                   *first);
  }
  const bool has_expired =
      error.reason != v1::ERROR_REASON_RECORDS_LOST && old.value().offset < first->offset;
  if (has_expired) return ToWrite("to continue at the first retained record", *first);
  return ToWrite(kRepeatAllAdvice, *first);
}

std::string PositionAdvice::ToWrite(const std::string& purpose,
                                    const GroupPosition& position) const {
  const std::optional<std::string> command = PutPositionCommand(place, input, position, stored);
  if (!command.has_value()) return kStartAgainAdvice;
  return absl::StrCat(purpose, ", run: ", *command);
}

}  // namespace quorum::client
