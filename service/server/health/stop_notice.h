// StopNotice: tells others that this node is about to stop, so that two nodes do not stop together.
//
// `quorumctl node prepare-stop` sets the notice of its own node, and reads those of the others
// through gRPC health checks, as the service names below. Each is SERVING while its line is true.
// The node itself acts on no notice. A notice expires unless it is repeated, because the command
// may have been killed.
//
//   no-stop-wanted      nobody waits to stop this node, and no-stop-begun is SERVING too
//   no-stop-begun       nobody was told to stop this node, and it is not stopping
//   no-stop-authorized  the node is not stopping, and no authorized caller has set a notice
//
// A notice makes other nodes wait, but if all nodes have one, the whole cluster is being stopped
// and none waits. So on a node with TLS, anybody may add a notice through the unauthenticated HTTP
// port, but only an authorized caller can withdraw one, or make it count as a stop of all nodes.
//
// Thread: any.

#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::server {

class StopNotice {
 public:
  enum class Stage { kNone, kWanted, kBegun };

  // Longer than one poll of prepare-stop, and than the time from its exit to the node's SIGTERM.
  static constexpr Duration kTtl = std::chrono::seconds(20);

  using Publish = std::function<void(const std::string& service, bool serving)>;

  explicit StopNotice(Publish publish) : publish_(std::move(publish)) {}

  // The new health status is published before these return, because the caller relies on other
  // nodes seeing it. Set is for an authorized caller, and replaces all notices. AddUnauthorized is
  // for any other.
  void Set(Stage stage);
  void AddUnauthorized(Stage stage);

  // Must be called regularly. A node that is `stopping` stays at kBegun.
  void Refresh(MonoTime now, bool stopping);

 private:
  struct Notice {
    Stage stage = Stage::kNone;
    // Empty until the next Refresh, which knows the time.
    std::optional<MonoTime> expires_at = std::nullopt;
  };

  void PublishChange() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Publish publish_;
  Mutex mutex_;
  // The authorized notice, and then an unauthorized one for each stage, which expire independently.
  std::array<Notice, 3> notices_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  // The highest stage, and whether a stop is authorized.
  std::optional<std::pair<Stage, bool>> published_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::server
