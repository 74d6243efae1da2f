// `quorumctl elect --all`: spreads the leaders over the nodes again. After a rolling restart, the
// nodes that were restarted last lead few partitions. This verb gives the leadership of each
// partition to the first replica of its assignment.

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/verbs.h"

namespace quorum::client::quorumctl {
namespace {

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

Result<std::vector<Place>> PlacesOf(const std::string& name, const Session& session) {
  const Result<Topic> topic = session.admin.DescribeTopic(name, session.Call());
  if (!topic.ok()) return topic.error();
  std::vector<Place> places;
  for (const Topic::Partition& partition : topic.value().partitions()) {
    if (partition.replicas().empty()) continue;
    Place place{{name, partition.partition()}, NodeId(partition.replicas(0).node_id()), {}};
    if (partition.has_leader_id()) place.before = NodeId(partition.leader_id());
    places.push_back(std::move(place));
  }
  return places;
}

Result<std::vector<Place>> AllPlaces(const ElectAll& command, const Session& session) {
  if (!command.topic.empty()) return PlacesOf(command.topic, session);
  const auto topics = session.admin.ListTopics(/*internal=*/false, session.Call());
  if (!topics.ok()) return topics.error();
  std::vector<Place> all;
  for (const Topic& topic : topics.value()) {
    Result<std::vector<Place>> places = PlacesOf(topic.name(), session);
    if (!places.ok()) {
      // The topic was deleted in the meantime.
      if (places.error().code == google::rpc::NOT_FOUND) continue;
      return places.error();
    }
    std::move(places.value().begin(), places.value().end(), std::back_inserter(all));
  }
  return all;
}

// Nodes that the controller considers down. Handing over to them would fail, and would cost an
// election.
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
                                std::vector<Place>* places) {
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

void Write(const Place& place, const Session& session) {
  const bool moved = place.now.has_value() && place.before != place.now->leader;
  if (session.json) {
    Json json = {{"topic", place.partition.topic},
                 {"partition", place.partition.index},
                 {"preferredId", place.preferred.value()},
                 {"moved", moved}};
    if (place.now.has_value()) {
      json["leaderId"] = place.now->leader.value();
      json["leaderEpoch"] = absl::StrCat(place.now->epoch.value());
    }
    session.streams.out << Line(json);
  } else if (moved) {
    session.streams.out << place.partition.ToString() << " is led by node "
                        << place.now->leader.value() << " in epoch " << place.now->epoch.value()
                        << "\n";
  }
}

// Explains the first partition that its preferred replica does not lead. kDone if there is none.
ExitCode CodeOf(const std::vector<Place>& places, const std::set<NodeId>& dead,
                const Session& session) {
  const auto open = std::find_if(places.begin(), places.end(),
                                 [](const Place& place) { return !place.settled(); });
  if (open == places.end()) return ExitCode::kDone;
  const std::string name = open->partition.ToString();
  const std::string what = absl::StrCat("elect a leader of ", name);
  const std::string look = absl::StrCat("quorumctl quorum describe ", name);
  if (open->error.has_value()) return session.Fail(CallKind::kChange, what, *open->error, look);
  const bool is_dead = dead.count(open->preferred) > 0;
  session.Explain(
      absl::StrCat(what, ": failed"),
      absl::StrCat("node ", open->preferred.value(), " should lead it, but ",
                   is_dead ? "is down" : "another node won the election"),
      is_dead ? "start that node, then run this command again" : "run this command again");
  return ExitCode::kFailed;
}

}  // namespace

ExitCode RunVerb(const ElectAll& command, Session& session) {
  Result<std::vector<Place>> found = AllPlaces(command, session);
  const std::string what = "elect leaders";
  if (!found.ok()) {
    return session.Fail(CallKind::kRead, what, found.error(), "quorumctl topic list");
  }
  std::vector<Place>& places = found.value();
  const std::set<NodeId> dead = DeadNodes(session);
  for (int round = 0; round < kRoundsMax; ++round) {
    const std::optional<Error> error = ElectRound(dead, session, &places);
    if (error.has_value()) {
      return session.Fail(CallKind::kChange, what, *error, "quorumctl status");
    }
  }
  session.ClearProgress();
  for (const Place& place : places) Write(place, session);
  session.streams.out.flush();
  const auto settled = std::count_if(places.begin(), places.end(),
                                     [](const Place& place) { return place.settled(); });
  const ExitCode code = CodeOf(places, dead, session);
  session.streams.err << settled << " of " << places.size()
                      << " partitions are led by the first replica of their assignment\n";
  return code;
}

}  // namespace quorum::client::quorumctl
