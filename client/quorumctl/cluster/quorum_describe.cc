// `quorumctl quorum describe`.

#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cluster/moves.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kQuorumHelp[] = R"(Describe or change the voters of partitions.

Examples:
  quorumctl quorum describe orders:0
  quorumctl quorum alter orders:0 --nodes=1,2,4 --wait)";

constexpr char kQuorumDescribeHelp[] = R"(Show the leader, high watermark, voters and observers.

Examples:
  quorumctl quorum describe orders
  quorumctl quorum describe orders:0
  quorumctl quorum describe __metadata:0 --stale-ok)";

struct QuorumDescribe : Command {
  Target target;
  bool stale_ok = false;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target).Required();
    options.Flag("--stale-ok", &stale_ok, "Accept any replica's view, which may be stale");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, target.topic}; }
  ExitCode Run(Session& session) override;
};

using ReplicaState = v1::DescribeQuorumResponse::ReplicaState;

std::string RoleOf(const ReplicaState& replica) {
  if (replica.role() == v1::REPLICA_ROLE_UNSPECIFIED) return "";
  return absl::AsciiStrToLower(
      absl::StripPrefix(v1::ReplicaRole_Name(replica.role()), "REPLICA_ROLE_"));
}

std::string Age(bool present, const google::protobuf::Duration& age) {
  if (!present) return "";
  return absl::StrFormat(
      "%.2fs", static_cast<double>(age.seconds()) + static_cast<double>(age.nanos()) / 1e9);
}

std::string RepairOf(const ReplicaState& replica) {
  return absl::StrCat(replica.refilling() ? " (refilling)" : "",
                      replica.has_loading_snapshot() ? " (loading)" : "");
}

// The lines about the beginning of the log; none if the log is whole.
std::string StartOf(const PartitionQuorum& partition) {
  std::string text;
  if (partition.restoring()) {
    text = "restoring: the records of the backup have not arrived yet\n";
  } else if (partition.has_image()) {
    const v1::ImageId& image = partition.image();
    text = absl::StrCat(
        "image ",
        absl::AsciiStrToLower(absl::StripPrefix(v1::ImageKind_Name(image.kind()), "IMAGE_KIND_")),
        "  end ", image.end_offset(), "  bytes ", image.size());
    if (!image.digest().empty()) {
      absl::StrAppend(&text, "  sha256 ", absl::BytesToHexString(image.digest().substr(0, 6)));
    }
    if (partition.has_image_distance()) {
      absl::StrAppend(&text, "  distance ", partition.image_distance());
    }
    if (partition.has_log_bytes()) absl::StrAppend(&text, "  log bytes ", partition.log_bytes());
    text += "\n";
  }
  if (partition.loading() && !partition.restoring())
    text += "loading: this replica is far behind\n";
  if (!partition.alarm().empty())
    absl::StrAppend(&text, "alarm: ", text::Escaped(partition.alarm()), "\n");
  return text;
}

// The lines about a change of the voters; none if the partition does not move.
std::string MoveOf(const PartitionQuorum& partition) {
  if (!partition.moving()) return "";
  std::string text =
      absl::StrCat("moving: ", RouteOf(partition), "  plan version ", partition.plan_version(),
                   partition.move_reason().empty() ? "" : "  because ",
                   text::Escaped(partition.move_reason()), "\n");
  if (partition.has_pending_change()) {
    const auto& change = partition.pending_change();
    const bool add = change.kind() == v1::DescribeQuorumResponse::PendingChange::KIND_ADD;
    absl::StrAppend(&text, "pending: ", add ? "add" : "remove", " node ",
                    change.replica().node_id(), " at offset ", change.offset(), "\n");
  }
  if (partition.has_plan_wait()) {
    absl::StrAppend(&text, "waits: ", text::Escaped(partition.plan_wait().text()), "\n");
  }
  return text;
}

void AddReplica(const PartitionQuorum& partition, const ReplicaState& replica, const char* kind,
                Table* table) {
  const bool lag_known = partition.has_log_end_offset() && replica.has_log_end_offset();
  table->AddRow({absl::StrCat(replica.node_id()), kind, RoleOf(replica) + RepairOf(replica),
                 Cell(replica.has_log_end_offset(), replica.log_end_offset()),
                 Cell(lag_known, partition.log_end_offset() - replica.log_end_offset()),
                 Age(replica.has_last_fetch_age(), replica.last_fetch_age()),
                 Age(replica.has_last_caught_up_age(), replica.last_caught_up_age()),
                 replica.directory_id()});
}

// Facts in one line, and a table of the replicas.
std::string OnePartition(const std::string& topic, const PartitionQuorum& partition) {
  std::string text = absl::StrCat(
      topic, ":", partition.partition(), "  leader ",
      CellOrDash(partition.has_leader_id(), partition.leader_id()), "  epoch ",
      CellOrDash(partition.has_leader_epoch(), partition.leader_epoch()), "  high watermark ",
      CellOrDash(partition.has_high_watermark(), partition.high_watermark()), "  log ",
      CellOrDash(partition.has_log_start_offset(), partition.log_start_offset()), " to ",
      CellOrDash(partition.has_log_end_offset(), partition.log_end_offset()),
      partition.stale() ? "  (stale: not the leader's view)" : "", "\n", StartOf(partition),
      MoveOf(partition), "\n");
  Table table({Numeric("NODE"), "KIND", "ROLE", Numeric("LOG END"), Numeric("LAG"),
               Numeric("FETCHED"), Numeric("CAUGHT UP"), "DIRECTORY"});
  for (const auto& replica : partition.current_voters()) {
    AddReplica(partition, replica, "voter", &table);
  }
  for (const auto& replica : partition.observers()) {
    AddReplica(partition, replica, "observer", &table);
  }
  return text + table.ToString();
}

// A table with a line per partition.
std::string ManyPartitions(const TopicQuorums& topic, bool has_colour) {
  Table table({"PARTITION", Numeric("LEADER"), Numeric("EPOCH"), Numeric("START"),
               Numeric("HIGH WATERMARK"), Numeric("LOG END"), "VOTERS", "OBSERVERS", "ERROR"});
  std::string moves;
  for (const PartitionQuorum& partition : topic.partitions()) {
    const std::string error = partition.has_error()
                                  ? ErrorFromStatus(partition.error()).ReasonName()
                                  : text::Escaped(partition.alarm());
    table.AddRow({absl::StrCat(topic.topic(), ":", partition.partition()),
                  Cell(partition.has_leader_id(), partition.leader_id()),
                  Cell(partition.has_leader_epoch(), partition.leader_epoch()),
                  Cell(partition.has_log_start_offset(), partition.log_start_offset()),
                  Cell(partition.has_high_watermark(), partition.high_watermark()),
                  Cell(partition.has_log_end_offset(), partition.log_end_offset()),
                  NodesOf(partition.current_voters()), NodesOf(partition.observers()),
                  Coloured(error, Colour::kRed, has_colour)});
    if (partition.moving()) absl::StrAppend(&moves, MoveLine(topic.topic(), partition), "\n");
  }
  return absl::StrCat(table.ToString(), moves.empty() ? "" : "\n", moves);
}

ExitCode QuorumDescribe::Run(Session& session) {
  const Result<TopicQuorums> result =
      session.admin.DescribeTopicQuorums(target.topic, PartitionsOf(target),
                                         stale_ok ? View::kAnyNode : View::kLeader, session.Call());
  if (!result.ok()) {
    return session.Fail(CallKind::kRead, absl::StrCat("describe quorum ", target.ToString()),
                        result.error(), "quorumctl topic list");
  }
  session.ClearProgress();
  const TopicQuorums& topic = result.value();
  if (session.json) {
    WriteJson(target, topic, session);
  } else if (!target.partition.has_value()) {
    session.streams.out << ManyPartitions(topic, session.streams.out_has_colour);
  } else if (!topic.partitions(0).has_error()) {
    session.streams.out << OnePartition(topic.topic(), topic.partitions(0));
  }
  return EntriesCode("describe quorum", topic, session);
}

const VerbGroup kQuorumGroup("quorum", kQuorumHelp, "describe alter add-voter remove-voter");
const Verb<QuorumDescribe> kQuorumDescribe("quorum describe", kQuorumDescribeHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
