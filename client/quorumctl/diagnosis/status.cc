// `quorumctl status`.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/node_views.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/cluster/key_usage.h"
#include "client/quorumctl/cluster/moves.h"
#include "client/quorumctl/cluster/status_rows.h"
#include "client/quorumctl/diagnosis/checks.h"
#include "client/quorumctl/diagnosis/survey.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kStatusHelp[] = R"(Show the health of all partitions, the worst first.

Examples:
  quorumctl status
  quorumctl status orders
  quorumctl status --watch
  quorumctl status --watch=10s -o json

The first line:
  - It counts the under-replicated partitions, and those of them that would lose their majority if
    one more node failed. Stop a node only when the second number is 0.
  - A partition with a replication factor below 3 survives no stop, and counts only while a replica
    is missing.

STATE:
  leaderless       no leader is known
  last-majority    under-replicated, and tolerates no further failure
  short-of-voters  under-replicated; a new voter counts when it has caught up
  restoring        the records of a restore have not arrived
  alarm            retention or compaction is blocked; quorum describe says why
  moving           a reassignment runs; the lines below the table say why, and what blocks it
  behind           a voter lags by more than 1000 records
  healthy          none of the above; "well" in JSON

A voter counts as live if its leader hears it, and it has none of these marks:
  ?                the leader has not heard from it in this epoch
  no-room          its disk is nearly full
  stalled          it lags and receives no records
  behind           it has lagged for a long time
  unreachable      another voter cannot connect to it
  rolled-back      it lost records in a restart
  loading          it is installing a snapshot
  refilling        it is being rebuilt

Other columns:
  - START is the log start offset, and LAG the largest lag of a voter, in records.
  - HIGH WATERMARK is "-" without a leader, and until a new leader commits its first record. No
    record is lost.)";

struct StatusCommand : Command {
  // Empty: all topics, including the internal ones.
  std::optional<std::string> topic;
  std::optional<Duration> watch;

  void Declare(Options& options) override {
    options.Topic(&topic, "Only this topic");
    // An empty value, as from an unset variable of a script, counts as absent.
    const auto interval = [](const std::string& text) {
      return text.empty() ? std::optional(Duration::zero()) : ParseTimeout(text);
    };
    options
        .Value("--watch", &watch, interval, "a time of 1ms to 24h, such as 2s",
               "Repeat the output every 2s, or at the given interval")
        .Implicit("2s");
  }
  std::string Check(const Globals&) override {
    if (topic == "") topic.reset();
    if (watch == Duration::zero()) watch.reset();
    return "";
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OBSERVE}; }
  ExitCode Run(Session& session) override;
};

// Moves the cursor to the top left corner and erases the screen.
constexpr char kClearScreen[] = "\033[H\033[2J";
// Lines that are not rows of the table: two of the summary, an empty one, the titles, the
// remainder, the prompt, and one to spare.
constexpr size_t kOtherLines = 7;

// The state of the cluster at one moment.
struct Look {
  ClusterDescription cluster;
  std::vector<StatusRow> rows;
  // The cut links that may explain why a node knows no leader.
  Findings cuts = {};
  std::vector<KeyUsage> keys = {};
};

// The node that has answered may be cut off, so a partition is leaderless only if the others agree.
void AskOtherNodes(const StatusCommand& command, const Session& session, Look* look) {
  SurveyOptions options;
  options.timeout = std::min(options.timeout, session.timeout);
  options.topic = command.topic;
  Survey survey = Surveyor(session.options).Take(options);
  CheckLinks(survey, &look->cuts);
  AddLeaders(std::move(survey.partitions), &look->rows);
  if (IsFromController(survey.cluster)) look->cluster = std::move(survey.cluster);
}

Result<Look> LookAt(const StatusCommand& command, const Session& session) {
  Result<ClusterDescription> cluster = session.admin.DescribeCluster(session.Call());
  if (!cluster.ok()) return cluster.error();
  Result<std::vector<StatusRow>> rows = ReadRows(session.admin, command.topic, session.Call());
  if (!rows.ok()) return rows.error();
  Look look{std::move(cluster.value()), std::move(rows.value())};
  if (HasLeaderless(look.rows)) AskOtherNodes(command, session, &look);
  look.keys = ReadKeyUsage(command.topic, session);
  return look;
}

using State = StatusRow::State;

int64_t Count(const Look& look, State state) {
  return absl::c_count_if(look.rows, [state](const StatusRow& row) { return row.state == state; });
}

int64_t CountShort(const Look& look) {
  return Count(look, State::kShortOfVoters) + Count(look, State::kAtLastMajority);
}

// "2 restoring, " for a state that is rare; empty if no partition has it.
std::string CountIfAny(const Look& look, State state, const char* name) {
  const int64_t count = Count(look, state);
  return count == 0 ? "" : absl::StrCat(count, " ", name, ", ");
}

// A drained node may stop permanently, so the cluster does not miss it.
bool IsSwitchedOff(const ClusterDescription::Node& node) {
  return node.drained() && node.has_live() && !node.live();
}

// " (silent: 2, 3)"; empty if the controller hears all nodes, or if nobody knows.
std::string NameSilent(const ClusterDescription& cluster) {
  std::string names;
  for (const auto& node : cluster.nodes()) {
    if (!node.has_live() || node.live() || IsSwitchedOff(node)) continue;
    absl::StrAppend(&names, names.empty() ? "" : ", ", node.node_id());
  }
  return names.empty() ? "" : absl::StrCat(" (silent: ", names, ")");
}

std::string Summary(const Look& look) {
  const ClusterDescription& cluster = look.cluster;
  // Only a controller knows which nodes are alive.
  const auto live = absl::c_count_if(cluster.nodes(), [](const auto& node) { return node.live(); });
  const auto expected = cluster.nodes_size() - absl::c_count_if(cluster.nodes(), IsSwitchedOff);
  // Only a leader knows which voters are alive. Two zeros alone would hide a lost majority.
  const auto leaderless = Count(look, State::kLeaderless);
  const std::string uncounted =
      leaderless == 0 ? ""
                      : absl::StrCat("  not counted, because they have no leader: ", leaderless);
  return absl::StrCat(
      "partitions with fewer live voters than assigned: ", CountShort(look),
      "  would lose their majority with one more node: ", Count(look, State::kAtLastMajority),
      uncounted, "\ncluster ", text::Escaped(cluster.cluster_id()), FoundingText(cluster),
      "  nodes ", IsFromController(cluster) ? absl::StrCat(live) : "?", " of ", expected, " live",
      NameSilent(cluster), "  controller ",
      CellOrDash(cluster.has_controller_id(), cluster.controller_id()), "  partitions ",
      look.rows.size(), ": ", Count(look, State::kLeaderless), " leaderless, ", CountShort(look),
      " short of voters, ", CountIfAny(look, State::kRestoring, "restoring"),
      CountIfAny(look, State::kAlarm, "with an alarm"), CountIfAny(look, State::kMoving, "moving"),
      Count(look, State::kBehind), " behind, ", Count(look, State::kWell), " healthy\n");
}

Colour ColourOf(State state) {
  if (state == State::kLeaderless || state == State::kAtLastMajority) return Colour::kRed;
  return state == State::kMoving || state == State::kWell ? Colour::kNone : Colour::kYellow;
}

std::string RowsTable(const Look& look, size_t rows_max, bool has_colour) {
  Table table({"PARTITION", "STATE", Numeric("LEADER"), Numeric("EPOCH"), Numeric("START"),
               Numeric("HIGH WATERMARK"), Numeric("LAG"), "VOTERS", "OBSERVERS"});
  for (size_t i = 0; i < std::min(rows_max, look.rows.size()); ++i) {
    const StatusRow& row = look.rows[i];
    const PartitionQuorum& quorum = row.quorum;
    table.AddRow({row.partition.ToString(),
                  Coloured(row.state == State::kWell ? "healthy" : StateName(row),
                           ColourOf(row.state), has_colour),
                  Cell(quorum.has_leader_id(), quorum.leader_id()),
                  Cell(quorum.has_leader_epoch(), quorum.leader_epoch()),
                  Cell(quorum.has_log_start_offset(), quorum.log_start_offset()),
                  Cell(quorum.has_high_watermark(), quorum.high_watermark()),
                  Cell(row.lag.has_value(), row.lag.value_or(0)),
                  HeardNodesOf(quorum.current_voters()), HeardNodesOf(quorum.observers())});
  }
  std::string text = table.ToString();
  if (look.rows.size() > rows_max) {
    absl::StrAppend(&text, "and ", look.rows.size() - rows_max, " more\n");
  }
  return text;
}

// The replicas that are assigned to nodes which the cluster does not list, by node. Such a node was
// removed as lost, so the controller has no entry in which it could say why they wait.
std::map<int32_t, int64_t> CountOrphans(const Look& look) {
  std::map<int32_t, int64_t> counts;
  if (look.cluster.nodes().empty()) return counts;
  for (const StatusRow& row : look.rows) {
    // A partition that moves has a line of its own.
    if (row.quorum.moving()) continue;
    for (const auto& replica : row.quorum.target_replicas()) ++counts[replica.node_id()];
  }
  for (const auto& node : look.cluster.nodes()) counts.erase(node.node_id());
  return counts;
}

// One line for each node that is drained, held or missed, for each partition that moves, and for
// each topic with keys. At most `lines_max` of them, and one for the remainder.
std::vector<std::string> FootLines(const Look& look, size_t lines_max) {
  std::vector<std::string> lines;
  for (const auto& node : look.cluster.nodes()) {
    std::string line = IsSwitchedOff(node)
                           ? absl::StrCat("node ", node.node_id(), " is drained and has stopped")
                           : DrainLine(node);
    if (!line.empty()) lines.push_back(std::move(line));
  }
  for (const auto& [node, count] : CountOrphans(look)) {
    lines.push_back(absl::StrCat("node ", node, " is not in the cluster: ", count,
                                 count == 1 ? " replica waits" : " replicas wait",
                                 " for another node"));
  }
  for (const StatusRow& row : look.rows) {
    if (row.quorum.moving()) lines.push_back(MoveLine(row.partition.topic, row.quorum));
  }
  for (const KeyUsage& usage : look.keys) lines.push_back(KeyUsageLine(usage));
  if (lines.size() <= lines_max) return lines;
  const size_t more = lines.size() - lines_max;
  lines.resize(lines_max);
  lines.push_back(absl::StrCat("and ", more, " more"));
  return lines;
}

// Fits a terminal of `screen` lines, of which the moves get a third. 0 means no limit.
std::string TextOf(const Look& look, size_t screen, bool has_colour) {
  const std::vector<std::string> moves = FootLines(look, screen == 0 ? SIZE_MAX : screen / 3);
  const size_t other = kOtherLines + (moves.empty() ? 0 : 1 + moves.size());
  const size_t rows_max = screen == 0 ? SIZE_MAX : screen - std::min(screen - 1, other);
  std::string text = absl::StrCat(Summary(look), "\n", RowsTable(look, rows_max, has_colour),
                                  moves.empty() ? "" : "\n");
  for (const std::string& line : moves) absl::StrAppend(&text, line, "\n");
  return text;
}

std::string JsonOf(const Look& look) {
  Json partitions = Json::array();
  for (const StatusRow& row : look.rows) {
    Json entry = {{"topic", row.partition.topic},
                  {"partition", row.partition.index},
                  {"state", StateName(row)}};
    if (row.lag.has_value()) entry["lag"] = absl::StrCat(*row.lag);
    partitions.push_back(Merged(std::move(entry), ToJson(row.quorum)));
  }
  Json json;
  json["partitionsShortOfVoters"] = CountShort(look);
  json["partitionsAtLastMajority"] = Count(look, State::kAtLastMajority);
  json["partitionsMoving"] =
      absl::c_count_if(look.rows, [](const StatusRow& row) { return row.quorum.moving(); });
  json["cluster"] = ToJson(look.cluster);
  json["partitions"] = std::move(partitions);
  for (const KeyUsage& usage : look.keys) json["keys"].push_back(KeyUsageJson(usage));
  return Line(json);
}

ExitCode ShowOnce(const StatusCommand& command, Session& session) {
  const Result<Look> look = LookAt(command, session);
  session.ClearProgress();
  const bool redraw = command.watch.has_value() && session.streams.out_rows > 0 && !session.json;
  if (redraw) session.streams.out << kClearScreen;
  if (!look.ok()) {
    return session.Fail(CallKind::kRead, "status", look.error(), "quorumctl cluster describe");
  }
  session.streams.out << (session.json ? JsonOf(look.value())
                                       : TextOf(look.value(), session.streams.out_rows,
                                                session.streams.out_has_colour))
                      << std::flush;
  WarnOfExpiringCertificates(look.value().cluster, session);
  for (const Finding& cut : look.value().cuts) session.Warn(cut.summary + "; run quorumctl doctor");
  return HasLeaderless(look.value().rows) ? ExitCode::kUnhealthy : ExitCode::kDone;
}

ExitCode StatusCommand::Run(Session& session) {
  for (;;) {
    const ExitCode code = ShowOnce(*this, session);
    // The output fails when the program that read the pipe has ended.
    if (!watch.has_value() || !session.streams.out) return code;
    if (code == ExitCode::kNotFound || code == ExitCode::kDenied) return code;
    PauseFor(*watch);
    if (!session.json && session.streams.out_rows == 0) session.streams.out << "\n";
  }
}

const Verb<StatusCommand> kStatusVerb("status", kStatusHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
