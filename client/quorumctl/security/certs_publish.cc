// `quorumctl certs publish`.

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/security/secret_command.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kCertsPublishHelp[] = R"(Copy the CA of a Kubernetes Secret to other namespaces.

Examples:
  quorumctl certs publish quorum-tls --config-map=quorum-ca --namespace=shop --every=10s

The Helm chart runs this in a pod whose service account may get the Secret, and get, create and
patch each ConfigMap. The command replaces their key ca.crt, and copies nothing else. With --every
it never ends, and logs each failure.)";

struct CertsPublish : SecretCommand {
  std::vector<std::string> spaces;
  std::optional<Duration> every;

  void Declare(Options& options) override {
    SecretCommand::Declare(options);
    DeclareKubeName(options, "--namespace", &spaces, "A namespace of clients; may be repeated")
        .Required();
    options.Time("--every", &every, "Repeat at this interval");
  }

  absl::Status Round(const Session& session) const {
    const absl::StatusOr<KubeObject> stored = kube.Get(secret);
    return stored.ok() ? Publish(*stored, spaces, session) : stored.status();
  }

  ExitCode Run(Session& session) override {
    for (;; PauseFor(*every)) {
      const absl::Status status = Round(session);
      if (!status.ok()) {
        session.Explain("publish the CA: failed", std::string(status.message()),
                        every.has_value() ? "fix the cause; this command keeps trying"
                                          : "fix the cause, and run the command again");
      }
      if (!every.has_value()) return status.ok() ? ExitCode::kDone : ExitCode::kFailed;
    }
  }
};

const Verb<CertsPublish> kCertsPublish("certs publish", kCertsPublishHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
