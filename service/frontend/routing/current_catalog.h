// Brings this node's catalog up to date before a call that names a topic id which the node does not
// know yet. topic_ids.h explains why such a call must wait.
//
// Thread: any.

#pragma once

#include <functional>
#include <utility>

#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::transport {

// Waits until this node's catalog has every change that is committed now. Then calls `run` with
// `options`, in which `catalog_current` says whether that has succeeded. A forwarded call does not
// wait, because the node that forwarded it tries again.
void AwaitCurrentCatalog(ClientParts& parts, const CallOptions& options,
                         std::function<void(const CallOptions&)> run);

// Calls `run` with the options for CheckTopicId: at once, unless `ahead` is true.
template <typename Run>
void SettleTopicIds(ClientParts& parts, const CallOptions& options, bool ahead, Run run) {
  if (!ahead) return run(options);
  AwaitCurrentCatalog(parts, options, std::move(run));
}

}  // namespace quorum::transport
