// The commands of quorumctl for certificates, access and contexts, as values. See command_line.h.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/credentials.h"
#include "quorum/v1/admin.pb.h"
#include "service/base/time.h"

namespace quorum::client::quorumctl {

// How to reach a cluster. A context is a connection with a name.
struct Connection {
  // As in --bootstrap; empty: the default.
  std::string bootstrap = {};
  CredentialOptions credentials = {};
  bool direct = false;
};

// The owner of a certificate.
struct Holder {
  // The name of a client. Empty: a node.
  std::string client = {};
  // 0: all nodes.
  int32_t node = 0;
  // The DNS names and IP addresses of a node. Empty: those of the certificate that is renewed.
  std::vector<std::string> hosts = {};
};

// `certs init`, `certs node` or `certs client`.
struct CertsIssue {
  std::string dir;
  // Present for `certs init`, which also makes the CA.
  std::optional<std::string> cluster_id = {};
  std::vector<Holder> holders = {};
  int32_t days = 0;
  bool renew = false;
};

struct CertsCheck {
  std::string dir;
  // "node", "client" or "client-port". Empty: the certificate decides.
  std::string use = {};
};

// `access grant`, `access revoke`, `token delete`, `quota set` or `quota delete`.
struct AccessChange {
  // It has one entry.
  v1::AlterAccessRequest change;
};

struct AccessList {};

struct AccessWhoami {};

struct AccessApply {
  // "-" is standard input.
  std::string file;
  bool prune = false;
  bool prune_tokens = false;
  bool dry_run = false;
};

struct TokenNew {};

struct TokenCreate {
  std::string name;
  std::optional<Duration> lifetime;
};

struct ContextVerb {
  enum class Action { kSet, kUse, kList, kDelete };

  Action action = Action::kList;
  std::string name = {};
  // For kSet.
  Connection connection = {};
};

}  // namespace quorum::client::quorumctl
