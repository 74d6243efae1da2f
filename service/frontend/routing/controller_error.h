// The error that a client gets if the controller did not change the catalog.
//
// Thread: any.

#pragma once

#include <string>

#include "service/controller/api/catalog_api.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

// `result` must hold an error. `topic` is the name that the client used.
CallError ErrorOf(const controller::ControllerResult& result, const std::string& topic);

}  // namespace quorum::frontend
