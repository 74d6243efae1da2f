// Redirects the lines that gRPC and protobuf log through Abseil.
//
// Thread: any. The receiver runs on the thread that logs.

#pragma once

#include "absl/strings/string_view.h"

namespace quorum::grpc_version {

struct GrpcLogLine {
  // The source file, in static storage.
  const char* file;
  int line;
  bool is_error;
  absl::string_view text;
};

using GrpcLogReceiver = void (*)(const GrpcLogLine&);

// Null restores logging to standard error.
void RouteGrpcLog(GrpcLogReceiver receiver);

}  // namespace quorum::grpc_version
