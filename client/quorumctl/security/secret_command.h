// The shared parts of the subcommands for the Kubernetes Secret with the nodes' certificate, and
// for the ConfigMaps from which clients take its CA.
//
// Thread: the main thread.

#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/security/authority.h"
#include "client/quorumctl/security/kube_objects.h"

namespace quorum::client::quorumctl {

struct SecretCommand : Command {
  KubeObject secret{KubeObject::Kind::kSecret, ""};
  std::string config_map;
  KubeObjects kube;

  void Declare(Options& options) override;
  bool NeedsCluster() const override { return false; }

  // Gives the ConfigMap of each namespace the ca.crt of `stored`, and prints the changes. A failure
  // in one namespace does not keep the CA from the others. "" is the account's namespace.
  absl::Status Publish(const KubeObject& stored, const std::vector<std::string>& spaces,
                       const Session& session) const;
};

// A subcommand that issues the certificate.
struct IssuingSecretCommand : SecretCommand {
  std::string cluster_id;
  std::vector<std::string> lists;
  // Filled by Check.
  Holder nodes;

  void Declare(Options& options) override;
  std::string Check(const Globals& globals) override;

  // The files of a TLS directory, from a new CA whose key is discarded.
  std::map<std::string, std::string> IssueFiles() const;
};

// Fails unless the Secret exists, and has a certificate in ca.crt.
absl::Status CheckAuthorities(const KubeObject& secret);

}  // namespace quorum::client::quorumctl
