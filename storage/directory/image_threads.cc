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
                                  }}) {}

void ImageThreads::Stop() {
  keeper_.BeginClose();
  // The lane of changes ends last, because the others pass their results to it.
  for (Tasks& lane : lanes_) lane.Stop();
  keeper_.EndClose();
}

ImageThreads::Tasks::Tasks(const std::string& name) {
  thread_ = std::make_unique<WorkerThread>(name, [this] {
    while (const std::function<void()> task = Take()) task();
  });
}

void ImageThreads::Tasks::Post(std::function<void()> task) {
  MutexLock lock(&mutex_);
  queue_.push_back(std::move(task));
  changed_.NotifyOne();
}

void ImageThreads::Tasks::Stop() {
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
    changed_.NotifyOne();
  }
  thread_.reset();
}

std::function<void()> ImageThreads::Tasks::Take() {
  MutexLock lock(&mutex_);
  while (queue_.empty()) {
    if (stopping_) return nullptr;
    changed_.Wait(&mutex_);
  }
  std::function<void()> task = std::move(queue_.front());
  queue_.pop_front();
  return task;
}

}  // namespace quorum::storage
