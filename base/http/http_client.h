// One HTTP request on a connection of its own.
//
// Thread: any. The calls block; each wait for the network ends after two seconds.

#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "base/net/address.h"

namespace quorum::http {

struct HttpRequest {
  Address server;
  std::string path;
  // A request with a body is a POST of JSON, and one without is a GET.
  std::string body = {};
  // If it is set, the request uses TLS, and the server needs a certificate for its host from one of
  // the CAs in this file.
  std::string ca_file = {};
  // Only with TLS.
  std::string bearer_token = {};
};

struct HttpReply {
  int status = 0;
  std::string body;
};

// UNAVAILABLE if no complete response has arrived. Redirects are not followed.
absl::StatusOr<HttpReply> SendHttp(const HttpRequest& request);

}  // namespace quorum::http
