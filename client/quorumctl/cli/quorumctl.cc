#include "client/quorumctl/cli/quorumctl.h"

#include <memory>
#include <set>
#include <type_traits>
#include <variant>

#include "client/quorum_client.h"
#include "client/quorumctl/cli/command_line.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cluster/probes.h"
#include "client/quorumctl/cli/verbs.h"
#include "service/base/overloaded.h"

namespace quorum::client::quorumctl {
namespace {

// A user who mistyped a port should not have to wait for the whole time-out. A script gets
// the whole time-out, because it may have started the nodes a moment ago.
constexpr Duration kContactTimeMax = std::chrono::milliseconds(1500);

template <typename T, typename... Others>
constexpr bool kIsOneOf = (std::is_same_v<T, Others> || ...);

Need NeedOfGroup(const LeadCommand& command) { return {v1::ACCESS_ROLE_FENCE, command.topic}; }
Need NeedOfGroup(const ShowOwners& command) { return {v1::ACCESS_ROLE_READ, command.topic}; }

// Only for the verbs whose first call may need less than the whole verb, or does not name the
// topic.
Need NeedOf(const Command& command) {
  constexpr auto kRead = v1::ACCESS_ROLE_READ;
  constexpr auto kFence = v1::ACCESS_ROLE_FENCE;
  constexpr auto kManage = v1::ACCESS_ROLE_MANAGE;
  const auto only = [](const std::set<std::string>& topics) {
    return topics.empty() ? "*" : topics.size() == 1 ? *topics.begin() : "";
  };
  const auto of_append = [](const Append& c) {
    const auto role = c.producer.empty() ? v1::ACCESS_ROLE_WRITE : kFence;
    return Need{c.create ? kManage : role, c.partition.topic};
  };
  const auto of_others = [](const auto& c) {
    using C = std::decay_t<decltype(c)>;
    if (kIsOneOf<C, AccessChange, AccessApply, TokenCreate>) return Need{v1::ACCESS_ROLE_ADMIN};
    const bool operates =
        kIsOneOf<C, QuorumAlter, ChangeVoter, NodeDrain, NodeRemove, Elect, ElectAll,
                 NodePrepareStop, ClusterResize, ClusterUpgrade, ReplicaRefill>;
    if constexpr (kIsOneOf<C, LeadCommand, ShowOwners>) return NeedOfGroup(c);
    if (operates) return Need{v1::ACCESS_ROLE_OPERATE};
    return kIsOneOf<C, Console, Status, Doctor> ? Need{v1::ACCESS_ROLE_OBSERVE} : Need{};
  };
  return std::visit(Overloaded{of_append, of_others,
                               [](const Tail& c) {
                                 return Need{kRead, c.target.topic};
                               },
                               [](const ReadRange& c) {
                                 return Need{kRead, c.tail.target.topic};
                               },
                               [](const ShowTable& c) {
                                 return Need{kRead, c.partition.topic};
                               },
                               [](const Offsets& c) {
                                 return Need{kRead, c.target.topic};
                               },
                               [](const TopicDescribe& c) {
                                 return Need{kRead, c.name};
                               },
                               [](const QuorumDescribe& c) {
                                 return Need{kRead, c.target.topic};
                               },
                               [](const SnapshotDownload& c) {
                                 return Need{kRead, c.partition.topic};
                               },
                               [](const SnapshotUpload& c) {
                                 return Need{kFence, c.partition.topic};
                               },
                               [](const TopicCreate& c) {
                                 return Need{kManage, c.name};
                               },
                               [](const TopicAlter& c) {
                                 return Need{kManage, c.name};
                               },
                               [](const TopicDelete& c) {
                                 return Need{kManage, c.name};
                               },
                               [](const TopicTrim& c) {
                                 return Need{kManage, c.partition.topic};
                               },
                               [](const TopicApply&) { return Need{kManage}; },
                               [](const BackupInto&) {
                                 return Need{kRead, "*"};
                               },
                               [only](const Backup& c) {
                                 return Need{kRead, only(c.topics)};
                               },
                               [only](const Restore& c) {
                                 return Need{kManage, c.name.value_or(only(c.topics))};
                               }},
                    command);
}

// True for the verbs that can go on although the credentials cannot be read. A hook of the chart
// may run before the certificates exist.
bool DoesWithoutCredentials(const CommandLine& line) {
  const ClusterResize* const resize = std::get_if<ClusterResize>(&line.command);
  return std::holds_alternative<Suggest>(line.command) ||
         (resize != nullptr && resize->if_running && NobodyRunsAt(line.bootstrap));
}

}  // namespace

int RunQuorumctl(const std::vector<std::string>& words, Streams& streams) {
  const std::variant<CommandLine, ExitCode> parsed =
      ParseCommandLine(words, streams.out, streams.err, streams.err_has_colour);
  if (const ExitCode* ended = std::get_if<ExitCode>(&parsed)) return static_cast<int>(*ended);
  const CommandLine& line = *std::get_if<CommandLine>(&parsed);
  ClientOptions options;
  options.bootstrap = line.bootstrap;
  options.direct = line.direct;
  const auto credentials = Credentials::Load(line.credentials);
  if (!credentials.ok() && !DoesWithoutCredentials(line)) {
    streams.err << FailureText("the credentials cannot be used, so nothing was sent",
                               std::string(credentials.status().message()),
                               "correct that file, or name another with --tls-dir or --token-file",
                               streams.err_has_colour);
    return static_cast<int>(ExitCode::kUsage);
  }
  options.credentials = credentials.value_or(nullptr);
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
  session.options = options;
  session.need = NeedOf(line.command);
  if (line.timeout_given) session.wait_limit = line.timeout;
  const ExitCode code = std::visit(
      [&session](const auto& command) { return RunVerb(command, session); }, line.command);
  streams.out.flush();
  return static_cast<int>(code);
}

}  // namespace quorum::client::quorumctl
