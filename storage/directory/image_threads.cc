#include "storage/directory/image_threads.h"

#include <cstddef>
#include <functional>
#include <string>
#include <utility>

#include "storage/layout/read_batches.h"

namespace quorum::storage {

ImageThreads::ImageThreads(const std::string& directory, const ImageOptions& options,
                           const Image* database, LogWriter* writer)
    : folder_(directory),
      keeper_(options, ImageSeams{*database, *writer, folder_,
                                  [database](const ReadRequest& read) {
                                    return ReadBatches(*database, read);
                                  },
                                  [this](ImageLane lane, std::function<void()> task) {
                                    lanes_[static_cast<size_t>(lane)].Post(std::move(task));
                                  },
                                  [this](const ReadTurn& turn, std::function<void()> task) {
                                    reads_.Post(turn, std::move(task));
                                  },
                                  [this](uint64_t bytes) { pace_.Grow(bytes); }}) {}

void ImageThreads::Stop() {
  keeper_.BeginClose();
  pace_.Stop();
  // The lane of changes ends last, because the others pass their results to it.
  reads_.Stop();
  for (TaskQueue& lane : lanes_) lane.Stop();
  keeper_.EndClose();
}

}  // namespace quorum::storage
