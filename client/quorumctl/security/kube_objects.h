// KubeObjects: the Secrets and ConfigMaps that the chart's Jobs read and write, as the service
// account of their pod.
//
// The objects get no labels and no owner, so that no uninstall or sync deletes them.
//
// Thread: the main thread.

#pragma once

#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/http/apiserver.h"
#include "base/http/http_client.h"
#include "base/net/address.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/options.h"

namespace quorum::client::quorumctl {

// Declares an option or an argument whose value is the name of an object or a namespace.
template <typename F>
Option& DeclareKubeName(Options& options, const std::string& names, F* field,
                        const std::string& help) {
  const auto parse = [](const std::string& text) {
    return http::IsKubernetesName(text) ? std::optional(text) : std::nullopt;
  };
  return options.Value(names, field, parse, "a name of lower-case letters, digits, - and .", help);
}

struct KubeObject {
  enum class Kind { kSecret, kConfigMap };

  // Such as "secrets/quorum-tls".
  std::string Path() const;
  // The form that the apiserver and kubectl take.
  Json Manifest() const;
  // Empty if `data` lacks the key.
  std::string ValueOf(const std::string& key) const;

  Kind kind = Kind::kConfigMap;
  std::string name;
  // The namespace. Empty: that of the service account.
  std::string space = {};
  // The plain values, also for a Secret.
  std::map<std::string, std::string> data = {};
  // Whether the apiserver had the object when it was read, and with which resourceVersion.
  bool exists = false;
  std::string version = {};
};

class KubeObjects {
 public:
  // Declares --kube-api and --kube-account-dir.
  void Declare(Options& options);

  // Each of these three returns the object as it is stored, and takes its kind, name and namespace
  // from `object`. If Get finds none, `exists` is false in the result.
  absl::StatusOr<KubeObject> Get(const KubeObject& object) const;
  // ALREADY_EXISTS if the object exists.
  absl::StatusOr<KubeObject> Create(const KubeObject& object) const;
  // Creates the object, or sets the keys of `data`, and removes those that only Apply has set
  // before. With a `version`, it fails if the object has changed since then. Unlike Create, it
  // needs only rights for this one name.
  absl::StatusOr<KubeObject> Apply(const KubeObject& object) const;

  // Deletes the Jobs that match a label selector in the account's namespace, with their pods.
  absl::Status DeleteJobs(const std::string& selector) const;

 private:
  // `api` is "/api/v1" or the path of a group, and `rest` follows the namespace.
  absl::StatusOr<http::HttpReply> Call(const char* api, const std::string& space,
                                       const std::string& rest, const std::string& body,
                                       http::Method method) const;

  Address apiserver_;
  std::string account_dir_;
};

}  // namespace quorum::client::quorumctl
