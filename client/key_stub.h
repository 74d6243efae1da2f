// NewKeyStub gives a stub of KeyService (key.proto), with the client's addresses and credentials.
//
//   const auto stub = NewKeyStub(client);
//   if (!stub.ok()) return stub.error();
//   const grpc::Status status = stub.value()->Put(&context, request, &response);
//
// The stub is a plain one: gRPC retries Get and List, but no write, and can fail over only among
// some addresses. So give each call a deadline, and ask for a new stub after UNAVAILABLE or
// DEADLINE_EXCEEDED. Each stub opens a connection. KV (kv.h) always fails over.
//
// The stub leaves a frozen node within 15 s, and a Watch then ends with UNAVAILABLE. It can fail
// over among:
//   * the addresses of one DNS name;
//   * IPv4 bootstrap addresses that answered when the stub was made. With TLS, different hosts need
//     `tls_server_name`.
// If connecting takes longer than ClientOptions::connect_timeout, or than half of the call's
// remaining time, the stub shares the client's connection and retries nothing.
//
// Thread: any, but not in a callback of the client.

#pragma once

#include <memory>

#include "client/client_options.h"
#include "client/error.h"
#include "quorum/v1/key.grpc.pb.h"

namespace quorum::client {

class QuorumClient;

// Chooses a node that has just answered.
Result<std::unique_ptr<v1::KeyService::Stub>> NewKeyStub(const QuorumClient& client,
                                                         const CallOptions& options = {});

}  // namespace quorum::client
