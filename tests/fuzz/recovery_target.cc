// The files that an operator keeps for a recovery: inspections, plans and manifests of backups.

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "base/backup/manifest.h"
#include "base/check.h"
#include "base/digest.h"
#include "base/recovery/read_files.h"
#include "base/recovery/recovery_files.h"
#include "base/recovery/recovery_plan.h"
#include "storage/layout/lost_majority.h"
#include "storage/layout/recover.h"
#include "tests/base/text/string_source.h"
#include "tests/fuzz/parser.h"
#include "tests/fuzz/sample_store.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::fuzz {
namespace {

// Stands between the inspections of one input.
constexpr char kNextFile[] = "\f";

std::string WithDigest(absl::string_view body) {
  return absl::StrCat(body, "sha256=", DigestOf(body).ToHex(), "\n");
}

std::string WithoutDigest(const std::string& file) { return file.substr(0, file.rfind("sha256=")); }

std::string AsOnWindows(const std::string& file) {
  return "\xef\xbb\xbf" + absl::StrReplaceAll(file, {{"\n", "\r\n"}});
}

// Reads a file as the programs do.
template <typename Read>
auto ReadFile(Read read, absl::string_view file) {
  text::StringSource source(file);
  return read(source);
}

// Calls every voter lost that has no inspection.
absl::StatusOr<RecoveryPlan> PlanWithoutOthers(const std::vector<Inspection>& inspections) {
  std::set<DirectoryId> lost;
  for (const Inspection& inspection : inspections) {
    for (const InspectedReplica& replica : inspection.replicas) {
      for (const ReplicaKey& voter : replica.voters) lost.insert(voter.directory);
    }
  }
  for (const Inspection& inspection : inspections) lost.erase(inspection.key.directory);
  return PlanRecovery(inspections, {lost.begin(), lost.end()});
}

// The plan can be read again, and does not depend on the order of the inspections.
void CheckPlanning(std::vector<Inspection> inspections) {
  const auto plan = PlanWithoutOthers(inspections);
  if (!plan.ok()) return;
  const std::string file = EncodeRecoveryPlan(*plan);
  CHECK_EQ(EncodeRecoveryPlan(ReadFile(ReadRecoveryPlan, AsOnWindows(file)).value()), file);
  for (const PlannedRecovery& planned : plan->partitions)
    CHECK_GT(planned.epoch, planned.end.epoch);
  std::reverse(inspections.begin(), inspections.end());
  CHECK_EQ(EncodeRecoveryPlan(PlanWithoutOthers(inspections).value()), file);
}

Rewritten RewriteInspections(absl::string_view input) {
  ReadFile(ReadInspection, input).IgnoreError();
  std::vector<Inspection> inspections;
  std::vector<std::string> bodies;
  for (const absl::string_view body : absl::StrSplit(input, kNextFile)) {
    const auto inspection = ReadFile(ReadInspection, WithDigest(body));
    if (!inspection.ok()) return Refused(inspection.status());
    inspections.push_back(*inspection);
    bodies.push_back(WithoutDigest(EncodeInspection(*inspection)));
  }
  CheckPlanning(inspections);
  return absl::StrJoin(bodies, kNextFile);
}

// Node 1 with its store, and a node that has a part of its logs. Each of their sets has four
// voters.
std::vector<Inspection> TwoSurvivors(const storage::RecoveredStore& store) {
  Inspection first = storage::Inspect(store);
  for (InspectedReplica& replica : first.replicas) replica.voters.push_back(storage::KeyOf(5));
  Inspection second = first;
  second.key = storage::KeyOf(2);
  second.replicas[1].end = second.replicas[1].committed;
  second.replicas[2].end.offset = Offset(30);
  return {first, second};
}

Rewritten RewriteManifest(absl::string_view input) {
  ParseManifest(input).IgnoreError();
  const auto manifest = ParseManifest(WithDigest(input));
  if (!manifest.ok()) return Refused(manifest.status());
  const std::string file = FormatManifest(*manifest);
  CHECK_EQ(FormatManifest(ParseManifest(AsOnWindows(file)).value()), file);
  return WithoutDigest(file);
}

std::string SampleManifest() {
  const Digest digest = DigestOf("part");
  const BackupPartition complete{
      Offset(104), Epoch(1), {913, 100}, digest, {{70211, 8000, digest}}};
  const BackupPartition begun{Offset(977), Epoch(3), {512, 60, 17, Offset(62), "token", Epoch(3)}};
  return FormatManifest({"cluster",
                         {{"orders", 2, 3, {{"cleanup.policy", "compact"}}, {complete, begun}},
                          {"plain", 3, 1, {}, {begun}}},
                         /*all=*/true,
                         /*lacks_topics=*/true,
                         /*stale=*/true});
}

}  // namespace

std::vector<Parser> Parsers() {
  const storage::MemoryImage store = SampleStore();
  const auto found = RecoverImage(store, {}).value();
  const auto rewrite_plan = [store, found](absl::string_view input) -> Rewritten {
    ReadFile(ReadRecoveryPlan, input).IgnoreError();
    const auto plan = ReadFile(ReadRecoveryPlan, WithDigest(input));
    if (!plan.ok()) return Refused(plan.status());
    ApplyPlan(*plan, found.store, store);
    return WithoutDigest(EncodeRecoveryPlan(*plan));
  };
  const std::vector<Inspection> survivors = TwoSurvivors(found.store);
  const std::string first = WithoutDigest(EncodeInspection(survivors[0]));
  const std::string second = WithoutDigest(EncodeInspection(survivors[1]));
  const RecoveryPlan plan = PlanWithoutOthers(survivors).value();
  CHECK(!plan.partitions.empty() && ApplyPlan(plan, found.store, store));
  return {
      {"inspections", RewriteInspections, {first, absl::StrCat(first, kNextFile, second)}},
      {"plan", rewrite_plan, {WithoutDigest(EncodeRecoveryPlan(plan))}},
      {"manifest", RewriteManifest, {WithoutDigest(SampleManifest())}},
  };
}

}  // namespace quorum::fuzz
