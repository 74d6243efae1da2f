#include "client/quorumctl/security/secret_command.h"

#include "absl/strings/str_cat.h"
#include "base/tls/openssl.h"
#include "base/tls/tls_files.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/security/holder_names.h"

namespace quorum::client::quorumctl {

void SecretCommand::Declare(Options& options) {
  DeclareKubeName(options, "SECRET", &secret.name, "The Secret for the nodes").Required();
  DeclareKubeName(options, "--config-map", &config_map,
                  "The ConfigMap with the Secret's ca.crt, for clients")
      .Required();
  kube.Declare(options);
}

absl::Status SecretCommand::Publish(const KubeObject& stored,
                                    const std::vector<std::string>& spaces,
                                    const Session& session) const {
  absl::Status status = CheckAuthorities(stored);
  if (!status.ok()) return status;
  const std::string authorities = stored.ValueOf(tls::kAuthoritiesFile);
  for (const std::string& space : spaces) {
    const KubeObject wanted{
        KubeObject::Kind::kConfigMap, config_map, space, {{tls::kAuthoritiesFile, authorities}}};
    absl::StatusOr<KubeObject> copy = kube.Get(wanted);
    if (copy.ok() && copy->ValueOf(tls::kAuthoritiesFile) == authorities) continue;
    if (copy.ok()) copy = kube.Apply(wanted);
    status.Update(copy.status());
    if (!copy.ok()) continue;
    session.Tell({{"object", wanted.Path()}, {"namespace", space}},
                 absl::StrCat("wrote ", wanted.Path(), space.empty() ? "" : " in ", space));
  }
  return status;
}

void IssuingSecretCommand::Declare(Options& options) {
  SecretCommand::Declare(options);
  options.Name("--cluster-id", &cluster_id, "The cluster id, as for quorumd format").Required();
  options.Text("--host", &lists, "A DNS name or IP address of the nodes; may be repeated");
}

std::string IssuingSecretCommand::Check(const Globals&) {
  const absl::StatusOr<std::vector<std::string>> hosts = ParseHosts(lists);
  if (!hosts.ok()) return absl::StrCat("--host: ", hosts.status().message());
  nodes.hosts = *hosts;
  return "";
}

std::map<std::string, std::string> IssuingSecretCommand::IssueFiles() const {
  const KeyPair ca = Authority::Make(cluster_id);
  const KeyPair pair = Authority::Of(ca)->Issue(nodes, kSharedCertificateDays);
  return {{tls::kAuthoritiesFile, ca.certificate},
          {tls::kCertificateFile, pair.certificate},
          {tls::kKeyFile, pair.key}};
}

absl::Status CheckAuthorities(const KubeObject& secret) {
  if (!secret.exists) return BadInput("the Secret ", secret.name, " does not exist");
  if (tls::ReadX509s(secret.ValueOf(tls::kAuthoritiesFile)).ok()) return absl::OkStatus();
  return BadInput("the Secret ", secret.name, " has no ca.crt with a certificate");
}

}  // namespace quorum::client::quorumctl
