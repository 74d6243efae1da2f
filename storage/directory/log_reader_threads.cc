#include "storage/directory/log_reader_threads.h"

#include <utility>

#include "absl/status/status.h"
#include "storage/layout/read_batches.h"

namespace quorum::storage {

LogReaderThreads::~LogReaderThreads() {
  closing_ = true;
  reads_.Stop();
}

void LogReaderThreads::Read(const ReadRequest& request, std::function<void(ReadResult)> done) {
  auto read = [this, request, done] {
    done(closing_ ? absl::CancelledError("The store is closing.") : ReadBatches(image_, request));
  };
  if (closing_ || !reads_.Post(std::move(read), kQueueMax)) {
    done(absl::ResourceExhaustedError("Too many reads are waiting for the disk."));
  }
}

}  // namespace quorum::storage
