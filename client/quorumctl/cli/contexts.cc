#include "client/quorumctl/cli/contexts.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/text/byte_source.h"
#include "base/text/shown.h"
#include "client/bootstrap.h"
#include "client/quorumctl/cli/json_file.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

using FlagValues = std::map<std::string, std::string>;

constexpr size_t kContextsBytesMax = size_t{1} << 20;

// An empty variable counts as not set.
std::string Variable(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? "" : value;
}

struct Setting {
  // The flag or the variable.
  std::string source;
  std::string value;
};

std::optional<Setting> SettingOf(const std::string& flag, const FlagValues& flags, bool variables) {
  if (const auto given = flags.find(flag); given != flags.end()) {
    return Setting{flag, given->second};
  }
  const std::string name =
      "QUORUM_" + absl::AsciiStrToUpper(absl::StrReplaceAll(flag.substr(2), {{"-", "_"}}));
  if (!variables || Variable(name).empty()) return std::nullopt;
  return Setting{name, Variable(name)};
}

absl::StatusOr<Connection> Overlaid(Connection connection, const FlagValues& flags,
                                    bool variables) {
  if (const auto setting = SettingOf("--bootstrap", flags, variables)) {
    if (const auto list = ParseBootstrap(setting->value); !list.ok()) {
      return BadInput(setting->source, ": ", list.status().message());
    }
    connection.bootstrap = setting->value;
  }
  CredentialOptions& files = connection.credentials;
  for (const auto& [flag, field] : {std::pair("--tls-dir", &files.tls_dir),
                                    std::pair("--tls-server-name", &files.tls_server_name),
                                    std::pair("--token-file", &files.token_file)}) {
    const auto setting = SettingOf(flag, flags, variables);
    if (!setting.has_value()) continue;
    // The variable of a script may be unset, which must not turn TLS off.
    if (setting->value.empty()) return BadInput(setting->source + " is empty");
    *field = setting->value;
  }
  for (const auto& [flag, field] :
       {std::pair("--tls", &files.tls), std::pair("--direct", &connection.direct)}) {
    const auto setting = SettingOf(flag, flags, variables);
    if (!setting.has_value()) continue;
    *field = true;
    if (setting->value.empty() || absl::SimpleAtob(setting->value, field)) continue;
    return BadInput(setting->source, ": \"", text::Shown(setting->value),
                    "\" is neither true nor false");
  }
  if (!files.uses_tls() && !(files.token_file.empty() && files.tls_server_name.empty())) {
    return BadInput(files.token_file.empty() ? "--tls-server-name" : "--token-file",
                    " needs --tls or --tls-dir");
  }
  return connection;
}

absl::StatusOr<Connection> ContextIn(const FileJson& object) {
  if (!object.is_object()) return BadInput("it must be an object");
  Connection connection;
  CredentialOptions& files = connection.credentials;
  const std::map<std::string, std::string*> texts = {{"bootstrap", &connection.bootstrap},
                                                     {"tlsDir", &files.tls_dir},
                                                     {"tlsServerName", &files.tls_server_name},
                                                     {"tokenFile", &files.token_file}};
  for (const auto& [name, value] : object.items()) {
    if (texts.count(name) > 0 && value.is_string()) {
      *texts.at(name) = value.get<std::string>();
    } else if ((name == "tls" || name == "direct") && value.is_boolean()) {
      (name == "tls" ? files.tls : connection.direct) = value.get<bool>();
    } else {
      return BadInput("\"", text::Shown(name), "\" is unknown or has the wrong type");
    }
  }
  if (const auto list = ParseBootstrap(connection.bootstrap); !list.ok()) return list.status();
  return connection;
}

absl::StatusOr<Contexts> ContextsIn(const std::string& path) {
  const auto source = text::DescriptorSource::Open(path);
  if (!source.ok()) return source.status();
  const absl::StatusOr<FileJson> file = ReadJsonFile(**source, kContextsBytesMax);
  if (!file.ok()) return file.status();
  const auto current = file->find("current");
  const auto list = file->find("contexts");
  if (list == file->end() || !list->is_object() ||
      (current != file->end() && !current->is_string())) {
    return BadInput("it must have the object \"contexts\", and a name as \"current\"");
  }
  Contexts contexts;
  if (current != file->end()) contexts.current = current->get<std::string>();
  for (const auto& [name, object] : list->items()) {
    absl::StatusOr<Connection> connection = ContextIn(object);
    if (!connection.ok()) {
      return BadInput("context ", text::Shown(name), ": ", connection.status().message());
    }
    contexts.by_name[name] = *std::move(connection);
  }
  return contexts;
}

}  // namespace

absl::StatusOr<Connection> Contexts::Find(const std::string& name) const {
  if (const auto found = by_name.find(name); found != by_name.end()) return found->second;
  if (!unreachable.empty()) return absl::NotFoundError(unreachable);
  std::string names;
  for (const auto& [other, connection] : by_name) {
    absl::StrAppend(&names, names.empty() ? "; there are " : ", ", other);
  }
  return absl::NotFoundError(
      absl::StrCat("there is no context \"", text::Shown(name), "\"", names));
}

std::string ContextsPath() {
  const std::string config = Variable("XDG_CONFIG_HOME");
  // The specification of the variable says that a relative path does not count.
  if (!config.empty() && config.front() == '/') return config + "/quorum/contexts.json";
  return Variable("HOME").empty() ? "" : Variable("HOME") + "/.config/quorum/contexts.json";
}

absl::StatusOr<Contexts> ReadContexts() {
  const std::string path = ContextsPath();
  // After sudo -u or in a container, HOME may be a folder that this user cannot even enter.
  if (access(path.c_str(), F_OK) != 0) {
    Contexts none;
    if (errno != ENOENT && errno != ENOTDIR) {
      none.unreachable = absl::StrCat("cannot read ", path, ": ", std::strerror(errno));
    }
    return none;
  }
  absl::StatusOr<Contexts> contexts = ContextsIn(path);
  if (contexts.ok()) return contexts;
  return BadInput(path, ": ", contexts.status().message());
}

// CLI11 neither checks these values nor reads their variables. It ignores a variable that fails a
// check, and the user would reach another cluster than the intended one.
void DeclareConnection(Options& options) {
  const auto any = [](const std::string&) { return std::string(); };
  options.Add("--bootstrap", "Seed nodes of the cluster: HOST:PORT,... (Env:QUORUM_BOOTSTRAP)", any)
      .Default(kBootstrapDefault);
  options.Flag("--tls", nullptr, "Use TLS, and trust the system's CAs (Env:QUORUM_TLS)");
  options
      .Add("--tls-dir",
           "Use TLS with ca.crt of this directory, and mTLS if it has tls.crt and tls.key "
           "(Env:QUORUM_TLS_DIR)",
           any)
      .Path();
  options.Add("--tls-server-name",
              "The DNS name or URI to expect in the nodes' certificates, instead of the host "
              "(Env:QUORUM_TLS_SERVER_NAME)",
              any);
  options
      .Add("--token-file",
           "A file with a bearer token: a static token or a JWT (Env:QUORUM_TOKEN_FILE)", any)
      .Path();
  options.Flag("--direct", nullptr, "Call only the addresses of --bootstrap (Env:QUORUM_DIRECT)");
  options.Add("--context", "A saved context, instead of the current one (Env:QUORUM_CONTEXT)", any);
}

std::string ConnectionWords(const FlagValues& flags) {
  Options options;
  DeclareConnection(options);
  std::string words;
  for (const Option& option : options.all()) {
    const auto given = flags.find(option.name);
    if (given == flags.end()) continue;
    absl::StrAppend(&words, " ", option.name);
    if (!given->second.empty()) absl::StrAppend(&words, "=", ShellQuote(given->second));
  }
  return words;
}

absl::StatusOr<Connection> ChooseConnection(const FlagValues& flags) {
  const bool variables = flags.count("--context") == 0;
  const auto named = SettingOf("--context", flags, flags.count("--bootstrap") == 0);
  if (!named.has_value() && SettingOf("--bootstrap", flags, variables).has_value()) {
    return Overlaid({}, flags, variables);
  }
  const absl::StatusOr<Contexts> contexts = ReadContexts();
  if (!contexts.ok()) return contexts.status();
  if (!named.has_value() && contexts->current.empty()) return Overlaid({}, flags, variables);
  const absl::StatusOr<Connection> context =
      contexts->Find(named.has_value() ? named->value : contexts->current);
  if (!context.ok()) return context.status();
  return Overlaid(*context, flags, variables);
}

absl::StatusOr<Connection> ConnectionOfFlags(const FlagValues& flags) {
  return Overlaid({}, flags, /*variables=*/false);
}

}  // namespace quorum::client::quorumctl
