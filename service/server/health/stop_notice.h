// StopNotice: tells others that this node is about to stop, so that two nodes do not stop together.
//
// `quorumctl node prepare-stop` sets the notice of its own node, and reads those of the others as
// health names. The node itself acts on no notice. A notice lapses unless it is repeated, because
// the command may have been killed.
//
//   no-stop-wanted  nobody waits to stop this node, and the next name says yes too
//   no-stop-begun   nobody was told to stop this node, and it is not stopping
//
// Thread: any.

#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "service/base/time.h"

namespace quorum::server {

class StopNotice {
 public:
  enum class Stage { kNone, kWanted, kBegun };

  // Longer than one round of the command, and than the time from its end to the signal.
  static constexpr Duration kLife = std::chrono::seconds(20);

  using Publish = std::function<void(const std::string& service, bool serving)>;

  explicit StopNotice(Publish publish) : publish_(std::move(publish)) {}

  // The health names have changed when this returns, because the caller relies on being seen.
  void Set(Stage stage);

  // Must be called regularly. A node that is `stopping` stays at kBegun.
  void Refresh(MonoTime now, bool stopping);

 private:
  void PublishChange() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Publish publish_;
  Mutex mutex_;
  Stage stage_ ABSL_GUARDED_BY(mutex_) = Stage::kNone;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  // Empty from Set until the next Refresh, which knows the time.
  std::optional<MonoTime> lapses_at_ ABSL_GUARDED_BY(mutex_);
  std::optional<Stage> published_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::server
