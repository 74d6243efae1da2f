#include "client/quorumctl/quorumctl.h"

#include <variant>

#include "client/quorum_client.h"
#include "client/quorumctl/command_line.h"
#include "client/quorumctl/verbs.h"

namespace quorum::client::quorumctl {
namespace {

// A user who mistyped a port should not have to wait for the whole time-out. A script gets
// the whole time-out, because it may have started the nodes a moment ago.
constexpr Duration kContactTimeMax = std::chrono::milliseconds(1500);

}  // namespace

int RunQuorumctl(const std::vector<std::string>& words, Streams& streams) {
  const std::variant<CommandLine, ExitCode> parsed =
      ParseCommandLine(words, streams.out, streams.err, streams.err_has_colour);
  if (const ExitCode* ended = std::get_if<ExitCode>(&parsed)) return static_cast<int>(*ended);
  const CommandLine& line = *std::get_if<CommandLine>(&parsed);
  ClientOptions options;
  options.bootstrap = line.bootstrap;
  // The user chose the order of the list.
  options.spread = false;
  const bool person_waits = streams.typed || std::holds_alternative<Suggest>(line.command);
  if (person_waits && !line.timeout_given) options.contact_time_max = kContactTimeMax;
  QuorumClient client(options);
  Session session{client,
                  Admin(client),
                  streams,
                  line.timeout,
                  line.format == Format::kJson || line.format == Format::kJsonText,
                  line.format == Format::kRaw};
  if (line.format == Format::kJsonText) session.json_bytes = JsonBytes::kText;
  session.bootstrap = line.bootstrap;
  if (line.timeout_given) session.wait_limit = line.timeout;
  const ExitCode code = std::visit(
      [&session](const auto& command) { return RunVerb(command, session); }, line.command);
  streams.out.flush();
  return static_cast<int>(code);
}

}  // namespace quorum::client::quorumctl
