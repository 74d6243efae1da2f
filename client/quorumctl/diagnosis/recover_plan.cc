// `quorumctl recover plan` (base/recovery/recovery_plan.h).

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/generation.h"
#include "base/recovery/read_files.h"
#include "base/recovery/recovery_files.h"
#include "base/recovery/recovery_plan.h"
#include "base/text/byte_source.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "base/tls/certificate.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/diagnosis/checks.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kRecoverHelp[] = R"(Recover partitions that have lost the majority of their voters.

Examples:
  quorumctl recover plan node1.inspection --lost=3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01 --to=plan)";

constexpr char kRecoverPlanHelp[] = R"(Compare the surviving replicas, and write a recovery plan.

Examples:
  quorumctl recover plan node1.inspection --lost=3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01 --to=plan

First stop all nodes, and run quorumd recover inspect on each surviving data directory. This command
needs no cluster and changes no data. It shows the offsets from which acknowledged records may be
lost. Then run quorumd recover apply on each of those directories. The exit code is 5 if there is
no plan.)";

std::optional<std::vector<DirectoryId>> ParseDirectories(const std::string& list) {
  const absl::StatusOr<std::vector<std::string>> items = text::SplitList(list);
  if (!items.ok() || items->empty()) return std::nullopt;
  std::vector<DirectoryId> directories;
  for (const std::string& item : *items) {
    const std::optional<DirectoryId> directory = DirectoryId::Parse(item);
    if (!directory.has_value()) return std::nullopt;
    directories.push_back(*directory);
  }
  return directories;
}

struct RecoverPlan : Command {
  std::vector<std::string> files;
  std::vector<DirectoryId> lost;
  std::string plan_file;

  void Declare(Options& options) override {
    options.Text("INSPECTION", &files, "One file for each surviving data directory")
        .Path()
        .Required();
    options.Value("--lost", &lost, ParseDirectories, "a list of directory ids",
                  "Data directories that are permanently gone: ID,ID; may be repeated");
    options.NonEmpty("--to", &plan_file, "The file to write the plan to").Path().Required();
  }
  bool NeedsCluster() const override { return false; }
  ExitCode Run(Session& session) override;
};

constexpr char kFailure[] = "no recovery plan was made";

// An inspection knows no names of topics, because only the metadata log has them.
std::string NameOf(PartitionId partition) {
  return absl::StrCat(partition.topic.value(), ":", partition.index);
}

std::vector<int32_t> NodesOf(const PlannedRecovery& planned, bool superseded) {
  std::vector<int32_t> nodes;
  for (const Survivor& other : planned.others) {
    if (other.superseded == superseded) nodes.push_back(other.key.id.value());
  }
  return nodes;
}

std::string ListText(const std::vector<int32_t>& nodes) { return absl::StrJoin(nodes, ","); }

Json PlanJson(const RecoveryPlan& plan) {
  Json json = {{"acceptLoss", plan.partitions.size()},
               {"partitions", Json::array()},
               {"withoutSoundSurvivor", Json::array()}};
  for (const PlannedRecovery& planned : plan.partitions) {
    json["partitions"].push_back({{"topicId", absl::StrCat(planned.partition.topic.value())},
                                  {"partition", planned.partition.index},
                                  {"generation", GenerationOf(planned.epoch)},
                                  {"baseNodeId", planned.base.id.value()},
                                  {"lostFrom", absl::StrCat(planned.committed.value())},
                                  {"keptEnd", absl::StrCat(planned.end.offset.value())},
                                  {"newestTimeMs", absl::StrCat(planned.newest_time_ms)},
                                  {"followers", NodesOf(planned, false)},
                                  {"superseded", NodesOf(planned, true)}});
  }
  for (const PartitionId id : plan.hopeless) json["withoutSoundSurvivor"].push_back(NameOf(id));
  return json;
}

std::string PlanText(const RecoveryPlan& plan, const std::string& path) {
  Table table({"PARTITION", Numeric("BASE"), Numeric("LOST FROM"), Numeric("KEPT END"),
               "NEWEST KEPT", "FOLLOWERS", "SUPERSEDED"});
  for (const PlannedRecovery& planned : plan.partitions) {
    table.AddRow({NameOf(planned.partition), absl::StrCat(planned.base.id.value()),
                  absl::StrCat(planned.committed.value()), absl::StrCat(planned.end.offset.value()),
                  planned.newest_time_ms == 0 ? "" : tls::ShownTime(planned.newest_time_ms),
                  ListText(NodesOf(planned, false)), ListText(NodesOf(planned, true))});
  }
  std::string text = absl::StrCat(
      table.ToString(),
      "Acknowledged records at or above LOST FROM may be lost, and other records ",
      "may have their offsets.\nThe log is kept up to KEPT END, but its records from LOST FROM on ",
      "may never have been acknowledged.\n",
      "Readers that send last_epoch are told of a loss, as those of the libraries are.\n",
      "A reader with a bare offset above LOST FROM is not told, and must read the log again.\n");
  if (plan.partitions.front().partition == kMetadataPartition) {
    absl::StrAppend(&text,
                    "1:0 is the metadata log: topics that it has lost return as recovered-ID.\n");
  }
  std::vector<int32_t> nodes;
  for (const ReplicaKey& key : plan.survivors) nodes.push_back(key.id.value());
  return absl::StrCat(text, "To accept this, run for each inspected directory (node ",
                      ListText(nodes), "):\n  quorumd recover apply ", text::Escaped(path),
                      " --accept-loss=", plan.partitions.size(), " --data-dir=DIR");
}

// Inspections do not show that the nodes refuse each other's disks, so the advice for that case
// comes with a condition. The newest disk is the one that has the greatest log most often.
std::string AdviceForSnapshots(const RecoverPlan& command, const std::vector<Inspection>& disks) {
  std::map<PartitionId, OffsetAndEpoch> greatest;
  const auto is_sound = [](const InspectedReplica& replica) {
    return replica.condition == InspectedReplica::Condition::kSound;
  };
  for (const Inspection& disk : disks) {
    for (const InspectedReplica& replica : disk.replicas) {
      if (!is_sound(replica)) continue;
      greatest[replica.partition] = std::max(greatest[replica.partition], replica.end);
    }
  }
  std::vector<size_t> leads;
  for (const Inspection& disk : disks) {
    size_t& count = leads.emplace_back(0);
    for (const InspectedReplica& replica : disk.replicas) {
      if (is_sound(replica) && replica.end == greatest[replica.partition]) ++count;
    }
  }
  const auto newest = static_cast<size_t>(absl::c_max_element(leads) - leads.begin());
  const std::vector<InspectedReplica>& kept = disks[newest].replicas;
  const size_t lacked = greatest.size() - static_cast<size_t>(absl::c_count_if(kept, is_sound));
  std::string text = absl::StrCat(
      "start the nodes. If they run and refuse each other, as after a restore of volume "
      "snapshots, keep only the newest disk, that of node ",
      disks[newest].key.id.value());
  if (lacked > 0) {
    absl::StrAppend(&text, " (it lacks ", Counted(lacked, "partition"), ", which would be lost)");
  }
  std::vector<std::string> options;
  for (const Inspection& disk : disks) {
    if (&disk != &disks[newest]) options.push_back("--lost=" + disk.key.directory.ToString());
  }
  options.push_back("--to=" + command.plan_file);
  return absl::StrCat(text, ": ", Suggest("recover plan", {command.files[newest]}, options));
}

ExitCode RecoverPlan::Run(Session& session) {
  std::vector<Inspection> inspections;
  for (const std::string& path : files) {
    const auto source = text::DescriptorSource::Open(path);
    absl::StatusOr<Inspection> inspection =
        source.ok() ? ReadInspection(**source) : source.status();
    if (const absl::Status& status = inspection.status(); !status.ok()) {
      const char* fault =
          absl::IsUnavailable(status) ? " cannot be read: " : " is not an inspection: ";
      session.Explain(kFailure, absl::StrCat(text::Shown(path), fault, status.message()),
                      "give the unchanged output of quorumd recover inspect");
      return ExitCode::kFailed;
    }
    inspections.push_back(*std::move(inspection));
  }
  const absl::StatusOr<RecoveryPlan> plan = PlanRecovery(inspections, lost);
  if (!plan.ok()) {
    session.Explain(kFailure, text::Escaped(plan.status().message()),
                    "see quorumctl recover plan --help");
    return ExitCode::kRefused;
  }
  for (const PartitionId id : plan->hopeless) {
    session.Warn(absl::StrCat("partition ", NameOf(id),
                              " has no intact replica; restore its topic from a backup"));
  }
  if (plan->partitions.empty()) {
    session.Explain(kFailure, "each partition with an intact replica still has its majority",
                    lost.empty() && inspections.size() > 1
                        ? AdviceForSnapshots(*this, inspections)
                        : "start the nodes, and replace the lost disks");
    return ExitCode::kRefused;
  }
  if (const std::optional<Error> error =
          ReplaceFile(plan_file, EncodeRecoveryPlan(*plan), File::Mode::kWrite)) {
    return session.GiveUp(kFailure, *error, "name another file with --to");
  }
  if (plan->partitions.front().partition == kMetadataPartition) {
    session.Warn(
        "the metadata log may lose its last changes, so revoked ACL entries and deleted bearer "
        "tokens may return; check quorumctl access list after the recovery");
  }
  return session.Done(PlanJson(*plan), PlanText(*plan, plan_file));
}

const VerbGroup kRecoverGroup("recover", kRecoverHelp);
const Verb<RecoverPlan> kRecoverPlan("recover plan", kRecoverPlanHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
