// ImageThreads: the image store of a data directory, with one thread for each of its lanes. So a
// node runs one fold at a time, which bounds the memory and the room that folds take.
//
// The log writer calls back after each manifest. So the owner first calls Stop, then destroys the
// writer, and then this object.
//
// Thread: construction, Stop and destruction by the owner; the rest by any.

#pragma once

#include <array>
#include <string>

#include "base/system_clock.h"
#include "storage/api/log_writer.h"
#include "storage/directory/fold_pace.h"
#include "storage/directory/image_folder.h"
#include "storage/directory/read_queue.h"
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
  FoldPace& pace() { return pace_; }

 private:
  ImageFolder folder_;
  ImageKeeper keeper_;
  const SystemClock clock_{};
  FoldPace pace_{clock_};
  // The queues are bounded by ImageKeeper::kReadsMax, and by the calls that the shards have out.
  ReadQueue reads_{clock_, "image-reads", 1};
  // In the order of ImageLane.
  std::array<TaskQueue, 2> lanes_{{TaskQueue("image-folds"), TaskQueue("image-changes")}};
};

}  // namespace quorum::storage
