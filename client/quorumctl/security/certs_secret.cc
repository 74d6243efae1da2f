// `quorumctl certs secret`, and `certs export`, which brings a deleted Secret back.
//
// The apiserver creates an object only if it is absent, and the ConfigMap is made from the stored
// Secret. So runs that overlap, or that end halfway, agree on one CA. The ConfigMap is read first
// and created last. If it exists without the Secret, clients therefore trust a CA whose Secret was
// deleted, and a new one would lock them out.

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/tls/certificate.h"
#include "base/tls/openssl.h"
#include "base/tls/tls_files.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/security/secret_command.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kCertsSecretHelp[] = R"(Create a Kubernetes Secret with a certificate for all nodes.

Examples:
  quorumctl certs secret quorum-tls --config-map=quorum-ca --cluster-id=quorum

The Helm chart runs this in a pod whose service account may create and get both objects. Objects
that exist stay unchanged, and the command refuses if only the ConfigMap exists. The certificate is
valid for ten years. The key of its new CA is discarded, so nobody can issue another certificate,
and clients use tokens.)";

constexpr char kCertsExportHelp[] = R"(Print a TLS directory as a Kubernetes Secret, with its key.

Examples:
  quorumctl certs export quorum-tls --dir=/etc/quorum-tls | kubectl create -f -

A running pod keeps the files of a deleted Secret, so this command can bring that Secret back.)";

constexpr char kCreatingSecret[] = "create the Secret and the ConfigMap";

// Either bundle may have further CAs during a CA rotation.
bool ShareAuthority(const std::string& first, const std::string& second) {
  const auto ours = tls::ReadX509s(first);
  const auto theirs = tls::ReadX509s(second);
  if (!ours.ok() || !theirs.ok()) return false;
  for (const tls::OwnedX509& one : *ours) {
    for (const tls::OwnedX509& other : *theirs) {
      if (X509_cmp(one.get(), other.get()) == 0) return true;
    }
  }
  return false;
}

struct CertsSecret : IssuingSecretCommand {
  ExitCode Run(Session& session) override;

  // Returns the stored object. Unless `found` exists, it gets `data`, and is created.
  absl::StatusOr<KubeObject> Ensure(KubeObject found, std::map<std::string, std::string> data,
                                    const Session& session) const {
    absl::StatusOr<KubeObject> stored = found;
    bool created = false;
    if (!found.exists) {
      found.data = std::move(data);
      stored = kube.Create(found);
      created = stored.ok();
      if (absl::IsAlreadyExists(stored.status())) stored = kube.Get(found);
    }
    if (!stored.ok()) return stored;
    session.Tell({{"object", found.Path()}, {"created", created}},
                 absl::StrCat(created ? "created " : "kept ", found.Path()));
    return stored;
  }

  void WarnOfMissingHosts(const KubeObject& stored, const Session& session) const {
    std::vector<std::string> missing;
    for (const std::string& host : nodes.hosts) {
      if (!tls::MatchesHost(stored.ValueOf(tls::kCertificateFile), host)) missing.push_back(host);
    }
    if (missing.empty()) return;
    session.Warn(absl::StrCat("the certificate lacks the names ", absl::StrJoin(missing, ", "),
                              "; if clients need them, follow \"Renew the certificate\" in "
                              "deploy/README.md"));
  }
};

ExitCode CertsSecret::Run(Session& session) {
  const auto fail = [&session](const absl::Status& status) {
    return session.Abort(ExitCode::kFailed, kCreatingSecret, std::string(status.message()),
                         "fix the cause, and run the command again");
  };
  absl::StatusOr<KubeObject> trusted = kube.Get({KubeObject::Kind::kConfigMap, config_map});
  if (!trusted.ok()) return fail(trusted.status());
  absl::StatusOr<KubeObject> stored = kube.Get(secret);
  if (!stored.ok()) return fail(stored.status());
  if (!stored->exists && trusted->exists) {
    return session.Abort(
        ExitCode::kRefused, kCreatingSecret,
        absl::StrCat("the Secret ", secret.name, " is missing, and a new CA would lock out the ",
                     "clients that trust the ConfigMap ", config_map),
        "restart no pod, and follow \"Bring a deleted Secret back\" in deploy/README.md");
  }
  stored = Ensure(*stored, IssueFiles(), session);
  if (!stored.ok()) return fail(stored.status());
  if (const absl::Status status = CheckAuthorities(*stored); !status.ok()) {
    return session.Abort(ExitCode::kRefused, kCreatingSecret, std::string(status.message()),
                         "add that key, or choose another name");
  }
  WarnOfMissingHosts(*stored, session);
  const std::string authorities = stored->ValueOf(tls::kAuthoritiesFile);
  trusted = Ensure(*trusted, {{tls::kAuthoritiesFile, authorities}}, session);
  if (!trusted.ok()) return fail(trusted.status());
  if (ShareAuthority(authorities, trusted->ValueOf(tls::kAuthoritiesFile))) return ExitCode::kDone;
  return session.Abort(
      ExitCode::kRefused, kCreatingSecret,
      absl::StrCat("the ConfigMap ", config_map, " has no CA of the Secret ", secret.name),
      "delete the ConfigMap if the Secret is right, and run the command again");
}

struct CertsExport : Command {
  KubeObject secret{KubeObject::Kind::kSecret, ""};
  std::string dir;

  void Declare(Options& options) override {
    DeclareKubeName(options, "SECRET", &secret.name, "The name of the Secret").Required();
    options.NonEmpty("--dir", &dir, "A directory for --tls-dir").Path().Required();
  }
  bool NeedsCluster() const override { return false; }

  ExitCode Run(Session& session) override {
    for (const char* name : {tls::kAuthoritiesFile, tls::kCertificateFile, tls::kKeyFile}) {
      const absl::StatusOr<std::string> content =
          tls::ReadCredentialFile(absl::StrCat(dir, "/", name));
      if (!content.ok()) {
        return session.Abort(ExitCode::kFailed, "export " + dir,
                             std::string(content.status().message()),
                             "name a directory with ca.crt, tls.crt and tls.key");
      }
      secret.data[name] = *content;
    }
    return session.Show(secret.Manifest(), Line(secret.Manifest()));
  }
};

const Verb<CertsSecret> kCertsSecret("certs secret", kCertsSecretHelp);
const Verb<CertsExport> kCertsExport("certs export", kCertsExportHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
