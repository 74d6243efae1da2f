#include "storage/directory/log_reader_threads.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "storage/layout/read_batches.h"

namespace quorum::storage {

namespace {

// The waiting large reads share so many bytes. So each of 1,000 readers gets a message about once a
// second, and none mistakes the node for a frozen one.
constexpr size_t kLargeReadsBytes = size_t{32} << 20;

absl::Status DiskIsBusy() {
  return absl::ResourceExhaustedError("Too many reads are waiting for the disk.");
}

}  // namespace

LogReaderThreads::~LogReaderThreads() {
  closing_ = true;
  reads_.Stop();
}

template <typename Result>
void LogReaderThreads::Post(const ReadTurn& turn, std::function<Result()> read,
                            std::function<void(Result)> done) {
  auto task = [this, turn, read = std::move(read), done] {
    if (closing_) return done(absl::CancelledError("The store is closing."));
    done(turn.Renew() ? read() : DiskIsBusy());
  };
  if (closing_ || !reads_.Post(turn, std::move(task), kQueueMax)) done(DiskIsBusy());
}

void LogReaderThreads::Read(const ReadRequest& request, std::function<void(ReadResult)> done) {
  const auto read = [this, request = request]() mutable {
    if (request.turn.rank == ReadTurn::Rank::kLarge) {
      const size_t share = kLargeReadsBytes / (1 + reads_.Waiting(ReadTurn::Rank::kLarge));
      request.max_bytes =
          std::min(request.max_bytes, std::max<size_t>(share, ReadTurn::kSmallBytesMax));
    }
    return ReadBatches(image_, request);
  };
  Post<ReadResult>(request.turn, read, std::move(done));
}

void LogReaderThreads::ReadPoint(PartitionId partition, Offset point,
                                 std::function<void(PointResult)> done) {
  const auto read = [this, partition, point] { return ReadStoredPoint(image_, partition, point); };
  Post<PointResult>(ReadTurn(), read, std::move(done));
}

}  // namespace quorum::storage
