// SharedQuestions lets the linearizable readers of a partition share a question for its leader's
// high watermark (leader_watermark.h). A reader may join a question only until it leaves, because
// the answer covers only the appends that were acknowledged before that.
//
// Thread: any.

#pragma once

#include <map>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"

namespace quorum::frontend {

struct SharedQuestion;

struct SharedQuestions {
  Mutex mutex;
  // The questions that have not left yet.
  std::multimap<PartitionId, std::shared_ptr<SharedQuestion>> unsent ABSL_GUARDED_BY(mutex);
};

}  // namespace quorum::frontend
