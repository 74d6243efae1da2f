#include "tests/sim/oracles/replica_log.h"

#include <algorithm>
#include <variant>

#include "base/log/control_record.h"

namespace quorum::sim {

bool IsSame(const RecordBatch& a, const RecordBatch& b) {
  if (a.base_offset() != b.base_offset() || a.epoch() != b.epoch()) return false;
  return a.bytes().data() == b.bytes().data() || a.bytes() == b.bytes();
}

bool ReplicaLog::Append(const RecordBatch& batch) {
  if (batch.base_offset() != end()) return false;
  batches_.push_back(batch);
  if (!batch.control()) return true;
  const std::vector<ControlRecord> records = DecodeControlBatch(batch).value();
  Offset offset = batch.base_offset();
  for (const ControlRecord& record : records) {
    if (const auto* voters = std::get_if<VotersRecord>(&record)) {
      voter_sets_.push_back(LoggedVoters{offset, batch.epoch(), voters->voters});
    }
    offset = offset + 1;
  }
  return true;
}

void ReplicaLog::CutVoterSets() {
  while (!voter_sets_.empty() && voter_sets_.back().offset >= end()) voter_sets_.pop_back();
}

bool ReplicaLog::TruncateTo(Offset end) {
  const size_t kept = CountBelow(end);
  batches_.erase(batches_.begin() + static_cast<int64_t>(kept), batches_.end());
  CutVoterSets();
  return this->end() == end;
}

size_t ReplicaLog::CountBelow(Offset offset) const {
  const auto first = std::partition_point(
      batches_.begin(), batches_.end(),
      [offset](const RecordBatch& batch) { return batch.next_offset() <= offset; });
  return static_cast<size_t>(first - batches_.begin());
}

const RecordBatch* ReplicaLog::EndingAt(Offset offset) const {
  const size_t count = CountBelow(offset);
  if (count == 0 || batches_[count - 1].next_offset() != offset) return nullptr;
  return &batches_[count - 1];
}

const RecordBatch* ReplicaLog::StartingAt(Offset offset) const {
  const size_t count = CountBelow(offset);
  if (count >= batches_.size() || batches_[count].base_offset() != offset) return nullptr;
  return &batches_[count];
}

ReplicaLog ReplicaLog::Below(Offset offset) const {
  if (offset == Offset(0)) return ReplicaLog();
  ReplicaLog prefix(origin_);
  prefix.batches_.assign(batches_.begin(),
                         batches_.begin() + static_cast<int64_t>(CountBelow(offset)));
  prefix.voter_sets_ = voter_sets_;
  prefix.CutVoterSets();
  return prefix;
}

bool ReplicaLog::HasData(Offset from, Offset to) const {
  if (from >= to) return false;
  if (from < origin_.offset) return true;
  for (size_t i = CountBelow(from); i < size() && batches_[i].base_offset() < to; ++i) {
    if (!batches_[i].control()) return true;
  }
  return false;
}

size_t CountAgreed(const ReplicaLog& a, const ReplicaLog& b) {
  size_t agreed = 0;
  while (agreed < a.size() && agreed < b.size() && IsSame(a[agreed], b[agreed])) ++agreed;
  return agreed;
}

}  // namespace quorum::sim
