#include "service/transport/routing/await_catalog.h"

#include <chrono>
#include <utility>

namespace quorum::transport {
namespace {

constexpr Duration kPause = std::chrono::milliseconds(10);

}  // namespace

void AwaitCatalog(ClientParts& parts, const CallOptions& options, std::function<bool()> known,
                  std::function<void()> run) {
  // Checked first, because `parts` may be destroyed soon after a call was cancelled.
  if (options.cancelled()) return run();
  const bool late = parts.clock.Now() + kPause >= options.deadline;
  if (parts.catalog.CaughtUp() || options.forwarded || late || known()) {
    return run();
  }
  RunAfter(kPause, [&parts, options, known = std::move(known), run = std::move(run)] {
    AwaitCatalog(parts, options, known, run);
  });
}

}  // namespace quorum::transport
