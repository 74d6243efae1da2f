// LogReaderThreads: a few threads that read batches for the shards.
//
// Thread: Read: any. `done` runs on a reader thread, or in Read itself when the queue is full.

#pragma once

#include <atomic>
#include <cstddef>
#include <functional>

#include "base/system_clock.h"
#include "storage/api/log_reader.h"
#include "storage/directory/read_queue.h"
#include "storage/layout/image.h"

namespace quorum::storage {

class LogReaderThreads : public LogReader {
 public:
  // The most reads of one rank that may wait. One more is answered with RESOURCE_EXHAUSTED at once.
  static constexpr size_t kQueueMax = 16'384;

  // `image` outlives the reader. `threads` >= 1.
  LogReaderThreads(const Image* image, int threads)
      : image_(*image), reads_(clock_, "log-reader", threads) {}
  // Answers the queued reads with CANCELLED.
  ~LogReaderThreads() override;

  void Read(const ReadRequest& request, std::function<void(ReadResult)> done) override;
  void ReadPoint(PartitionId partition, Offset point,
                 std::function<void(PointResult)> done) override;

 private:
  template <typename Result>
  void Post(const ReadTurn& turn, std::function<Result()> read, std::function<void(Result)> done);

  const Image& image_;
  std::atomic<bool> closing_{false};
  const SystemClock clock_{};
  ReadQueue reads_;
};

}  // namespace quorum::storage
