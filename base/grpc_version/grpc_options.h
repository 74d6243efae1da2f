// Settings of gRPC for which its public headers have no constant.
//
// Thread: UseSystemResolver before any other thread starts.

#pragma once

#include <cstdlib>

namespace quorum::grpc_version {

// How long a ping may wait for its acknowledgement; a minute by default. gRPC 1.83 applies
// GRPC_ARG_KEEPALIVE_TIMEOUT_MS only to TCP_USER_TIMEOUT, which a proxy or a frozen process never
// triggers. The limit holds for all pings, also for those that wait behind data on a slow link.
inline constexpr char kPingTimeoutMsArgument[] = "grpc.http2.ping_timeout_ms";

// The entry of the environment that UseSystemResolver has added; null if it has added none.
inline const char* added_resolver_variable = nullptr;

// Makes gRPC resolve names with getaddrinfo, unless the user has chosen a resolver. Its default,
// c-ares, misreads a hosts file in which an address appears on two lines. A library must not call
// this, because it changes the whole process.
inline void UseSystemResolver() {
  static char variable[] = "GRPC_DNS_RESOLVER=native";
  if (std::getenv("GRPC_DNS_RESOLVER") != nullptr) return;
  putenv(variable);
  added_resolver_variable = variable;
}

}  // namespace quorum::grpc_version
