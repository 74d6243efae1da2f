// `quorumctl context`.

#include <filesystem>
#include <optional>
#include <string>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/contexts.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

Json ContextsJson(const Contexts& contexts) {
  Json list = Json::object();
  for (const auto& [name, connection] : contexts.by_name) {
    const CredentialOptions& files = connection.credentials;
    list[name] = {{"bootstrap", connection.bootstrap}, {"tls", files.tls},
                  {"tlsDir", files.tls_dir},           {"tlsServerName", files.tls_server_name},
                  {"tokenFile", files.token_file},     {"direct", connection.direct}};
  }
  return {{"current", contexts.current}, {"contexts", list}};
}

std::string ContextsTable(const Contexts& contexts) {
  Table table({"CURRENT", "NAME", "BOOTSTRAP", "TLS", "SERVER NAME", "TOKEN FILE"});
  for (const auto& [name, connection] : contexts.by_name) {
    const CredentialOptions& files = connection.credentials;
    const std::string tls = files.tls_dir.empty() && files.tls ? "system" : files.tls_dir;
    table.AddRow({name == contexts.current ? "*" : "", text::Escaped(name),
                  text::Escaped(connection.bootstrap) + (connection.direct ? " (direct)" : ""),
                  text::Escaped(tls), text::Escaped(files.tls_server_name),
                  text::Escaped(files.token_file)});
  }
  return table.ToString();
}

// The context will be used in other working directories.
absl::StatusOr<Connection> WithAbsolutePaths(Connection connection) {
  CredentialOptions& files = connection.credentials;
  // This also keeps a token that was typed in place of its path out of the file.
  if (const auto loaded = Credentials::Load(files); !loaded.ok()) return loaded.status();
  for (std::string* path : {&files.tls_dir, &files.token_file}) {
    std::error_code error;
    if (!path->empty()) *path = std::filesystem::absolute(*path, error).string();
    if (error) return absl::UnavailableError("the working directory: " + error.message());
    if (!text::IsUtf8(*path)) return absl::InvalidArgumentError("a path must be UTF-8");
  }
  return connection;
}

struct ContextVerb : Command {
  enum class Action { kSet, kUse, kList, kDelete };

  explicit ContextVerb(Action chosen) : action(chosen) {}

  const Action action;
  std::string name;
  // For kSet.
  Connection connection;

  void Declare(Options& options) override {
    if (action != Action::kList) options.Name("CONTEXT", &name, "The context").Required();
  }
  std::string Check(const Globals& globals) override {
    if (action != Action::kSet) return "";
    const absl::StatusOr<Connection> given = ConnectionOfFlags(globals.given);
    if (!given.ok()) return std::string(given.status().message());
    connection = *given;
    return connection.bootstrap.empty() ? "context set needs --bootstrap" : "";
  }
  bool NeedsCluster() const override { return false; }
  ExitCode Run(Session& session) override;
  // Returns the line for the user.
  absl::StatusOr<std::string> Change(Contexts* contexts) const;
};

absl::StatusOr<std::string> ContextVerb::Change(Contexts* contexts) const {
  if (action == Action::kSet) {
    const absl::StatusOr<Connection> saved = WithAbsolutePaths(connection);
    if (!saved.ok()) return saved.status();
    if (contexts->by_name.empty()) contexts->current = name;
    contexts->by_name[name] = *saved;
    return absl::StrCat("context ", name, " is set",
                        contexts->current == name
                            ? ", and is the current one"
                            : "; to switch to it, run: " + Suggest("context use", {name}));
  }
  if (const auto found = contexts->Find(name); !found.ok()) return found.status();
  if (action == Action::kUse) {
    contexts->current = name;
    return absl::StrCat("context ", name, " is the current one");
  }
  contexts->by_name.erase(name);
  if (contexts->current == name) contexts->current.clear();
  return absl::StrCat("context ", name, " is deleted");
}

ExitCode ContextVerb::Run(Session& session) {
  const bool lists = action == Action::kList;
  const std::string what = lists ? "list contexts" : "change context " + name;
  const std::string path = ContextsPath();
  if (path.empty()) {
    return session.Abort(ExitCode::kFailed, what, "there is no directory for the contexts file",
                         "set XDG_CONFIG_HOME or HOME");
  }
  const std::string folder = std::filesystem::path(path).parent_path().string();
  std::optional<File> lock;
  if (!lists) {
    Result<File> opened = LockFolder(folder);
    if (!opened.ok()) {
      return session.GiveUp(what, opened.error(), "retry, or change XDG_CONFIG_HOME");
    }
    lock.emplace(std::move(opened.value()));
  }
  absl::StatusOr<Contexts> contexts = ReadContexts();
  if (!contexts.ok()) {
    return session.Abort(ExitCode::kFailed, what, std::string(contexts.status().message()),
                         "correct or delete that file");
  }
  if (lists && !contexts->unreachable.empty()) session.Warn(contexts->unreachable);
  if (lists) return session.Show(ContextsJson(*contexts), ContextsTable(*contexts));
  const absl::StatusOr<std::string> done = Change(&*contexts);
  if (!done.ok()) {
    const bool sets = action == Action::kSet;
    session.Explain(what + ": failed, nothing was changed", std::string(done.status().message()),
                    sets ? "pass valid credential files" : "quorumctl context list");
    return sets ? ExitCode::kUsage : ExitCode::kNotFound;
  }
  // The file may be a link into a repository of dot files.
  std::error_code ignored;
  const std::filesystem::path target = std::filesystem::canonical(path, ignored);
  const std::string text =
      ContextsJson(*contexts).dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
  if (const auto error =
          ReplaceFile(target.empty() ? path : target.string(), text, File::Mode::kWritePrivate)) {
    return session.GiveUp(what, *error, "set XDG_CONFIG_HOME to a writable directory");
  }
  return session.Done({{"name", name}, {"current", contexts->current}}, *done);
}

const VerbGroup kContextGroup("context", R"(Save the connection flags of a cluster under a name.

Examples:
  quorumctl context set prod --bootstrap=host1:7101 --tls-dir=pki/admin
  quorumctl context use prod

The file is $XDG_CONFIG_HOME/quorum/contexts.json, by default in ~/.config. It holds paths, never
secrets. The current context is ignored if --bootstrap or QUORUM_BOOTSTRAP is set.)",
                              "set use delete list");

constexpr char kContextSetHelp[] = R"(Create or replace a context.

Examples:
  quorumctl context set prod --bootstrap=host1:7101,host2:7101 --tls-dir=pki/admin
  quorumctl context set ci --bootstrap=log.internal:443 --tls --token-file=ci.token --direct

Only flags are saved, not environment variables. The first context becomes the current one.)";

constexpr char kContextUseHelp[] = R"(Switch to a context.

Examples:
  quorumctl context use prod)";

constexpr char kContextListHelp[] = R"(List the contexts.

Examples:
  quorumctl context list)";

constexpr char kContextDeleteHelp[] = R"(Delete a context, but not the files that it refers to.

Examples:
  quorumctl context delete prod)";

const Verb<ContextVerb> kContextSet("context set", kContextSetHelp, ContextVerb::Action::kSet);
const Verb<ContextVerb> kContextUse("context use", kContextUseHelp, ContextVerb::Action::kUse);
const Verb<ContextVerb> kContextList("context list", kContextListHelp, ContextVerb::Action::kList);
const Verb<ContextVerb> kContextDelete("context delete", kContextDeleteHelp,
                                       ContextVerb::Action::kDelete);

}  // namespace
}  // namespace quorum::client::quorumctl
