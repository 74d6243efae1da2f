// `quorumctl elect`. With a topic or --all it rebalances the leaders, because the nodes that a
// rolling restart has restarted last lead few partitions.

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kElectHelp[] = R"(Transfer the leadership of partitions, or rebalance leaders.

Examples:
  quorumctl elect orders:0
  quorumctl elect orders:0 --to=2
  quorumctl elect orders
  quorumctl elect --all

Without --to, the preferred leader takes over: the first replica of the assignment. Use --all after
a rolling restart to rebalance the leaders. A partition that already has the requested leader is not
touched. The exit code is 1 if another node wins the leader election.)";

// The number of elections in one call.
constexpr size_t kPartitionsTogether = 500;
// Another replica may win an election, so the verb tries this often.
constexpr int kRoundsMax = 3;

struct Place {
  PartitionName partition;
  // The first replica of the assignment.
  NodeId preferred;
  // The leader before, as far as one node knew.
  std::optional<NodeId> before;
  std::optional<Leadership> now = std::nullopt;
  std::optional<Error> error = std::nullopt;

  bool settled() const { return now.has_value() && now->leader == preferred; }
};
using Places = std::vector<Place>;

Result<Places> PlacesOf(const std::string& name, const Session& session) {
  const Result<Topic> topic = session.admin.DescribeTopic(name, session.Call());
  if (!topic.ok()) return topic.error();
  Places places;
  for (const Topic::Partition& partition : topic.value().partitions()) {
    if (partition.replicas().empty()) continue;
    places.push_back({{name, partition.partition()}, NodeId(partition.replicas(0).node_id()), {}});
    if (partition.has_leader_id()) places.back().before = NodeId(partition.leader_id());
  }
  return places;
}

Result<Places> AllPlaces(const Session& session) {
  const auto topics = session.admin.ListTopics(/*internal=*/false, session.Call());
  if (!topics.ok()) return topics.error();
  Places all;
  for (const Topic& topic : topics.value()) {
    const Result<Places> places = PlacesOf(topic.name(), session);
    // NOT_FOUND means that the topic was deleted in the meantime.
    if (!places.ok() && places.error().code == google::rpc::NOT_FOUND) continue;
    if (!places.ok()) return places.error();
    all.insert(all.end(), places.value().begin(), places.value().end());
  }
  return all;
}

// Nodes that the controller considers down. A leadership transfer to them would fail, and would
// cost an election.
std::set<NodeId> DeadNodes(const Session& session) {
  std::set<NodeId> dead;
  const Result<ClusterDescription> cluster = session.admin.DescribeCluster(session.Call());
  if (!cluster.ok()) return dead;
  for (const auto& node : cluster.value().nodes()) {
    if (node.has_live() && !node.live()) dead.insert(NodeId(node.node_id()));
  }
  return dead;
}

// Asks for the partitions that are not settled, except those that have failed. Returns an error
// only if a whole call failed.
std::optional<Error> ElectRound(const std::set<NodeId>& dead, const Session& session,
                                Places* places) {
  std::vector<Place*> open;
  for (Place& place : *places) {
    const bool is_open = !place.settled() && !place.error.has_value();
    if (is_open && dead.count(place.preferred) == 0) open.push_back(&place);
  }
  for (size_t begin = 0; begin < open.size(); begin += kPartitionsTogether) {
    const size_t end = std::min(open.size(), begin + kPartitionsTogether);
    std::vector<PartitionName> partitions;
    for (size_t i = begin; i < end; ++i) partitions.push_back(open[i]->partition);
    const auto result = session.admin.ElectPreferredLeaders(partitions, session.Call());
    if (!result.ok()) return result.error();
    for (size_t i = begin; i < end; ++i) {
      const Result<Leadership>& leadership = result.value()[i - begin];
      if (leadership.ok()) {
        open[i]->now = leadership.value();
      } else {
        open[i]->error = leadership.error();
      }
    }
  }
  return std::nullopt;
}

void TellLeader(const PartitionName& partition, Json json, const std::optional<Leadership>& now,
                const Session& session) {
  json = Merged({{"topic", partition.topic}, {"partition", partition.index}}, json);
  if (!now.has_value()) return session.Tell(json, "");
  json["leaderId"] = now->leader.value();
  json["leaderEpoch"] = absl::StrCat(now->epoch.value());
  session.Tell(json, absl::StrCat(partition.ToString(), " is led by node ", now->leader.value(),
                                  " in epoch ", now->epoch.value()));
}

ExitCode FailElection(const PartitionName& partition, const Error& error, const Session& session) {
  return session.Fail(CallKind::kChange, "elect a leader of " + partition.ToString(), error,
                      Suggest("quorum describe", {partition.ToString()}));
}

// Explains the first partition that its preferred replica does not lead. kDone if there is none.
ExitCode CodeOf(const Places& places, const std::set<NodeId>& dead, const Session& session) {
  const auto open = absl::c_find_if(places, [](const Place& place) { return !place.settled(); });
  if (open == places.end()) return ExitCode::kDone;
  if (open->error.has_value()) return FailElection(open->partition, *open->error, session);
  const bool is_dead = dead.count(open->preferred) > 0;
  session.Explain(
      absl::StrCat("elect a leader of ", open->partition.ToString(), ": failed"),
      absl::StrCat("node ", open->preferred.value(), " is the preferred leader, but ",
                   is_dead ? "is down" : "another node won the election"),
      is_dead ? "start that node, then run this command again" : "run this command again");
  return ExitCode::kFailed;
}

// An empty `topic` stands for all.
ExitCode ElectPreferred(const std::string& topic, const Session& session) {
  const std::string what = "elect leaders";
  Result<Places> listed = topic.empty() ? AllPlaces(session) : PlacesOf(topic, session);
  if (!listed.ok()) {
    return session.Fail(CallKind::kRead, what, listed.error(), "quorumctl topic list");
  }
  Places& places = listed.value();
  const std::set<NodeId> dead = DeadNodes(session);
  for (int round = 0; round < kRoundsMax; ++round) {
    if (const auto error = ElectRound(dead, session, &places)) {
      return session.Fail(CallKind::kChange, what, *error, "quorumctl status");
    }
  }
  session.ClearProgress();
  for (const Place& place : places) {
    const bool moved = place.now.has_value() && place.before != place.now->leader;
    if (!moved && !session.json) continue;
    TellLeader(place.partition, {{"preferredId", place.preferred.value()}, {"moved", moved}},
               place.now, session);
  }
  const auto settled = absl::c_count_if(places, [](const Place& place) { return place.settled(); });
  const ExitCode code = CodeOf(places, dead, session);
  session.streams.err << settled << " of " << places.size()
                      << " partitions are led by their preferred leader\n";
  return code;
}

struct Elect : Command {
  Target target;
  std::optional<NodeId> node;
  bool preferred = false;
  bool all = false;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target).Excludes("--all");
    options.Node("--to", &node, "The voter that should lead").Excludes("--all");
    options.Flag("--preferred", &preferred, "Elect the preferred leader (default)")
        .Excludes("--to");
    options.Flag("--all", &all, "All partitions of all topics");
  }
  std::string Check(const Globals&) override {
    if (!all && target.topic.empty()) return "elect needs a partition, a topic or --all";
    return node.has_value() && !target.partition.has_value() ? "--to needs a partition" : "";
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }

  ExitCode Run(Session& session) override {
    if (!target.partition.has_value()) return ElectPreferred(target.topic, session);
    const PartitionName partition{target.topic, *target.partition};
    const Result<Leadership> result = session.admin.ElectLeader(partition, node, session.Call());
    if (!result.ok()) return FailElection(partition, result.error(), session);
    TellLeader(partition, Json::object(), result.value(), session);
    if (!node.has_value() || *node == result.value().leader) return ExitCode::kDone;
    session.streams.err << "quorumctl: node " << node->value() << " does not lead "
                        << partition.ToString() << ", because another node won the election\n";
    return ExitCode::kFailed;
  }
};

const Verb<Elect> kElect("elect", kElectHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
