// `quorumctl console`: the answers that the page asks for. console/page/api.js describes them. Each
// is {"value": ...} or {"error": TEXT}. The cluster is called only while a page asks.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/cpp/keys/key_calls.h"
#include "client/cpp/read/tail_cursor.h"
#include "client/quorumctl/cli/roles.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cluster/key_usage.h"
#include "client/quorumctl/cluster/moves.h"
#include "client/quorumctl/cluster/status_rows.h"
#include "client/quorumctl/console/live_survey.h"
#include "client/quorumctl/console/server.h"
#include "client/quorumctl/consume/group_lag.h"
#include "client/quorumctl/diagnosis/findings.h"
#include "client/quorumctl/diagnosis/survey.h"
#include "client/read.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kConsoleHelp[] = R"(Serve a live dashboard of the cluster to your browser.

Examples:
  quorumctl console
  quorumctl console --port=7100

Access:
  - The command prints a URL, and serves it on 127.0.0.1 until Ctrl-C. The page is read-only, and
    uses your credentials.
  - Do not share the URL, because any local user who has it can read what you can. Its secret
    changes at each start.
  - With ACLs, the console needs the observe role. It needs the read role to show a topic's records
    or keys, and to check a consumer group.

The page:
  - The page polls every second, or less often if the cluster answers slowly. Unlike doctor, it does
    not recheck, so elections briefly appear as problems.
  - The checks of consumer groups, tenants, histories and large packets repeat every 10 s.
  - Suggested commands carry the console's connection flags, but not its environment variables.

Scripts:
  - With -o json the command prints {"url": ...}. Its internal JSON is not a stable interface.
  - The command exits with 1 if its port is in use.
  - Calls time out after 4 s (--timeout), the first after 30 s.)";

struct Console : Command {
  // 0: any free port.
  uint16_t port = 0;
  // The page appends these flags to each command that it suggests. Without them, a copied command
  // could change another cluster than the one that the page shows.
  std::string connection;

  void Declare(Options& options) override {
    options.Number("--port", &port, 1, 65535, "The port on 127.0.0.1; default: a free one");
  }
  std::string Check(const Globals& globals) override {
    for (const auto& [name, value] : globals.given) {
      if (name == "--port" || name == "--output" || name == "--timeout") continue;
      const bool bare = value.empty() && (name == "--tls" || name == "--direct");
      absl::StrAppend(&connection, " ", name, bare ? "" : "=" + ShellQuote(value));
    }
    return "";
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OBSERVE}; }
  ExitCode Run(Session& session) override;
};

// For each call, unless the user gives a time-out. A node waits 2 s for a missing leader.
constexpr Duration kConsoleCallTime = std::chrono::seconds(4);
constexpr size_t kConsoleMovesMax = 20;
constexpr size_t kConsolePartitionsOfFindingMax = 5;
constexpr size_t kConsoleTenantsMax = 20;
constexpr size_t kConsoleKeysMax = 20;
constexpr int64_t kConsoleOffsetsMax = 100;
constexpr int kConsoleHeadersMax = 8;
// Of each key, value and header.
constexpr size_t kConsoleBytesMax = 300;

std::string ConsoleValue(Json value) { return Line(Json{{"value", std::move(value)}}); }

std::string ConsoleFailure(const Error& error) {
  return Line(Json{{"error", WhyLine(error)}, {"denied", IsDenial(error)}});
}

std::string ConsoleMistake(const char* why) { return Line(Json{{"error", why}}); }

// Two arrays for each topic, because an object for each partition would make a large answer.
Json ConsoleTopics(const std::vector<StatusRow>& rows) {
  std::map<std::string, std::map<uint32_t, const StatusRow*>> topics;
  for (const StatusRow& row : rows) topics[row.partition.topic][row.partition.index] = &row;
  const std::map<std::string, TopicSize> sizes = SizesOf(rows);
  Json all = Json::array();
  for (const auto& [name, partitions] : topics) {
    std::vector<std::string> states;
    std::vector<int32_t> leaders;
    for (const auto& [index, row] : partitions) {
      states.push_back(StateName(*row));
      leaders.push_back(row->state == StatusRow::State::kLeaderless ? 0 : row->quorum.leader_id());
    }
    all.push_back({{"name", name}, {"states", states}, {"leaders", leaders}});
    sizes.at(name).AddTo(&all.back());
  }
  return all;
}

Json ConsoleBytes(const std::string& bytes) {
  return {{"size", bytes.size()}, {"head", absl::Base64Escape(bytes.substr(0, kConsoleBytesMax))}};
}

Json ConsoleFindings(std::vector<Finding> findings) {
  Json all = Json::array();
  for (Finding& finding : findings) {
    finding.partitions.resize(std::min(finding.partitions.size(), kConsolePartitionsOfFindingMax));
    all.push_back(FindingJson(finding));
  }
  return all;
}

Json ConsoleTenants(const Survey& inspected) {
  Json all = Json::array();
  for (const KeyUsage& usage : KeyUsageIn(inspected, inspected.tenant_limits)) {
    if (!usage.HasTenants() || all.size() >= kConsoleTenantsMax) continue;
    for (const v1::TopicKeyUsage::Tenant& tenant : usage.LargestTenants()) {
      all.push_back({{"topic", usage.topic},
                     {"name", ConsoleBytes(tenant.name())},
                     {"keyCount", absl::StrCat(tenant.key_count())},
                     {"sizeBytes", absl::StrCat(tenant.size_bytes())},
                     {"limitBytes", absl::StrCat(usage.tenant_limit)}});
    }
  }
  return all;
}

Json ConsoleGroup(const SurveyedGroup& group) {
  const GroupLag& lag = group.lag;
  Json json = GroupLagJson(lag);
  json["ownersKnown"] = !lag.owners_error.has_value();
  for (uint32_t index = 0; index < lag.partitions.size(); ++index) {
    const PartitionLag& one = lag.partitions[index];
    if (!one.is_measured() || one.behind == 0) continue;
    Json& entry = json["partitions"][index];
    entry["unreadOffset"] = absl::StrCat(one.unread.offset.value());
    if (group.stalls_ms.contains(index))
      entry["state"] = IsUnowned(lag, index) ? "unowned" : "stuck";
  }
  return json;
}

Json ConsoleInspection(const Survey& inspected) {
  Json groups = Json::array();
  for (const SurveyedGroup& group : inspected.groups->groups) groups.push_back(ConsoleGroup(group));
  return {{"takenMs", inspected.taken_ms},
          {"tenants", ConsoleTenants(inspected)},
          {"groups", std::move(groups)},
          {"unsearched", inspected.groups->unsearched}};
}

std::string ConsoleState(const Console& command, const Survey& survey, const Survey& inspected) {
  if (const std::optional<Error> error = WhyNoVerdict(survey)) return ConsoleFailure(*error);
  Json nodes = Json::array();
  for (const SurveyedNode& node : survey.nodes) {
    Json entry = {{"nodeId", node.entry.node_id()}};
    if (node.report.has_value()) {
      entry["report"] = ToJson(*node.report);
      // The page gets them merged.
      entry["report"].erase("keyTables");
    } else {
      entry["error"] = node.error.has_value()
                           ? WhyLine(*node.error)
                           : "With --direct, only the --bootstrap nodes are queried.";
    }
    nodes.push_back(std::move(entry));
  }
  Json moves = Json::array();
  size_t move_count = 0;
  for (const StatusRow& row : survey.partitions) {
    if (!row.quorum.moving() || ++move_count > kConsoleMovesMax) continue;
    moves.push_back({{"partition", row.partition.ToString()},
                     {"route", RouteOf(row.quorum)},
                     {"reason", row.quorum.move_reason()},
                     {"wait", row.quorum.plan_wait().text()}});
  }
  const std::vector<Finding> findings = Diagnose(survey, inspected);
  Json state = {{"cluster", ToJson(survey.cluster)}, {"nodes", std::move(nodes)},
                {"verdict", VerdictOn(findings)},    {"findings", ConsoleFindings(findings)},
                {"moves", std::move(moves)},         {"moveCount", move_count},
                {"connection", command.connection}};
  for (const KeyUsage& usage : KeyUsageIn(survey, inspected.tenant_limits)) {
    state["keys"].push_back(KeyUsageJson(usage));
  }
  if (inspected.groups.has_value()) state["inspection"] = ConsoleInspection(inspected);
  // A cluster always has the partition of its metadata log.
  if (!survey.partitions.empty()) state["topics"] = ConsoleTopics(survey.partitions);
  return ConsoleValue(std::move(state));
}

std::string ConsolePartition(console::Query query, const Admin& admin, const CallOptions& call) {
  const auto name = PartitionName::Parse(query["partition"]);
  if (!name.has_value()) return ConsoleMistake("partition must be TOPIC:PARTITION");
  auto topic = admin.DescribeTopicQuorums(name->topic, {name->index}, View::kLeader, call);
  if (!topic.ok()) return ConsoleFailure(topic.error());
  const std::string topic_id = absl::StrCat(topic.value().topic_id());
  std::vector<StatusRow> rows;
  AddRows(std::move(topic.value()), &rows);
  StatusRow& row = rows.front();
  const std::optional<Error> error = EntryErrorOf(row.quorum);
  if (error.has_value() && error->reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) {
    return ConsoleFailure(*error);
  }
  if (row.state == StatusRow::State::kLeaderless) {
    const auto old = admin.DescribeQuorum(*name, View::kAnyNode, call);
    if (old.ok()) row.quorum = old.value();
    if (row.quorum.target_replicas().empty()) AddAssignments(admin, call, 1, &rows);
    row.quorum.clear_error();
    row.quorum.set_stale(true);
  }
  return ConsoleValue(
      {{"topicId", topic_id}, {"state", StateName(row)}, {"quorum", ToJson(row.quorum)}});
}

Json ConsoleRecord(const TailRecord& taken) {
  const v1::Record& record = taken.record;
  Json json = {{"offset", absl::StrCat(taken.offset.value())},
               {"timestampMs", absl::StrCat(taken.timestamp_ms)},
               {"headers", Json::array()},
               {"headerCount", record.headers_size()}};
  if (record.has_key()) json["key"] = ConsoleBytes(record.key());
  if (record.has_value()) json["value"] = ConsoleBytes(record.value());
  for (int i = 0; i < std::min(record.headers_size(), kConsoleHeadersMax); ++i) {
    Json header = {{"name", ConsoleBytes(record.headers(i).name())}};
    if (record.headers(i).has_value()) header["value"] = ConsoleBytes(record.headers(i).value());
    json["headers"].push_back(std::move(header));
  }
  return json;
}

std::string ConsoleRecords(console::Query query, const QuorumClient& client,
                           const CallOptions& call) {
  const auto name = PartitionName::Parse(query["partition"]);
  int64_t start = 0;
  int64_t end = 0;
  if (!name.has_value() || !absl::SimpleAtoi(query["start"], &start) ||
      !absl::SimpleAtoi(query["end"], &end) || start < 0 || end <= start ||
      end - start > kConsoleOffsetsMax) {
    return ConsoleMistake("records need a partition, and a short range from start to end");
  }
  ReadSpec spec{*name, Offset(start), Offset(end)};
  // A replica that lags would leave the newest records out.
  spec.min_offset = spec.end;
  Json records = Json::array();
  for (bool more = true; more;) {
    Result<v1::ReadResponse> page = ReadLog(client, spec, call);
    if (!page.ok()) return ConsoleFailure(page.error());
    // A snapshot may be very large.
    if (page.value().has_snapshot_begin())
      return ConsoleMistake("These records were trimmed meanwhile.");
    more = ContinueAfter(page.value(), &spec);
    for (v1::RecordBatch& batch : *page.value().mutable_batches()) {
      for (const TailRecord& record : TakeRecords(&batch)) {
        const int64_t offset = record.offset.value();
        if (offset >= start && offset < end) records.push_back(ConsoleRecord(record));
      }
    }
  }
  return ConsoleValue(std::move(records));
}

std::string ConsoleOwners(console::Query query, const Admin& admin, const CallOptions& call) {
  const auto owners = admin.DescribeOwners(query["topic"], query["group"], call);
  return owners.ok() ? ConsoleValue(ToJson(owners.value())) : ConsoleFailure(owners.error());
}

// The first keys of a tenant, whose name comes in base64.
std::string ConsoleKeys(console::Query query, const QuorumClient& client, const CallOptions& call) {
  std::string tenant;
  if (!absl::Base64Unescape(query["tenant"], &tenant) || tenant.empty()) {
    return ConsoleMistake("keys need a topic, and a tenant in base64");
  }
  v1::ListRequest request;
  request.set_binary_prefix(tenant + "/");
  request.set_page_size(kConsoleKeysMax);
  Json keys = Json::array();
  const auto take = [&keys](const v1::ListResponse& page) {
    for (const v1::KeyEntry& entry : page.entries()) {
      if (keys.size() == kConsoleKeysMax) break;
      keys.push_back(
          {{"key", ConsoleBytes(KeyOf(entry))}, {"value", ConsoleBytes(ValueOf(entry))}});
    }
    return keys.size() < kConsoleKeysMax;
  };
  const auto error =
      KeyCalls(client.core(), query["topic"], std::nullopt).List(request, call, take);
  if (error.has_value()) return ConsoleFailure(*error);
  return ConsoleValue(
      {{"entries", std::move(keys)},
       {"command", Suggest("list", {query["topic"]}, {"--prefix=" + tenant + "/"})}});
}

ExitCode Console::Run(Session& session) {
  // A wrong address or a missing ACL entry is reported in the terminal.
  const auto first = session.admin.DescribeNode(/*with_details=*/false, session.Call());
  session.ClearProgress();
  if (!first.ok()) {
    return session.Fail(CallKind::kRead, "console", first.error(), "quorumctl doctor");
  }
  const CallOptions call{session.wait_limit.value_or(kConsoleCallTime), nullptr};
  console::LiveSurvey live(session.options, call.timeout);
  const auto state = [&](const console::Query&) {
    const console::LiveSurvey::Surveys surveys = live.Take();
    return ConsoleState(*this, surveys.current, *surveys.inspected);
  };
  using console::Query;
  const console::JsonHandlers answers = {
      {"state", state},
      {"partition", [&](Query q) { return ConsolePartition(std::move(q), session.admin, call); }},
      {"records", [&](Query q) { return ConsoleRecords(std::move(q), session.client, call); }},
      {"keys", [&](Query q) { return ConsoleKeys(std::move(q), session.client, call); }},
      {"owners", [&](Query q) { return ConsoleOwners(std::move(q), session.admin, call); }}};
  const absl::Status status = console::Serve(port, answers, [&](const std::string& url) {
    if (session.streams.err_is_terminal) {
      session.streams.err << "Open this URL, and keep it secret. Ctrl-C stops the console.\n";
    }
    session.Tell({{"url", url}}, url);
    return !session.streams.out.flush().fail();
  });
  if (status.ok()) return ExitCode::kDone;
  session.Explain(absl::StrCat("console: cannot serve port ", port, " of 127.0.0.1"),
                  std::string(status.message()), "name another --port, or none for a free one");
  return ExitCode::kFailed;
}

const Verb<Console> kConsoleVerb("console", kConsoleHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
