// Contexts: named connection settings in a per-user file, as in kubectl. The file holds paths, and
// never a secret.
//
//   {"current": "dev", "contexts": {"dev": {"bootstrap": "127.0.0.1:7101", "tlsDir":
//   "/pki/admin"}}}
//
// Thread: the main thread.

#pragma once

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "client/credentials.h"
#include "client/quorumctl/cli/options.h"

namespace quorum::client::quorumctl {

// How to reach a cluster. A context is a connection with a name.
struct Connection {
  // As in --bootstrap; empty: the default.
  std::string bootstrap = {};
  CredentialOptions credentials = {};
  // --direct: call only the bootstrap addresses, not those that the nodes advertise.
  bool direct = false;
};

struct Contexts {
  // Empty: none.
  std::string current;
  std::map<std::string, Connection> by_name;
  // Why the file could not be looked for. Empty if it was read, or does not exist.
  std::string unreachable;

  // NOT_FOUND names the contexts that exist.
  absl::StatusOr<Connection> Find(const std::string& name) const;
};

// quorum/contexts.json in $XDG_CONFIG_HOME, or else in ~/.config. Empty without both variables.
std::string ContextsPath();

// A missing file has no contexts. An error names the file.
absl::StatusOr<Contexts> ReadContexts();

// Declares the global options that ChooseConnection reads.
void DeclareConnection(Options& options);

// Those options among `flags`, for a shell: " --bootstrap=host1:7101 --tls".
std::string ConnectionWords(const std::map<std::string, std::string>& flags);

// Chooses the connection from the flags, the QUORUM_ variables and a context. `flags` has the value
// of each flag that was given, by its name with the dashes.
//
// A flag overrides its environment variable, which overrides the context. But a token must not leak
// to another cluster. So --context ignores all variables, --bootstrap ignores QUORUM_CONTEXT, and
// the current context applies only without both --bootstrap and QUORUM_BOOTSTRAP.
absl::StatusOr<Connection> ChooseConnection(const std::map<std::string, std::string>& flags);

// The same from the flags alone.
absl::StatusOr<Connection> ConnectionOfFlags(const std::map<std::string, std::string>& flags);

}  // namespace quorum::client::quorumctl
