#include "service/frontend/routing/shown_change.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "service/frontend/routing/await_catalog.h"

namespace quorum::transport {
namespace {

constexpr Duration kShownWaitMax = std::chrono::seconds(1);

}  // namespace

void TellCatalogPosition(const ClientParts& parts, const CallOptions& options) {
  if (!options.forwarded || options.context == nullptr) return;
  options.context->AddTrailer(kCatalogPositionKey, absl::StrCat(parts.catalog.Position().value()));
}

void AwaitShown(ClientParts& parts, const CallOptions& options, const Trailers& trailers,
                std::function<void()> done) {
  CallOptions shorter = options;
  shorter.deadline = std::min(options.deadline, parts.clock.Now() + kShownWaitMax);
  const auto told = trailers.find(kCatalogPositionKey);
  int64_t position = 0;
  if (told != trailers.end() && absl::SimpleAtoi(told->second, &position)) {
    AwaitGoal(parts, shorter, {Offset(position)}, [done = std::move(done)](bool) { done(); });
    return;
  }
  // A controller of an earlier release names no position, so it is asked for its high watermark.
  AwaitCurrentCatalog(parts, shorter, [done = std::move(done)](const CallOptions&) { done(); });
}

}  // namespace quorum::transport
