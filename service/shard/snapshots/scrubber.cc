#include "service/shard/snapshots/scrubber.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace quorum::shard {

namespace {

constexpr size_t kReadBytes = 1 << 20;
// For a log without points, whose size may be only an estimate.
constexpr double kScrubbedRecordBytesGuess = 256;
// The first pass waits for this share of a period, so that it does not slow down the start.
constexpr int kFirstWaitShare = 100;

uint64_t Unsigned(Offset offset) { return static_cast<uint64_t>(offset.value()); }

Duration Scaled(Duration time, double factor) {
  return std::chrono::duration_cast<Duration>(time * factor);
}

}  // namespace

void Scrubber::Run() {
  const Duration period = context_.config.snapshots.scrub_period;
  if (period <= Duration::zero()) return;
  if (!next_.has_value()) next_ = context_.now + period / kFirstWaitShare;
  if (*next_ > context_.now) return;
  if (pass_.empty()) BeginPass();
  next_ = kNever;
  while (!pass_.empty() && !ReadFirst()) {
    (void)Advance(pass_.front().end);
    pass_.pop_front();
  }
  if (pass_.empty()) next_ = std::max(context_.now, pass_end_);
}

void Scrubber::BeginPass() {
  // A batch may come first in one pass and last in the next. So a pass takes half of the period.
  pass_end_ = context_.now + context_.config.snapshots.scrub_period / 2;
  for (const auto& [id, hosted] : replicas_) {
    const LogStart& start = hosted.points().start();
    if (start.image.size > 0)
      pass_.push_back(Range{id, hosted.life, start.image, 0, start.image.size});
    Range log{id,
              hosted.life,
              std::nullopt,
              Unsigned(start.point().offset),
              Unsigned(hosted.replica.exposed()),
              kScrubbedRecordBytesGuess};
    if (log.from >= log.end) continue;
    if (hosted.points().Newest() != nullptr) {
      log.weight = static_cast<double>(hosted.log.derived.BytesAbove(start.state.get())) /
                   static_cast<double>(log.end - log.from);
    }
    pass_.push_back(log);
  }
  left_ = 0;
  for (const Range& range : pass_)
    left_ += static_cast<double>(range.end - range.from) * range.weight;
  if (pass_.empty()) return;
  // Otherwise a node that restarts often would read only its first partitions.
  std::rotate(pass_.begin(), pass_.begin() + static_cast<ptrdiff_t>(prng_.Below(pass_.size())),
              pass_.end());
}

bool Scrubber::ReadFirst() {
  const HostedReplica* hosted = replicas_.Find(pass_.front().partition);
  if (hosted == nullptr || hosted->life != pass_.front().life ||
      hosted->replica.quarantine().has_value()) {
    return false;
  }
  if (!pass_.front().image.has_value()) (void)Advance(Unsigned(hosted->replica.log().start()));
  const Range range = pass_.front();
  if (range.from >= range.end) return false;

  if (range.image.has_value()) {
    if (!shelf_.Holds(range.partition, *range.image)) return false;
    shelf_.Read(range.partition, *range.image, range.from, kReadBytes,
                storage::ReadTurn::OfClient(kReadBytes),
                [this, range](const absl::StatusOr<std::string>& bytes, Steps&) {
                  if (bytes.ok()) {
                    OnRead(range.from + bytes->size(), bytes->size());
                  } else if (absl::IsResourceExhausted(bytes.status())) {
                    Retry();
                  } else {
                    OnRead(range.end, 0);
                  }
                });
    return true;
  }
  const storage::ReadRequest request{range.partition,
                                     Offset(static_cast<int64_t>(range.from)),
                                     Offset(static_cast<int64_t>(range.end)),
                                     kReadBytes,
                                     true,
                                     storage::ReadTurn::OfClient(kReadBytes)};
  ReadLog(context_, request,
          [this, request, life = range.life](const storage::ReadResult& read, Steps& steps) {
            const HostedReplica* asked = replicas_.Find(request.partition);
            const absl::Status status = StatusOfRead(read);
            if (asked != nullptr && asked->life == life)
              steps.NoteRead(request.partition, request.from, status);
            if (!status.ok()) {
              Retry();
              return;
            }
            size_t bytes = 0;
            for (const RecordBatch& batch : *read) bytes += batch.size();
            OnRead(Unsigned(read->back().next_offset()), bytes);
          });
  return true;
}

double Scrubber::Advance(uint64_t to) {
  Range& range = pass_.front();
  const uint64_t from = std::exchange(range.from, std::clamp(to, range.from, range.end));
  const double done = static_cast<double>(range.from - from) * range.weight;
  const double share = done < left_ ? done / left_ : 1;
  left_ -= done;
  return share;
}

void Scrubber::OnRead(uint64_t to, size_t bytes) {
  const SnapshotConfig& config = context_.config.snapshots;
  const auto at_full_rate = [&](double size) {
    return Scaled(std::chrono::seconds(1),
                  std::clamp(size / static_cast<double>(config.scrub_rate), 0.0, 1e9));
  };
  const Duration time_left = pass_end_ - context_.now;
  next_ = context_.now +
          std::max(Scaled(time_left, Advance(to)), at_full_rate(static_cast<double>(bytes)));
  // The pause after this read counts too, because the next pass cannot begin earlier.
  const Duration needed = at_full_rate(left_ + static_cast<double>(bytes));
  context_.seams.observer.OnScrubbed(bytes, std::max(Duration::zero(), needed - time_left));
}

}  // namespace quorum::shard
