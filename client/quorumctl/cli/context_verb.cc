// `quorumctl context`.

#include <filesystem>
#include <optional>
#include <string>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/contexts.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verbs.h"
#include "service/base/text/shown.h"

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
  Table table({{"CURRENT"}, {"NAME"}, {"BOOTSTRAP"}, {"TLS"}, {"SERVER NAME"}, {"TOKEN FILE"}});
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
absl::StatusOr<Connection> Lasting(Connection connection) {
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

// Returns the line for the user.
absl::StatusOr<std::string> ChangeContexts(const ContextVerb& command, Contexts* contexts) {
  const std::string& name = command.name;
  if (command.action == ContextVerb::Action::kSet) {
    const absl::StatusOr<Connection> connection = Lasting(command.connection);
    if (!connection.ok()) return connection.status();
    if (contexts->by_name.empty()) contexts->current = name;
    contexts->by_name[name] = *connection;
    return absl::StrCat("context ", name, " is set",
                        contexts->current == name
                            ? ", and is the current one"
                            : "; make it the current one with quorumctl context use " + name);
  }
  if (const auto found = contexts->Find(name); !found.ok()) return found.status();
  if (command.action == ContextVerb::Action::kUse) {
    contexts->current = name;
    return absl::StrCat("context ", name, " is the current one");
  }
  contexts->by_name.erase(name);
  if (contexts->current == name) contexts->current.clear();
  return absl::StrCat("context ", name, " is deleted");
}

}  // namespace

ExitCode RunVerb(const ContextVerb& command, Session& session) {
  const bool lists = command.action == ContextVerb::Action::kList;
  const std::string what = lists ? "list contexts" : "change context " + command.name;
  const std::string path = ContextsPath();
  if (path.empty()) {
    session.Explain(what + ": failed", "there is no folder for the file of contexts",
                    "set XDG_CONFIG_HOME or HOME");
    return ExitCode::kFailed;
  }
  const std::string folder = std::filesystem::path(path).parent_path().string();
  std::optional<File> lock;
  if (!lists) {
    const std::optional<Error> unmade = MakeFolder(folder);
    Result<File> opened = unmade ? Result<File>(*unmade) : File::Open(folder, File::Mode::kFolder);
    if (const auto error = opened.ok() ? opened.value().Lock() : opened.error()) {
      return session.GiveUp(what, *error, "try again, or name another folder in XDG_CONFIG_HOME");
    }
    lock.emplace(std::move(opened.value()));
  }
  absl::StatusOr<Contexts> contexts = ReadContexts();
  if (!contexts.ok()) {
    session.Explain(what + ": failed", std::string(contexts.status().message()),
                    "correct or delete that file");
    return ExitCode::kFailed;
  }
  if (lists) {
    session.streams.out << (session.json ? Line(ContextsJson(*contexts))
                                         : ContextsTable(*contexts));
    return ExitCode::kDone;
  }
  const absl::StatusOr<std::string> done = ChangeContexts(command, &*contexts);
  if (!done.ok()) {
    const bool sets = command.action == ContextVerb::Action::kSet;
    session.Explain(what + ": failed, nothing was changed", std::string(done.status().message()),
                    sets ? "name files that exist and are valid" : "quorumctl context list");
    return sets ? ExitCode::kUsage : ExitCode::kNotFound;
  }
  // The file may be a link into a repository of dot files.
  std::error_code ignored;
  const std::filesystem::path target = std::filesystem::canonical(path, ignored);
  const std::string text =
      ContextsJson(*contexts).dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
  if (const auto error =
          ReplaceFile(target.empty() ? path : target.string(), text, File::Mode::kWritePrivate)) {
    return session.GiveUp(what, *error, "name another folder in XDG_CONFIG_HOME");
  }
  session.Tell({{"name", command.name}, {"current", contexts->current}}, *done);
  return ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
