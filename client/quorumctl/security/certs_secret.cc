// `quorumctl certs secret`. The apiserver creates an object only if it is absent, and the ConfigMap
// is made from the stored Secret. So runs that overlap, or that end halfway, agree on one CA.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/http/apiserver.h"
#include "base/net/address.h"
#include "base/tls/openssl.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/security/authority.h"
#include "client/quorumctl/security/holder_names.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kCertsSecretHelp[] = R"(Create a Kubernetes Secret with a certificate for all nodes.

Examples:
  quorumctl certs secret quorum-tls --config-map=quorum-ca --cluster-id=quorum

The Helm chart runs this in a pod whose service account may create and get both objects. Objects
that exist stay unchanged. The certificate is valid for ten years. The key of its new CA is
discarded, so nobody can issue another certificate, and clients use tokens.)";

constexpr char kCreatingSecret[] = "create the Secret and the ConfigMap";
constexpr int32_t kSecretDays = 3650;

std::optional<std::string> ParseObjectName(const std::string& text) {
  return http::IsKubernetesName(text) ? std::optional(text) : std::nullopt;
}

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

struct CertsSecret : Command {
  std::string secret;
  std::string config_map;
  std::string cluster_id;
  std::vector<std::string> lists;
  Address apiserver;
  std::string account_dir;
  // Filled by Check.
  Holder nodes;

  void Declare(Options& options) override {
    constexpr char kName[] = "a name of lower-case letters, digits, - and .";
    options.Value("SECRET", &secret, ParseObjectName, kName, "The Secret for the nodes").Required();
    options
        .Value("--config-map", &config_map, ParseObjectName, kName,
               "The ConfigMap with the Secret's ca.crt, for clients")
        .Required();
    options.Name("--cluster-id", &cluster_id, "The cluster id, as for quorumd format").Required();
    options.Text("--host", &lists, "A DNS name or IP address of the nodes; may be repeated");
    options.Value("--kube-api", &apiserver, ParseHttpsUrl, "https://HOST:PORT", "The apiserver")
        .Default("https://kubernetes.default.svc");
    options.NonEmpty("--kube-account-dir", &account_dir, "The service account's files")
        .Path()
        .Default(http::kAccountDir);
  }
  std::string Check(const Globals&) override {
    const absl::StatusOr<std::vector<std::string>> hosts = ParseHosts(lists);
    if (!hosts.ok()) return absl::StrCat("--host: ", hosts.status().message());
    nodes.hosts = *hosts;
    return "";
  }
  bool NeedsCluster() const override { return false; }
  ExitCode Run(Session& session) override;

  // Creates the object unless it exists, and returns the stored value of its key ca.crt. The object
  // has no labels and no owner, so that no uninstall or sync deletes it.
  absl::StatusOr<std::string> Ensure(const std::string& resource, const std::string& name,
                                     const Json& data, const Session& session) const {
    const std::string path = absl::StrCat(resource, "/", name);
    absl::StatusOr<http::HttpReply> reply = http::CallNamespace(apiserver, account_dir, path);
    if (reply.ok() && reply->status == 404) {
      const Json object = {{"metadata", {{"name", name}}}, {"data", data}};
      reply = http::CallNamespace(apiserver, account_dir, resource, object.dump());
    }
    if (reply.ok() && reply->status == 409)
      reply = http::CallNamespace(apiserver, account_dir, path);
    if (!reply.ok()) return reply.status();
    const bool created = reply->status == 201;
    if (!created && reply->status != 200) {
      return absl::UnavailableError(
          http::ExplainApiRefusal(*reply, absl::StrCat("a Role to get and create ", path).c_str()));
    }
    session.Tell({{"object", path}, {"created", created}},
                 absl::StrCat(created ? "created " : "kept ", path));
    return http::TextInJson(reply->body, "/data/ca.crt");
  }
};

ExitCode CertsSecret::Run(Session& session) {
  const auto fail = [&session](const absl::Status& status) {
    return session.Abort(ExitCode::kFailed, kCreatingSecret, std::string(status.message()),
                         "fix the cause, and run the command again");
  };
  const KeyPair ca = Authority::Make(cluster_id);
  const KeyPair pair = Authority::Of(ca)->Issue(nodes, kSecretDays);
  const Json files = {{"ca.crt", absl::Base64Escape(ca.certificate)},
                      {"tls.crt", absl::Base64Escape(pair.certificate)},
                      {"tls.key", absl::Base64Escape(pair.key)}};
  const absl::StatusOr<std::string> stored = Ensure("secrets", secret, files, session);
  if (!stored.ok()) return fail(stored.status());
  std::string authorities;
  if (!absl::Base64Unescape(*stored, &authorities) || !tls::ReadX509s(authorities).ok()) {
    return session.Abort(ExitCode::kRefused, kCreatingSecret,
                         absl::StrCat("the Secret ", secret, " has no ca.crt with a certificate"),
                         "add that key, or choose another name");
  }
  const absl::StatusOr<std::string> trusted =
      Ensure("configmaps", config_map, {{"ca.crt", authorities}}, session);
  if (!trusted.ok()) return fail(trusted.status());
  if (ShareAuthority(authorities, *trusted)) return ExitCode::kDone;
  return session.Abort(
      ExitCode::kRefused, kCreatingSecret,
      absl::StrCat("the ConfigMap ", config_map, " has no CA of the Secret ", secret),
      "delete the ConfigMap if the Secret is right, and run the command again");
}

const Verb<CertsSecret> kCertsSecret("certs secret", kCertsSecretHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
