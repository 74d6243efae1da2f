// LiveSurvey: the surveys behind the page. The nodes and partitions are surveyed for each poll. The
// whole survey of `quorumctl doctor` costs too much for that, so it repeats in the background.
//
// Thread: any. The cluster is called only because of Take.

#pragma once

#include <future>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "client/client_options.h"
#include "client/quorumctl/diagnosis/survey.h"

namespace quorum::client::quorumctl::console {

class LiveSurvey {
 public:
  struct Surveys {
    Survey current;
    // The last inspected survey. Never null, but empty if none has ended within a minute.
    std::shared_ptr<const Survey> inspected;
  };

  // `timeout` is that of SurveyOptions.
  LiveSurvey(const ClientOptions& options, Duration timeout)
      : timeout_(timeout), surveyor_(options), inspector_(options) {}

  Surveys Take();

 private:
  struct Inspection {
    std::shared_ptr<const Survey> survey;
    MonoTime end;
  };

  Inspection Inspect();
  std::shared_ptr<const Survey> LastInspected() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Duration timeout_;
  Mutex mutex_;
  Surveyor surveyor_ ABSL_GUARDED_BY(mutex_);
  // Only the thread of `next_` uses it.
  Surveyor inspector_;
  Inspection last_ ABSL_GUARDED_BY(mutex_);
  // The last member, because its destructor waits for that thread.
  std::future<Inspection> next_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client::quorumctl::console
