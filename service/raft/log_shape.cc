// The difficult part of this file is the durable end: the offset up to which the log is synced. The
// disk only reports "write 7 is synced". The obvious way is to remember the log end after each
// write, and to take the end of write 7 when that report comes. This goes wrong if the log was cut
// in the meantime:
//
//   1. write 7 appends the records 10 to 19, so the log ends at 20;
//   2. the leader's log differs, so this replica cuts its log at 10;
//   3. write 8 appends other records, 10 to 14;
//   4. write 7 is reported as synced.
//
// The durable end would now cover the records 10 to 14 of write 8, which are not synced. The
// replica would acknowledge them, and could lose them in a crash. So TruncateTo also lowers the
// ends that are remembered for the writes in flight: after step 2, write 7 only stands for the log
// up to 10.

#include "service/raft/log_shape.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/plant.h"

namespace quorum::raft {

LogShape::LogShape(Offset start, Offset end, LeaderEpochs epochs)
    : start_(start), end_(end), durable_end_(end), epochs_(std::move(epochs)) {
  CHECK_LE(start_, end_);
}

bool LogShape::Append(Offset base, Offset next, Epoch epoch, uint64_t write_number) {
  CHECK_EQ(base, end_);
  CHECK_GT(next, base);
  CHECK_GE(epoch, epochs_.LastEpoch());
  const bool starts_epoch = epoch > epochs_.LastEpoch();
  if (starts_epoch) epochs_.Append(epoch, base);
  end_ = next;
  if (!writes_in_flight_.empty() && writes_in_flight_.back().first == write_number) {
    writes_in_flight_.back().second = end_;
  } else {
    if (!writes_in_flight_.empty()) CHECK_GT(write_number, writes_in_flight_.back().first);
    writes_in_flight_.emplace_back(write_number, end_);
  }
  return starts_epoch;
}

void LogShape::TruncateTo(Offset end) {
  CHECK_GE(end, start_);
  CHECK_LE(end, end_);
  end_ = end;
  durable_end_ = std::min(durable_end_, end);
  if (!Planted(Plant::kEpochIndexIsNotCut)) epochs_.TruncateTo(end);
  if (Planted(Plant::kCompletionOutlivesTruncation)) return;
  for (auto& write : writes_in_flight_) write.second = std::min(write.second, end);
}

void LogShape::TrimTo(Offset start) {
  CHECK_GE(start, start_);
  CHECK_LE(start, durable_end_);
  start_ = start;
  epochs_.TrimTo(start);
}

bool LogShape::OnDurable(uint64_t write_number) {
  Offset reached = durable_end_;
  while (!writes_in_flight_.empty() && writes_in_flight_.front().first <= write_number) {
    reached = std::max(reached, writes_in_flight_.front().second);
    writes_in_flight_.pop_front();
  }
  if (Planted(Plant::kCompletionOutlivesTruncation)) reached = std::min(reached, end_);
  CHECK_LE(reached, end_);
  const bool rose = reached > durable_end_;
  durable_end_ = reached;
  return rose;
}

}  // namespace quorum::raft
