#include "tests/sim/clients/conditions.h"

#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/log/record_codec.h"

namespace quorum::sim {
namespace {

// Whether a key of the batch at `base_offset` has a record in [from, base_offset).
bool RepeatsKey(const ReplicaLog& log, Offset from, Offset base_offset) {
  const RecordBatch* batch = log.StartingAt(base_offset);
  // The keys of a restored log are not in its batches.
  if (batch == nullptr || from < log.origin().offset) return true;
  std::set<std::optional<std::string>> keys;
  const std::vector<DecodedRecord> own = DecodeRecords(*batch).value();
  for (const DecodedRecord& record : own) keys.insert(record.fields.key);
  for (size_t index = log.CountBelow(from); index < log.CountBelow(base_offset); ++index) {
    const std::vector<DecodedRecord> records = DecodeRecords(log[index]).value();
    for (const DecodedRecord& record : records) {
      if (record.offset >= from && keys.count(record.fields.key) > 0) return true;
    }
  }
  return false;
}

}  // namespace

std::string WhyNotThere(const AppendConditions& conditions, const ReplicaLog& committed,
                        Offset base_offset, Epoch epoch) {
  if (epoch != conditions.leader_epoch.value_or(epoch)) {
    return absl::StrCat("was for epoch ", conditions.leader_epoch->value(), " and happened in ",
                        epoch.value());
  }
  if (!conditions.expected_offset.has_value()) return "";
  const Offset expected = *conditions.expected_offset;
  if (expected <= base_offset && !committed.HasData(expected, base_offset)) return "";
  if (conditions.same_keys && expected <= base_offset &&
      !RepeatsKey(committed, expected, base_offset))
    return "";
  return absl::StrCat("lies at ", base_offset.value(), " and expected the end at ",
                      expected.value(), "; somebody else was first");
}

std::string WhyNoMismatch(Offset expected, const ReplicaLog& committed,
                          const shard::AppendResult& result) {
  if (result.committed_end > committed.end()) {
    return absl::StrCat("the committed end is said to be ", result.committed_end.value(),
                        "; it is ", committed.end().value());
  }
  // The condition also fails if the log does not reach the offset.
  if (result.committed_end < expected) return "";
  if (committed.HasData(expected, committed.end())) return "";
  return absl::StrCat("a condition on ", expected.value(),
                      " is said not to hold; nothing of a client is committed there");
}

}  // namespace quorum::sim
