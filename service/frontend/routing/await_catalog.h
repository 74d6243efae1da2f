// The waits of a call for this node's catalog.
//
// For about half a second after its start, a node has not read the catalog to the end. If it
// answered "there is no such topic" then, the client would take an existing topic for deleted. So
// AwaitCatalog delays a call until this node knows all topics. Only names that are not known yet
// wait. Calls about known topics go on at once, because otherwise a catalog without a quorum would
// stop all reads.
//
// Thread: any. A completion runs before the function returns, or on a poller.

#pragma once

#include <functional>

#include "service/controller/api/catalog_api.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::frontend {

// Calls `done` with true when the catalog has reached `goal`. Calls it with false at the deadline
// of `options`, or soon after the call was cancelled.
void AwaitGoal(ClientParts& parts, const CallOptions& options, controller::CatalogGoal goal,
               std::function<void(bool)> done);

// Calls `run` when `known` returns true, when the whole catalog has been read, or when the call has
// no time left. A call that another node has forwarded does not wait, because that node can ask
// other nodes meanwhile.
void AwaitCatalog(ClientParts& parts, const CallOptions& options, std::function<bool()> known,
                  std::function<void()> run);

enum class CatalogWait {
  // For a call that fails with a retryable error if the wait does.
  kFull,
  // A quarter of the call's time, for a call that then goes on with the catalog as it is. Otherwise
  // a metadata log without a leader would turn its answer into a timeout.
  kBrief,
};

// Waits until this node's catalog has every change that is committed now. Then calls `run` with
// `options`, in which `catalog_current` says whether that has succeeded. A forwarded call does not
// wait, because the node that forwarded it tries again.
void AwaitCurrentCatalog(ClientParts& parts, CallOptions options,
                         std::function<void(const CallOptions&)> run,
                         CatalogWait wait = CatalogWait::kFull);

}  // namespace quorum::frontend
