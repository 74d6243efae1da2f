// KeeperSpawner: a small process that forks the keepers (keeper.h) for quorumctl.
//
// A fork copies the page tables of its process, and `consume` has a thread with a stack for each
// partition. So with one fork for each batch, its CPU time would grow with the square of the
// partitions. The spawner is forked once, before any thread exists, and stays small. Its keepers
// become children of quorumctl, which reaps them.
//
// Thread: Spawn on any. At most one object exists at a time.

#pragma once

#include <sys/types.h>

#include <optional>

#include "client/quorumctl/lead/keeper.h"

namespace quorum::client::quorumctl {

class KeeperSpawner {
 public:
  // Must run before any other thread exists. If the fork fails, there is no spawner.
  KeeperSpawner();
  // Ends the spawner, which also exits when this process dies.
  ~KeeperSpawner();
  KeeperSpawner(const KeeperSpawner&) = delete;
  KeeperSpawner& operator=(const KeeperSpawner&) = delete;

  // Returns the result of ForkKeeper, or nothing if no spawner has got the plan. Returns 0 if the
  // spawner has died meanwhile. A command may then have read some of the input, so the caller must
  // not fork a second keeper. The socket of the plan tells whether there is one.
  static std::optional<pid_t> Spawn(const KeeperPlan& plan);

 private:
  pid_t process_ = -1;
};

}  // namespace quorum::client::quorumctl
