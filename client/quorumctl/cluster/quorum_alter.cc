// The verbs `quorum alter`, `quorum add-voter` and `quorum remove-voter`. Each changes assignments
// in one call. It then watches the quorums itself, because a move may take longer than a call may.

#include <algorithm>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/quorumctl/cli/disk_space.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cluster/moves.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kQuorumAlterHelp[] = R"(Reassign partitions, or change their replication factor.

Examples:
  quorumctl quorum alter orders:0 --nodes=1,2,4
  quorumctl quorum alter orders --nodes=1,2,3,4,5 --wait
  quorumctl quorum alter orders:0 --cancel

How voters change:
  - The leader changes one voter at a time, and the partition stays available.
  - A new reassignment replaces an unfinished one.
  - --cancel keeps the current voters, which may be more or fewer than before.
  - --wait has no limit unless --timeout is given. After a timeout the exit code is 6, and the
    reassignment continues.

Replication factor:
  - A lower replication factor causes a warning, also with --dry-run.
  - If partitions have different replication factors, the highest applies to topic list, backups
    and added partitions.)";

constexpr char kAddVoterHelp[] = R"(Add one voter to partitions.

Examples:
  quorumctl quorum add-voter orders:0 --node=4
  quorumctl quorum add-voter orders --node=4 --timeout=1h

The node joins as an observer, and becomes a voter when it has caught up. After a timeout the exit
code is 6, and the change continues.)";

constexpr char kRemoveVoterHelp[] = R"(Remove one voter from partitions.

Examples:
  quorumctl quorum remove-voter orders:0 --node=3

A leader transfers its leadership before it is removed. The node then deletes its replica. After a
timeout the exit code is 6, and the change continues.)";

struct QuorumAlter : Command {
  Target target;
  // The preferred leader first. Empty with --cancel.
  std::vector<NodeId> replicas;
  bool cancel = false;
  bool wait = false;
  bool dry_run = false;
  bool force = false;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target).Required();
    const auto list = [&](const char* name, const char* help) -> Option& {
      Option& option = options.Value(name, &replicas, ParseNodes,
                                     "a list of distinct node ids, such as 1,2,4", help);
      option.repeated = false;
      return option.Excludes("--cancel");
    };
    list("--nodes", "The nodes, the preferred leader first: 1,2,4");
    list("--replicas", "The older name of --nodes; not a count").Excludes("--nodes");
    options.Flag("--cancel", &cancel, "Stop a reassignment, and keep the current voters");
    options.Flag("--wait", &wait, "Wait until the new voters are committed");
    options.Flag("--dry-run", &dry_run, "Only validate the change").Excludes("--wait");
    options.Flag("--force", &force, "Skip the check for disk space");
  }
  std::string Check(const Globals&) override {
    return replicas.empty() && !cancel ? "quorum alter needs --nodes or --cancel" : "";
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }
  ExitCode Run(Session& session) override;
};

struct ChangeVoter : Command {
  explicit ChangeVoter(bool adds) : add(adds) {}

  const bool add;
  Target target;
  NodeId node;
  bool no_wait = false;
  bool force = false;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target).Required();
    options.Node("--node", &node, "The voter's node").Required();
    options.Flag("--no-wait", &no_wait, "Do not wait until the new voters are committed");
    if (add) options.Flag("--force", &force, "Skip the check for disk space");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OPERATE}; }
  ExitCode Run(Session& session) override;
};

// The assignments that a verb has made in one topic.
struct Plans {
  std::string topic;
  // The node ids, by partition.
  std::map<uint32_t, std::vector<int32_t>> nodes = {};
  // No plan of the verb has a higher version.
  int64_t version = 0;
};

template <typename Replicas>
std::vector<int32_t> IdsOf(const Replicas& replicas) {
  std::vector<int32_t> ids;
  for (const auto& replica : replicas) ids.push_back(replica.node_id());
  return ids;
}

std::string LookAtMoves(const Target& target) {
  return Suggest("quorum describe", {target.ToString()});
}

// The partitions of a target before a change.
struct Assigned {
  std::vector<uint32_t> indexes;
  // The number of assigned voters, by partition. Empty if the catalog has not told them.
  std::map<uint32_t, size_t> voters = {};
};

// Returns the exit code if the verb cannot go on.
std::expected<Assigned, ExitCode> LookAtTarget(const std::string& what, const Target& target,
                                               const Session& session) {
  Assigned assigned{PartitionsOf(target)};
  const Result<Topic> topic = session.admin.DescribeTopic(target.topic, session.Call());
  if (topic.ok()) {
    for (const auto& partition : topic.value().partitions()) {
      assigned.voters[partition.partition()] = static_cast<size_t>(partition.replicas_size());
    }
    if (target.partition.has_value()) return assigned;
    for (uint32_t i = 0; i < topic.value().partition_count(); ++i) assigned.indexes.push_back(i);
    return assigned;
  }
  const Error& error = topic.error();
  if (!target.partition.has_value()) {
    return std::unexpected(session.Fail(CallKind::kRead, what, error, LookAtMoves(target)));
  }
  // A change of one partition has the exit codes of a change. It reports its own refusal, unless
  // the time-out is used up.
  if (ExitCodeOf(CallKind::kRead, error) != ExitCode::kUnreachable) return assigned;
  const ExitCode code =
      error.origin == Error::Origin::kServer ? ExitCode::kRefused : ExitCode::kUnreachable;
  return std::unexpected(session.Report(what, error, code, LookAtMoves(target)));
}

// Warns in one line, because a topic may have thousands of partitions.
void WarnOfFewerVoters(const Assigned& before, const Plans& plans, const std::string& hint,
                       const Session& session) {
  std::string first;
  size_t count = 0;
  for (const auto& [index, nodes] : plans.nodes) {
    const auto voters = before.voters.find(index);
    if (voters == before.voters.end() || voters->second <= nodes.size() || ++count > 1) continue;
    first = absl::StrCat(plans.topic, ":", index, " goes from ", voters->second, " voters to ",
                         nodes.size(), nodes.size() == 1 ? " (node " : " (nodes ",
                         absl::StrJoin(nodes, ","), ")");
  }
  if (count == 0) return;
  const std::string where = count == 1 ? "" : absl::StrCat(" in ", count, " partitions");
  session.Warn(absl::StrCat("the change lowers the replication factor", where, ": ", first, hint));
}

// `verb` stands between a partition and its nodes.
ExitCode TellPlans(const Plans& plans, const char* verb, bool done, const Session& session) {
  for (const auto& [index, nodes] : plans.nodes) {
    session.Tell(
        {{"topic", plans.topic}, {"partition", index}, {"replicas", nodes}, {"done", done}},
        absl::StrCat(plans.topic, ":", index, " ", verb, " ", absl::StrJoin(nodes, ",")));
  }
  return ExitCode::kDone;
}

// Removes from `open` the partitions that have arrived.
Standing LookAtPlans(const std::string& what, Plans* open, const Session& session) {
  std::vector<uint32_t> indexes;
  for (const auto& [index, nodes] : open->nodes) indexes.push_back(index);
  const Result<TopicQuorums> quorums =
      session.admin.DescribeTopicQuorums(open->topic, indexes, View::kLeader, session.Call());
  const std::string look = LookAtMoves({open->topic, {}});
  if (!quorums.ok() && quorums.error().reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) {
    return {session.Abort(ExitCode::kFailed, what, "the topic was deleted meanwhile",
                          "see which topics exist: quorumctl topic list")};
  }
  if (!quorums.ok()) return AfterFailedLook(what, quorums.error(), session);
  std::string why;
  for (const PartitionQuorum& quorum : quorums.value().partitions()) {
    const std::string name = absl::StrCat(open->topic, ":", quorum.partition());
    const auto plan = open->nodes.find(quorum.partition());
    if (plan == open->nodes.end()) continue;
    // A leader with an older plan has not read the change yet.
    const bool ours = IdsOf(quorum.target_replicas()) == plan->second;
    if (!ours && quorum.plan_version() > open->version) {
      return {session.Abort(ExitCode::kFailed, what,
                            absl::StrCat("a later reassignment has moved ", name, " to ",
                                         NodesOf(quorum.target_replicas())),
                            absl::StrCat("see the current state: ", look))};
    }
    if (ours && !quorum.moving()) {
      open->nodes.erase(plan);
    } else if (why.empty()) {
      why = quorum.has_error() ? absl::StrCat(name, ": ", WhyLine(*EntryErrorOf(quorum)))
                               : MoveLine(open->topic, quorum);
    }
  }
  if (open->nodes.empty()) return {ExitCode::kDone};
  return {{}, why, {}, open->nodes.size()};
}

ExitCode AwaitPlans(const std::string& what, const Plans& plans, std::optional<Duration> limit,
                    const Session& session) {
  Plans open = plans;
  const ExitCode code =
      AwaitChange(session, what, limit, [&] { return LookAtPlans(what, &open, session); });
  return code == ExitCode::kDone ? TellPlans(plans, "has the voters", true, session) : code;
}

// The voters in force as an assignment. The preferred leader stays if it is one of them.
std::vector<NodeId> PresentVoters(const PartitionQuorum& quorum) {
  const std::vector<int32_t> ids = IdsOf(quorum.current_voters());
  std::vector<NodeId> nodes(ids.begin(), ids.end());
  if (quorum.target_replicas().empty()) return nodes;
  const NodeId preferred(quorum.target_replicas(0).node_id());
  std::stable_partition(nodes.begin(), nodes.end(), [&](NodeId node) { return node == preferred; });
  return nodes;
}

// Returns the changes that end the moves of the target, and names the partitions that have none.
Result<std::vector<Reassignment>> Cancellations(const Target& target, const Session& session) {
  const Result<TopicQuorums> quorums = session.admin.DescribeTopicQuorums(
      target.topic, PartitionsOf(target), View::kLeader, session.Call());
  if (!quorums.ok()) return quorums.error();
  std::vector<Reassignment> changes;
  for (const PartitionQuorum& quorum : quorums.value().partitions()) {
    if (auto error = EntryErrorOf(quorum)) return *std::move(error);
    const PartitionName name{target.topic, quorum.partition()};
    if (quorum.moving()) {
      changes.push_back({name, PresentVoters(quorum), quorum.plan_version()});
      continue;
    }
    session.Tell({{"topic", name.topic},
                  {"partition", name.index},
                  {"replicas", IdsOf(quorum.target_replicas())},
                  {"done", true}},
                 absl::StrCat(name.ToString(), " does not move"));
  }
  return changes;
}

// Refuses replicas of the target that cannot fit on those of `nodes` that have none yet.
std::optional<ExitCode> RefuseCopies(const std::string& what, const Target& target,
                                     const std::vector<NodeId>& nodes, const Session& session) {
  std::vector<NewReplicas> copies;
  for (const PartitionQuorum& quorum : SizedPartitions(target.topic, session)) {
    if (target.partition.value_or(quorum.partition()) != quorum.partition()) continue;
    NewReplicas& copy = copies.emplace_back(MoreReplicas(0, quorum));
    for (const NodeId node : nodes) copy.on.insert(node.value());
    for (const int32_t node : AssignedNodes(quorum)) copy.on.erase(node);
    for (const int32_t node : IdsOf(quorum.current_voters())) copy.on.erase(node);
  }
  return RefuseLackOfSpace(what, copies, session);
}

ExitCode QuorumAlter::Run(Session& session) {
  const std::string what = absl::StrCat("alter quorum ", target.ToString());
  Assigned before;
  std::vector<Reassignment> changes;
  if (replicas.empty()) {
    const Result<std::vector<Reassignment>> ends = Cancellations(target, session);
    if (!ends.ok()) return session.Fail(CallKind::kRead, what, ends.error(), LookAtMoves(target));
    changes = ends.value();
  } else {
    const std::expected<Assigned, ExitCode> looked = LookAtTarget(what, target, session);
    if (!looked) return looked.error();
    before = *looked;
    if (const auto code = force ? std::nullopt : RefuseCopies(what, target, replicas, session))
      return *code;
    for (const uint32_t index : before.indexes) {
      changes.push_back({{target.topic, index}, replicas});
    }
  }
  if (changes.empty()) return ExitCode::kDone;
  const Result<int64_t> version = session.admin.AlterQuorum(changes, dry_run, session.Call());
  if (!version.ok())
    return session.Fail(CallKind::kChange, what, version.error(), LookAtMoves(target));
  Plans plans{target.topic, {}, version.value()};
  for (const Reassignment& change : changes) {
    std::vector<int32_t>& nodes = plans.nodes[change.partition.index];
    for (const NodeId node : change.replicas) nodes.push_back(node.value());
  }
  const bool like_a_count = replicas.size() == 1;
  WarnOfFewerVoters(before, plans, like_a_count ? "; --nodes takes node ids, not a count" : "",
                    session);
  if (wait) return AwaitPlans(what, plans, session.wait_limit, session);
  return TellPlans(plans, dry_run ? "can move to" : "moves to", false, session);
}

ExitCode ChangeVoter::Run(Session& session) {
  const std::string what = absl::StrCat(add ? "add" : "remove", " voter ", node.value(),
                                        add ? " to " : " from ", target.ToString());
  const std::expected<Assigned, ExitCode> looked = LookAtTarget(what, target, session);
  if (!looked) return looked.error();
  const Assigned& before = *looked;
  if (add && !force) {
    if (const auto code = RefuseCopies(what, target, {node}, session)) return *code;
  }
  std::vector<VoterChange> changes;
  for (const uint32_t index : before.indexes) {
    changes.push_back({{target.topic, index}, node});
  }
  const auto results = add ? session.admin.AddVoters(changes, Wait::kAccepted, session.Call())
                           : session.admin.RemoveVoters(changes, Wait::kAccepted, session.Call());
  if (!results.ok())
    return session.Fail(CallKind::kChange, what, results.error(), LookAtMoves(target));
  Plans plans{target.topic};
  for (const v1::VoterChangeResult& result : results.value()) {
    plans.nodes[result.partition()] = IdsOf(result.voters());
    plans.version = std::max(plans.version, result.plan_version());
  }
  WarnOfFewerVoters(before, plans, "", session);
  if (!no_wait) return AwaitPlans(what, plans, session.timeout, session);
  return TellPlans(plans, "moves to", false, session);
}

const Verb<QuorumAlter> kQuorumAlter("quorum alter", kQuorumAlterHelp);
const Verb<ChangeVoter> kAddVoter("quorum add-voter", kAddVoterHelp, /*adds=*/true);
const Verb<ChangeVoter> kRemoveVoter("quorum remove-voter", kRemoveVoterHelp, /*adds=*/false);

}  // namespace
}  // namespace quorum::client::quorumctl
