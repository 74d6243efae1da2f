// `quorumctl certs init`, `certs node` and `certs client`. All checks come before the first write.

#include <sys/stat.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/text/shown.h"
#include "base/tls/certificate.h"
#include "base/tls/tls_files.h"
#include "client/quorumctl/cli/certificate_text.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/security/authority.h"
#include "client/quorumctl/security/holder_names.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kCertsHelp[] = R"(Issue and check mTLS certificates. This needs no cluster.

Examples:
  quorumctl certs init --dir=pki --cluster-id=demo --node=1=host1 --node=2=host2 --node=3=host3
  quorumctl certs client shop --dir=pki
  quorumctl certs check pki/shop

These commands write P-256 keys with mode 0600.)";

constexpr char kCertsInitHelp[] = R"(Create a CA, and certificates for the nodes and cn:admin.

Examples:
  quorumctl certs init --dir=pki --cluster-id=demo --node=1=host1 --node=2=host2 --node=3=host3
  quorumctl certs init --dir=pki --cluster-id=demo --node=1=host1,10.0.0.1 --renew

pki/node-N and pki/admin are directories for --tls-dir. Keep pki/ca/ca.key off the nodes: it can
sign a node certificate, which has full access. The CA is valid for ten years; --renew keeps it.)";

constexpr char kCertsNodeHelp[] = R"(Issue a certificate for one node, or one for all nodes.

Examples:
  quorumctl certs node 4 --host=host4 --host=10.0.0.4 --dir=pki
  quorumctl certs node --shared --host='*.quorum.shop.svc' --dir=pki
  quorumctl certs node 4 --dir=pki --renew

The files go to pki/node-N, or with --shared to pki/nodes. The certificate also has the DNS name
quorum, for --tls-server-name. --renew without --host keeps the hosts. With --shared, the default
of --days is 3650. No certificate outlives its CA.)";

constexpr char kCertsClientHelp[] = R"(Issue a client certificate for the principal cn:NAME.

Examples:
  quorumctl certs client shop --dir=pki
  quorumctl certs client shop --dir=pki --renew --days=30

The files go to pki/NAME. The principal has no access until access grant gives it a role.)";

constexpr char kMakeCertificates[] = "issue certificates";

struct CertsIssue : Command {
  std::string dir;
  int32_t days = 0;
  bool renew = false;
  // Present for `certs init`, which also creates the CA.
  std::optional<std::string> cluster_id;
  // Filled by Check.
  std::vector<Holder> holders;

  void Declare(Options& options) override {
    options.NonEmpty("--dir", &dir, "The directory of the CA and all certificates")
        .Path()
        .Required();
    options.Number("--days", &days, 1, 3650, "The certificates' lifetime").Default("365");
    options.Flag("--renew", &renew, "Replace existing certificates and their keys");
  }
  bool NeedsCluster() const override { return false; }
  ExitCode Run(Session& session) override;
};

bool PathExists(const std::string& path) {
  struct stat facts = {};
  return lstat(path.c_str(), &facts) == 0;
}

class Issuing {
 public:
  Issuing(const CertsIssue& command, const Session& session)
      : command_(command), session_(session), ca_(command.dir + "/ca") {}

  ExitCode Run() const {
    const bool has_ca = PathExists(ca_ + "/ca.key") || PathExists(ca_ + "/ca.crt");
    if (const std::string taken = FindTaken(has_ca); !taken.empty()) {
      return Refuse(
          taken + " exists",
          "replace the certificates with --renew, which keeps the CA, or use another --dir");
    }
    const bool makes_ca = command_.cluster_id.has_value() && !has_ca;
    const absl::StatusOr<KeyPair> ca = makes_ca ? Authority::Make(*command_.cluster_id) : ReadCa();
    const absl::StatusOr<Authority> authority = ca.ok() ? Authority::Of(*ca) : ca.status();
    if (!authority.ok()) {
      return Refuse(absl::StrCat("the CA in ", ca_, ": ", authority.status().message()),
                    "point --dir at the output of quorumctl certs init, or create a new CA");
    }
    const std::string& cluster_id = authority->cluster_id();
    if (command_.cluster_id.value_or(cluster_id) != cluster_id) {
      return Refuse(absl::StrCat("the CA in ", ca_, " belongs to the cluster \"", cluster_id, "\""),
                    "correct --cluster-id, or use another --dir");
    }
    std::vector<Holder> holders = command_.holders;
    for (Holder& holder : holders) {
      if (!holder.client.empty()) continue;
      if (cluster_id.empty()) {
        return Refuse("the CA is not from quorumctl certs init, so it has no cluster id",
                      "issue the node certificates with that CA's own tools");
      }
      if (const absl::Status kept = KeepHosts(&holder); !kept.ok()) {
        return Refuse(absl::StrCat("cannot read the previous hosts: ", kept.message()),
                      "pass --host");
      }
    }
    std::optional<Error> error;
    if (makes_ca) error = Write(ca_, "ca", *ca, "");
    for (const Holder& holder : holders) {
      if (error.has_value()) break;
      error =
          Write(FolderOf(holder), "tls", authority->Issue(holder, command_.days), ca->certificate);
    }
    if (!error.has_value()) return ExitCode::kDone;
    return session_.GiveUp(kMakeCertificates, *error, "fix the cause, and retry with --renew");
  }

 private:
  std::string FolderOf(const Holder& holder) const {
    return absl::StrCat(command_.dir, "/", HolderName(holder));
  }

  // The first folder that the command would overwrite without being allowed to.
  std::string FindTaken(bool has_ca) const {
    if (command_.renew) return "";
    if (has_ca && command_.cluster_id.has_value()) return ca_;
    for (const Holder& holder : command_.holders) {
      const std::string folder = FolderOf(holder);
      if (PathExists(folder + "/tls.key") || PathExists(folder + "/tls.crt")) return folder;
    }
    return "";
  }

  absl::StatusOr<KeyPair> ReadCa() const {
    const absl::StatusOr<std::string> certificate = tls::ReadCredentialFile(ca_ + "/ca.crt");
    if (!certificate.ok()) return certificate.status();
    const absl::StatusOr<std::string> key = tls::ReadCredentialFile(ca_ + "/ca.key");
    if (!key.ok()) return key.status();
    return KeyPair{*certificate, *key};
  }

  absl::Status KeepHosts(Holder* holder) const {
    if (!holder->hosts.empty()) return absl::OkStatus();
    const absl::StatusOr<std::string> pem = tls::ReadCredentialFile(FolderOf(*holder) + "/tls.crt");
    if (!pem.ok()) return pem.status();
    const auto old = tls::ParseCertificates(*pem);
    if (!old.ok()) return BadInput("tls.crt ", old.status().message());
    tls::Names names = old->front().names;
    names.uris.clear();
    absl::StatusOr<std::vector<std::string>> hosts = ParseHosts(AlternativeNames(names));
    if (!hosts.ok()) return hosts.status();
    holder->hosts = *std::move(hosts);
    return absl::OkStatus();
  }

  // A node that reads the folder in between finds that key and certificate differ, and waits.
  std::optional<Error> Write(const std::string& folder, const std::string& stem,
                             const KeyPair& pair, const std::string& authorities) const {
    const std::string path = absl::StrCat(folder, "/", stem);
    std::optional<Error> error = MakeFolder(folder);
    if (!error.has_value() && !authorities.empty()) {
      error = ReplaceFile(folder + "/ca.crt", authorities, File::Mode::kWrite);
    }
    if (!error.has_value()) error = ReplaceFile(path + ".key", pair.key, File::Mode::kWritePrivate);
    if (!error.has_value())
      error = ReplaceFile(path + ".crt", pair.certificate, File::Mode::kWrite);
    if (error.has_value()) return error;
    const int64_t end_ms = tls::ParseCertificates(pair.certificate)->front().validity.end_ms;
    session_.Tell({{"dir", folder}, {"expireTime", tls::ShownTime(end_ms)}},
                  absl::StrCat("wrote ", folder, ", which ", ExpiryText(end_ms)));
    return std::nullopt;
  }

  ExitCode Refuse(const std::string& why, const std::string& advice) const {
    return session_.Abort(ExitCode::kRefused, kMakeCertificates, why, advice);
  }

  const CertsIssue& command_;
  const Session& session_;
  const std::string ca_;
};

ExitCode CertsIssue::Run(Session& session) { return Issuing(*this, session).Run(); }

struct CertsInit : CertsIssue {
  std::vector<std::string> nodes;

  void Declare(Options& options) override {
    options.Name("--cluster-id", &cluster_id, "The cluster id, as for quorumd format").Required();
    options.Text("--node", &nodes, "A node and its hosts: ID=HOST,...; may be repeated");
    CertsIssue::Declare(options);
  }
  std::string Check(const Globals&) override {
    std::set<int32_t> seen;
    for (const std::string& word : nodes) {
      const size_t equals = word.find('=');
      int32_t node = 0;
      if (equals == word.npos || !absl::SimpleAtoi(word.substr(0, equals), &node) || node < 1) {
        return absl::StrCat("--node: \"", text::Shown(word), "\" is not ID=HOST, such as 1=host1");
      }
      const absl::StatusOr<std::vector<std::string>> hosts = ParseHosts({word.substr(equals + 1)});
      if (!hosts.ok()) return absl::StrCat("--node: ", hosts.status().message());
      if (!seen.insert(node).second) return absl::StrCat("--node names ", node, " twice");
      holders.push_back({"", node, *hosts});
    }
    holders.push_back({"admin"});
    return "";
  }
};

struct CertsNode : CertsIssue {
  int32_t node = 0;
  bool shared = false;
  std::vector<std::string> lists;

  void Declare(Options& options) override {
    options.Node("NODE", &node, "The node's id").Excludes("--shared");
    options.Flag("--shared", &shared, "One certificate for all nodes");
    options.Text("--host", &lists, "A DNS name or IP address of the node; may be repeated");
    CertsIssue::Declare(options);
  }
  std::string Check(const Globals& globals) override {
    if (node == 0 && !shared) return "certs node needs the id of a node, or --shared";
    if (shared && !globals.given.contains("--days")) days = kSharedCertificateDays;
    if (lists.empty() && !renew) return "certs node needs --host";
    const absl::StatusOr<std::vector<std::string>> hosts = ParseHosts(lists);
    if (!hosts.ok()) return absl::StrCat("--host: ", hosts.status().message());
    holders.push_back({"", node, *hosts});
    return "";
  }
};

struct CertsClient : CertsIssue {
  std::string name;

  void Declare(Options& options) override {
    options.Text("NAME", &name, "The common name").Required();
    CertsIssue::Declare(options);
  }
  std::string Check(const Globals&) override {
    holders.push_back({std::string(absl::StripPrefix(name, "cn:"))});
    return FindClientNameFault(holders[0].client);
  }
};

const VerbGroup kCertsGroup("certs", kCertsHelp,
                            "init node client check secret rotate publish export");
const Verb<CertsInit> kCertsInit("certs init", kCertsInitHelp);
const Verb<CertsNode> kCertsNode("certs node", kCertsNodeHelp);
const Verb<CertsClient> kCertsClient("certs client", kCertsClientHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
