// Server reflection, with which tools such as grpcurl ask a server for its services and messages.
// It serves the versions v1 and v1alpha from the same code. gRPC's own service needs a server of
// the C++ API, and would bypass our dispatch.
//
// Thread: any; a descriptor pool is safe to read.

#pragma once

#include <string>
#include <vector>

#include "service/rpc/dispatch/service.h"

namespace quorum::transport {

// `services` are the full names with which list_services is answered.
class ReflectionV1 : public Service {
 public:
  explicit ReflectionV1(std::vector<std::string> services);
};

class ReflectionV1Alpha : public Service {
 public:
  explicit ReflectionV1Alpha(std::vector<std::string> services);
};

}  // namespace quorum::transport
