// Requests to the apiserver of Kubernetes, as a service account.
//
// The files of the account are read for each request, because the kubelet renews them.
//
// Thread: any. The calls block.

#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "base/http/http_client.h"
#include "base/net/address.h"

namespace quorum::http {

// Where a pod has the files of its service account.
inline constexpr char kAccountDir[] = "/var/run/secrets/kubernetes.io/serviceaccount";

// True if Kubernetes takes the text as the name of an object. Such a name needs no escapes in a
// URL.
bool IsKubernetesName(const std::string& text);

// The claim `iss` of the account's token. Other tokens have it too, except while the issuer
// changes.
absl::StatusOr<std::string> ReadAccountIssuer(const std::string& account_dir);

absl::StatusOr<std::string> ReadAccountNamespace(const std::string& account_dir);

// `account_dir` holds the files token and ca.crt.
absl::StatusOr<HttpReply> CallApiserver(const Address& apiserver, const std::string& account_dir,
                                        const std::string& path, const std::string& body = "",
                                        Method method = Method::kGetOrPost);

// The same for a `resource` in the account's namespace, such as "configmaps/NAME".
absl::StatusOr<HttpReply> CallNamespace(const Address& apiserver, const std::string& account_dir,
                                        const std::string& resource, const std::string& body = "");

// Empty if the body is no JSON, or has no string at the JSON Pointer `pointer`.
std::string TextInJson(const std::string& body, const char* pointer);

// `needed` names the RBAC permission that the account lacks if the status is 403.
std::string ExplainApiRefusal(const HttpReply& reply, const char* needed);

}  // namespace quorum::http
