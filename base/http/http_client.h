// One HTTP request on a connection of its own.
//
// Thread: any. The calls block; each wait for the network ends after two seconds.

#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "base/net/address.h"

namespace quorum::http {

enum class Method {
  // A request with a body is a POST of JSON, and one without is a GET.
  kGetOrPost,
  // A server-side apply of Kubernetes: a PATCH that creates or updates an object.
  kApply,
  kDelete,
};

struct HttpRequest {
  Address server;
  std::string path;
  std::string body = {};
  // If it is set, the request uses TLS, and the server needs a certificate for its host from one of
  // the CAs in this file.
  std::string ca_file = {};
  // Only with TLS.
  std::string bearer_token = {};
  Method method = Method::kGetOrPost;
};

struct HttpReply {
  int status = 0;
  std::string body;
};

// UNAVAILABLE if no complete response has arrived. Redirects are not followed.
absl::StatusOr<HttpReply> SendHttp(const HttpRequest& request);

}  // namespace quorum::http
