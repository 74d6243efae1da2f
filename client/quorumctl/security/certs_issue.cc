// `quorumctl certs init`, `certs node` and `certs client`. All checks come before the first write.

#include <sys/stat.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/security/authority.h"
#include "client/quorumctl/cli/certificate_text.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/security/holders.h"
#include "client/quorumctl/cli/verbs.h"
#include "service/base/tls/certificate.h"
#include "service/base/tls/tls_files.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kMakeCertificates[] = "make certificates";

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
          "replace the certificates with --renew, which keeps the CA, or name another --dir");
    }
    const bool makes_ca = command_.cluster_id.has_value() && !has_ca;
    const absl::StatusOr<KeyPair> ca = makes_ca ? Authority::Make(*command_.cluster_id) : ReadCa();
    const absl::StatusOr<Authority> authority = ca.ok() ? Authority::Of(*ca) : ca.status();
    if (!authority.ok()) {
      return Refuse(absl::StrCat("the CA in ", ca_, ": ", authority.status().message()),
                    "name the folder of quorumctl certs init in --dir, or make a new one");
    }
    const std::string& cluster_id = authority->cluster_id();
    if (command_.cluster_id.value_or(cluster_id) != cluster_id) {
      return Refuse(absl::StrCat("the CA in ", ca_, " is that of the cluster \"", cluster_id, "\""),
                    "correct --cluster-id, or name another --dir");
    }
    std::vector<Holder> holders = command_.holders;
    for (Holder& holder : holders) {
      if (!holder.client.empty()) continue;
      if (cluster_id.empty()) {
        return Refuse("the CA is not from quorumctl certs init, so it names no cluster",
                      "make the nodes' certificates with the tool of that CA");
      }
      if (const absl::Status kept = KeepHosts(&holder); !kept.ok()) {
        return Refuse(absl::StrCat("the hosts are not known: ", kept.message()), "give --host");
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
    return session_.GiveUp(kMakeCertificates, *error,
                           "remove the cause, and repeat it with --renew");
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
    if (!old.ok())
      return absl::InvalidArgumentError(absl::StrCat("tls.crt ", old.status().message()));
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
    session_.Explain(absl::StrCat(kMakeCertificates, ": refused, nothing was changed"), why,
                     advice);
    return ExitCode::kRefused;
  }

  const CertsIssue& command_;
  const Session& session_;
  const std::string ca_;
};

}  // namespace

ExitCode RunVerb(const CertsIssue& command, Session& session) {
  return Issuing(command, session).Run();
}

}  // namespace quorum::client::quorumctl
