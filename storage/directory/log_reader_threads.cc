#include "storage/directory/log_reader_threads.h"

#include <utility>

#include "absl/status/status.h"
#include "storage/layout/read_batches.h"

namespace quorum::storage {

LogReaderThreads::~LogReaderThreads() {
  closing_ = true;
  reads_.Stop();
}

template <typename Result>
void LogReaderThreads::Post(std::function<Result()> read, std::function<void(Result)> done) {
  auto task = [this, read = std::move(read), done] {
    done(closing_ ? absl::CancelledError("The store is closing.") : read());
  };
  if (closing_ || !reads_.Post(std::move(task), kQueueMax)) {
    done(absl::ResourceExhaustedError("Too many reads are waiting for the disk."));
  }
}

void LogReaderThreads::Read(const ReadRequest& request, std::function<void(ReadResult)> done) {
  Post<ReadResult>([this, request] { return ReadBatches(image_, request); }, std::move(done));
}

void LogReaderThreads::ReadPoint(PartitionId partition, Offset point,
                                 std::function<void(PointResult)> done) {
  Post<PointResult>([this, partition, point] { return ReadStoredPoint(image_, partition, point); },
                    std::move(done));
}

}  // namespace quorum::storage
