// `quorumctl certs rotate`. A CA changes in three steps, and all nodes and clients must have the
// files of one step before the next begins.
//
// The first step stores the files of the later ones in the Secret, under the prefix "next.". Those
// that remain tell a repeated run where to resume. Each update names the version that was read
// before the pause. So it fails if another run has taken a step meanwhile, and no pause is cut
// short.

#include <openssl/x509v3.h>

#include <map>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/tls/certificate.h"
#include "base/tls/openssl.h"
#include "base/tls/peer_names.h"
#include "base/tls/tls_files.h"
#include "client/quorumctl/cli/certificate_text.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/security/secret_command.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kCertsRotateHelp[] = R"(Replace the certificate and the CA of a Kubernetes Secret.

Examples:
  quorumctl certs rotate quorum-tls --config-map=quorum-ca --cluster-id=quorum

Steps:
  - The Secret and the ConfigMaps get a new CA in addition to the old one.
  - After --pause, the nodes get a certificate of the new CA for ten years.
  - After another --pause, the old CA is removed. Client certificates of that CA stop working.

The Helm chart runs this in a pod. Each client must read the new ca.crt during the first pause. The
key of the new CA is discarded. After an interruption, the same command resumes.)";

constexpr char kRotating[] = "replace the certificate";

std::string NextKey(const char* file) { return absl::StrCat("next.", file); }

void Promote(const char* file, KubeObject* secret) {
  secret->data[file] = secret->ValueOf(NextKey(file));
  secret->data.erase(NextKey(file));
}

struct CertsRotate : IssuingSecretCommand {
  std::vector<std::string> spaces = {""};
  Duration pause = {};

  void Declare(Options& options) override {
    IssuingSecretCommand::Declare(options);
    DeclareKubeName(options, "--namespace", &spaces,
                    "Another namespace with the ConfigMap; may be repeated");
    options.Time("--pause", &pause, "The time for nodes and clients to get each step's files")
        .Default("10m");
  }

  // The nodes would reject each other if the new certificate named another cluster.
  absl::Status CheckOld(const KubeObject& stored) const {
    if (absl::Status status = CheckAuthorities(stored); !status.ok()) return status;
    const auto chain = tls::ParseCertificates(stored.ValueOf(tls::kCertificateFile));
    const std::string uri = tls::SharedNodeUri(cluster_id);
    if (chain.ok() && absl::c_linear_search(chain->front().names.uris, uri))
      return absl::OkStatus();
    return BadInput("the Secret ", secret.name, " has no tls.crt with the name ", uri);
  }

  // Changes `stored` to the next step, and returns the description of that step.
  const char* Advance(KubeObject* stored) const {
    if (stored->data.contains(NextKey(tls::kCertificateFile))) {
      Promote(tls::kCertificateFile, stored);
      Promote(tls::kKeyFile, stored);
      return "step 2 of 3: the nodes have a certificate of the new CA";
    }
    if (stored->data.contains(NextKey(tls::kAuthoritiesFile))) {
      Promote(tls::kAuthoritiesFile, stored);
      return "step 3 of 3: the old CA is removed";
    }
    const auto chain = tls::ReadX509s(stored->ValueOf(tls::kCertificateFile));
    const auto old = tls::ReadX509s(stored->ValueOf(tls::kAuthoritiesFile));
    std::map<std::string, std::string> files = IssueFiles();
    std::string both = files[tls::kAuthoritiesFile];
    for (const tls::OwnedX509& authority : *old) {
      both += PemOf(*authority);
      // The bundle may have a further CA, for client certificates.
      if (X509_check_issued(authority.get(), chain->back().get()) != X509_V_OK) {
        files[tls::kAuthoritiesFile] += PemOf(*authority);
      }
    }
    stored->data[tls::kAuthoritiesFile] = both;
    for (const auto& [file, content] : files) stored->data[NextKey(file.c_str())] = content;
    return "step 1 of 3: the old and the new CA are trusted";
  }

  ExitCode Run(Session& session) override {
    const auto fail = [&session](const absl::Status& status) {
      return session.Abort(ExitCode::kFailed, kRotating, std::string(status.message()),
                           "fix the cause; the same command then resumes");
    };
    const auto has_begun = [](const KubeObject& stored) {
      return stored.data.contains(NextKey(tls::kAuthoritiesFile));
    };
    absl::StatusOr<KubeObject> stored = kube.Get(secret);
    if (!stored.ok()) return fail(stored.status());
    if (const absl::Status status = CheckOld(*stored); !status.ok()) {
      return session.Abort(ExitCode::kRefused, kRotating, std::string(status.message()),
                           "check the name of the Secret, and --cluster-id");
    }
    do {
      if (const absl::Status sent = Publish(*stored, spaces, session); !sent.ok())
        return fail(sent);
      if (has_begun(*stored)) PauseFor(pause);
      const char* const step = Advance(&*stored);
      // The last update of the Secret ends the command, because a retry after it would begin again.
      const absl::Status sent =
          has_begun(*stored) ? absl::OkStatus() : Publish(*stored, spaces, session);
      stored = sent.ok() ? kube.Apply(*stored) : sent;
      if (!stored.ok()) return fail(stored.status());
      session.Tell({{"step", step}}, step);
    } while (has_begun(*stored));
    return ExitCode::kDone;
  }
};

const Verb<CertsRotate> kCertsRotate("certs rotate", kCertsRotateHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
