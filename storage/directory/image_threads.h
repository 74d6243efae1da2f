// ImageThreads: the image store of a data directory, with one thread for each of its lanes. So a
// node runs one fold at a time, which bounds the memory and the room that folds take.
//
// The log writer calls back after each manifest. So the owner first calls Stop, then destroys the
// writer, and then this object.
//
// Thread: construction, Stop and destruction by the owner; the rest by any.

#pragma once

#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "storage/api/log_writer.h"
#include "storage/directory/image_folder.h"
#include "storage/directory/worker_thread.h"
#include "storage/images/image_keeper.h"
#include "storage/images/image_options.h"
#include "storage/layout/image.h"

namespace quorum::storage {

class ImageThreads {
 public:
  // `database` and `writer` live at least until Stop.
  ImageThreads(const std::string& directory, const ImageOptions& options, const Image* database,
               LogWriter* writer);
  ~ImageThreads() { Stop(); }

  // Answers all calls and ends the threads. Nobody may call the store any more.
  void Stop();

  ImageKeeper& keeper() { return keeper_; }
  ImageFolder& folder() { return folder_; }

 private:
  // One lane.
  class Tasks {
   public:
    explicit Tasks(const std::string& name);
    // A task that comes after Stop never runs.
    void Post(std::function<void()> task);
    // Runs the waiting tasks and ends the thread.
    void Stop();

   private:
    // Waits for a task. Null if the thread must end.
    std::function<void()> Take();

    Mutex mutex_;
    CondVar changed_;
    // Bounded by ImageKeeper::kReadsMax, and by the calls that the shards have out.
    std::deque<std::function<void()>> queue_ ABSL_GUARDED_BY(mutex_);
    bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
    std::unique_ptr<WorkerThread> thread_;
  };

  ImageFolder folder_;
  ImageKeeper keeper_;
  // In the order of ImageLane.
  std::array<Tasks, 3> lanes_{{Tasks("image-folds"), Tasks("image-reads"), Tasks("image-changes")}};
};

}  // namespace quorum::storage
