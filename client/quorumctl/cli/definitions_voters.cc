// The verbs that move replicas: `quorum alter`, `add-voter`, `remove-voter`, `cluster resize`, and
// those of `node`.

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/definitions.h"
#include "client/quorumctl/cli/help.h"

namespace quorum::client::quorumctl {

namespace {

CLI::Validator IsNodeId() { return InRange(1, std::numeric_limits<int32_t>::max()); }

MadeCommand MakeAlter(const Words& words, const CLI::App&) {
  if (words.assignment.empty() && !words.cancel) return "quorum alter needs --nodes or --cancel";
  return QuorumAlter{*ParseTarget(words.target),
                     ParseNodes(words.assignment).value_or(std::vector<NodeId>()), words.wait,
                     words.dry_run};
}

std::optional<std::string> ParseOneAddress(const std::string& text) {
  const auto list = ParseBootstrap(text);
  if (!list.ok() || list->front() != text) return std::nullopt;
  return text;
}

template <bool kAdd>
MadeCommand MakeVoterChange(const Words& words, const CLI::App&) {
  return ChangeVoter{*ParseTarget(words.target), NodeId(words.node), kAdd, !words.no_wait};
}

}  // namespace

void Definitions::DefineVoterChanges(CLI::App* quorum) {
  CLI::App* alter = AddVerb(quorum, "alter", kQuorumAlterHelp, MakeAlter);
  AddTarget(alter)->required();
  const CLI::Validator is_list = Checks(ParseNodes, "a list of different node ids, such as 1,2,4");
  alter->add_option("--nodes", words_.assignment, "The nodes, the preferred leader first: 1,2,4")
      ->check(is_list);
  alter->add_option("--replicas", words_.assignment, "The older name of --nodes; not a count")
      ->check(is_list)
      ->excludes("--nodes");
  alter->add_flag("--cancel", words_.cancel, "End a move, and keep the present voters")
      ->excludes("--nodes")
      ->excludes("--replicas");
  alter->add_flag("--wait", words_.wait, "Wait until the new voters are committed");
  alter->add_flag("--dry-run", words_.dry_run, "Check the change, and do not make it")
      ->excludes("--wait");

  for (CLI::App* verb :
       {AddVerb(quorum, "add-voter", kAddVoterHelp, MakeVoterChange<true>),
        AddVerb(quorum, "remove-voter", kRemoveVoterHelp, MakeVoterChange<false>)}) {
    AddTarget(verb)->required();
    verb->add_option("--node", words_.node, "The node of the voter")->required()->check(IsNodeId());
    verb->add_flag("--no-wait", words_.no_wait, "Do not wait until the new voters are committed");
  }
}

void Definitions::DefineNodeVerbs() {
  CLI::App* node = AddVerb(&app_, "node", kNodeHelp, nullptr);
  CLI::App* drain = AddVerb(
      node, "drain", kNodeDrainHelp, [](const Words& words, const CLI::App&) -> MadeCommand {
        return NodeDrain{NodeId(words.node), words.wait, words.reduce, words.cancel};
      });
  drain->add_option("NODE", words_.node, "The node's id")->required()->check(IsNodeId());
  drain->add_flag("--wait", words_.wait, "Wait until the node has no replica left");
  drain->add_flag("--reduce", words_.reduce, "Drop the replicas that no other node can take");
  drain->add_flag("--cancel", words_.cancel, "Let the node get replicas again")
      ->excludes("--wait")
      ->excludes("--reduce");

  CLI::App* remove = AddVerb(node, "remove", kNodeRemoveHelp,
                             [](const Words& words, const CLI::App&) -> MadeCommand {
                               return NodeRemove{NodeId(words.node), words.lost};
                             });
  remove->add_option("NODE", words_.node, "The node's id")->required()->check(IsNodeId());
  remove->add_flag("--lost", words_.lost, "The node's disk is gone; replace its replicas");

  CLI::App* prepare = AddVerb(node, "prepare-stop", kNodePrepareStopHelp,
                              [](const Words& words, const CLI::App&) -> MadeCommand {
                                return NodePrepareStop{NodeId(words.own_node), words.http};
                              });
  // A hook of Kubernetes expands no variable, and the image has no shell.
  prepare->add_option("NODE", words_.own_node, "The node's id")
      ->envname("QUORUM_NODE_ID")
      ->required()
      ->check(IsNodeId());
  prepare->add_option("--http", words_.http, "The node's --http-address")
      ->required()
      ->check(Checks(ParseOneAddress, "HOST:PORT, such as 127.0.0.1:7201"));
}

void Definitions::DefineResize(CLI::App* cluster) {
  CLI::App* resize = AddVerb(cluster, "resize", kClusterResizeHelp,
                             [](const Words& words, const CLI::App&) -> MadeCommand {
                               return ClusterResize{words.node, words.wait, words.if_running};
                             });
  resize->add_option("SIZE", words_.node, "The highest node id that stays")
      ->required()
      ->check(IsNodeId());
  resize->add_flag("--wait", words_.wait, "Wait until the higher nodes are drained");
  resize->add_flag("--if-running", words_.if_running, "Succeed if no node runs at --bootstrap");
}

}  // namespace quorum::client::quorumctl
