#include "client/quorumctl/cli/quorumctl.h"

#include <expected>
#include <optional>

#include "client/quorum_client.h"
#include "client/quorumctl/cli/command_line.h"
#include "client/quorumctl/cli/contexts.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/terminal_filter.h"

namespace quorum::client::quorumctl {
namespace {

// A user who mistyped a port should not have to wait for the whole timeout. A script gets the whole
// timeout, because it may have started the nodes a moment ago.
constexpr Duration kContactTimeMax = std::chrono::milliseconds(1500);
// A handshake in progress gets longer, although it looks like a firewall that drops packets.
constexpr Duration kTypedHandshakeMax = std::chrono::seconds(10);

}  // namespace

int RunQuorumctl(const std::vector<std::string>& words, Streams& streams) {
  const std::expected<CommandLine, ExitCode> parsed = ParseCommandLine(words, streams);
  if (!parsed) return static_cast<int>(parsed.error());
  const CommandLine& line = *parsed;
  const Globals& globals = line.globals;
  ClientOptions options;
  options.bootstrap = line.bootstrap;
  options.direct = line.direct;
  const auto credentials = Credentials::Load(line.credentials);
  if (!credentials.ok() && !line.command->RunsWithoutCredentials(line.bootstrap)) {
    streams.err << FailureText("the credentials cannot be used, so nothing was sent",
                               std::string(credentials.status().message()),
                               "fix that file, or pass another with --tls-dir or --token-file",
                               streams.err_has_colour);
    return static_cast<int>(ExitCode::kUsage);
  }
  options.credentials = credentials.value_or(nullptr);
  // The user chose the order of the list.
  options.spread = false;
  const bool interactive = streams.typed || line.completes;
  if (interactive && !globals.timeout.has_value()) options.contact_time_max = kContactTimeMax;
  if (options.contact_time_max.has_value() && !line.completes)
    options.connect_timeout = kTypedHandshakeMax;
  const bool json = globals.format == Format::kJson || globals.format == Format::kJsonText;
  std::optional<TerminalFilter> filter;
  if (streams.out_is_terminal) {
    using Content = TerminalFilter::Content;
    const Content plain = line.command->HasRawOutput() ? Content::kData : Content::kReport;
    filter.emplace(streams.out, json ? Content::kJson : plain);
  }
  QuorumClient client(options);
  Session session{client, Admin(client), streams, line.timeout};
  session.json = json;
  session.raw = globals.format == Format::kRaw;
  if (globals.format == Format::kJsonText) session.json_bytes = JsonBytes::kText;
  session.options = options;
  session.verb = line.verb;
  session.connection = ConnectionWords(globals.given);
  session.need = line.command->Needs();
  session.wait_limit = globals.timeout;
  const ExitCode code = line.command->Run(session);
  streams.out.flush();
  return static_cast<int>(code);
}

}  // namespace quorum::client::quorumctl
