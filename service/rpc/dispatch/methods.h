// The table of all methods that a node serves (methods.cc). A new method needs a row there and a
// handler in its service (service.h). A handler without a row ends the process when it is added.
//
// Thread: any; the table is constant.

#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "service/rpc/dispatch/rights.h"

namespace quorum {

// The memory that one request may take.
struct RequestBudget {
  // The most bytes of one parsed request. A small --memory-max lowers this (request_parser.h).
  size_t parsed_bytes_max = 0;
  // The request is not read before the node has memory for it (exchange.h).
  bool awaits_memory = false;
};

// Whether a request may be retried after an attempt whose outcome is unknown.
enum class Repeat {
  kNever,
  kAlways,
  // Only if its fields make it idempotent: an append with a producer id and sequence, or a change
  // with validate_only.
  kIfMarked,
};

struct Method {
  // "/package.Service/Method", as on the wire.
  const char* path;
  Rights rights;
  RequestBudget budget;
  Repeat repeat;
};

const std::vector<Method>& AllMethods();

// Returns the row of a method. CHECK-fails if there is none.
const Method& MethodAt(absl::string_view path);

// Returns the full names of all services, in alphabetical order.
std::vector<std::string> ServiceNames();

// Whether the service is one of ours, and clients call it. The others are for nodes, or gRPC's own.
bool IsForClients(absl::string_view service);

}  // namespace quorum
