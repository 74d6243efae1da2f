// Requests to the apiserver of Kubernetes, as a service account.
//
// The files of the account are read for each request, because the kubelet renews them.
//
// Thread: any. The calls block.

#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "service/base/net/address.h"
#include "service/server/founding/http_client.h"

namespace quorum::server {

// Returns the first word of the file `name` in `account_dir`.
absl::StatusOr<std::string> ReadAccountFile(const std::string& account_dir, const char* name);

// `account_dir` holds the files token and ca.crt. A request with a `body` is a POST.
absl::StatusOr<HttpReply> CallApiserver(const Address& apiserver, const std::string& account_dir,
                                        const std::string& path, const std::string& body = "");

// Empty if the body is no JSON, or has no string at the JSON Pointer `pointer`.
std::string TextInJson(const std::string& body, const char* pointer);

// `needed` names the RBAC permission that the account lacks if the status is 403.
std::string ExplainApiRefusal(const HttpReply& reply, const char* needed);

}  // namespace quorum::server
