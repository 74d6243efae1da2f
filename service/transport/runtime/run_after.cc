#include "service/transport/runtime/run_after.h"

#include <utility>

#include "service/transport/runtime/poller.h"

namespace quorum::transport {

void RunAfter(Duration wait, std::function<void()> run) {
  Poller::Near().RunAfter(wait, std::move(run));
}

}  // namespace quorum::transport
