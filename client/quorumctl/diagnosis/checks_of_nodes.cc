// The checks of single nodes. Their thresholds for free space and certificates are those of
// deploy/chart/monitoring/rules.yaml.

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <map>
#include <numeric>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/tls/certificate.h"
#include "base/tls/tls_files.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/diagnosis/checks.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kBundleCommand[] = "quorumctl doctor --bundle=quorum-bundle.json";

constexpr double kClockApartSeconds = 1;

// An fsync is slow above the first time. Above the second one, it is slow if the other nodes are
// faster by the factor.
constexpr double kSlowSyncSeconds = 0.128;
constexpr double kSuspectSyncSeconds = 0.032;
constexpr double kSuspectSyncFactor = 8;
// With fewer fsyncs, a single slow one would decide.
constexpr uint64_t kJudgedSyncsMin = 4;
// The default of --fetch-timeout-ms, after which a node transfers its leaderships.
constexpr int64_t kHangingSyncSeconds = 2;

// A certificate that is due for renewal is critical for this time before its end.
constexpr double kCertificateEndsSeconds = 2 * 86400;

// The lower one of an even number. `values` is not empty.
double MiddleValue(std::vector<double> values) {
  absl::c_sort(values);
  return values[(values.size() - 1) / 2];
}

double InSeconds(Duration time) { return std::chrono::duration<double>(time).count(); }

std::string AheadOrBehind(double seconds) {
  return absl::StrCat(RoughTime(std::abs(seconds)), seconds > 0 ? " ahead of" : " behind");
}

// A finding about one node, whose summary begins with the node's name.
Finding& AddAbout(const SurveyedNode& node, Severity severity, const char* check,
                  const std::string& summary, Findings* found) {
  const int32_t id = node.entry.node_id();
  return AddFinding(found, severity, check, absl::StrCat("node ", id, ": ", summary), {id});
}

bool HasReplicaOn(const StatusRow& row, const SurveyedNode& node) {
  const auto& replicas = row.quorum.target_replicas();
  return absl::c_any_of(replicas, [&node](const v1::ReplicaName& replica) {
    return replica.node_id() == node.entry.node_id();
  });
}

// The cluster refuses a drain if there are too few other nodes. Their disks must have space too.
bool OthersCanTakeOver(const Survey& survey, const SurveyedNode& node) {
  const auto others = absl::c_count_if(survey.nodes, [&](const SurveyedNode& other) {
    return &other != &node && !other.entry.draining() && SeemsToRun(survey, other);
  });
  const auto fits = [&](const StatusRow& row) {
    return !HasReplicaOn(row, node) || row.quorum.target_replicas_size() <= others;
  };
  NodeSpace space = SpaceOfNodes(survey);
  space.erase(node.entry.node_id());
  std::vector<NewReplicas> moved;
  for (const StatusRow& row : survey.partitions) {
    if (!HasReplicaOn(row, node)) continue;
    NewReplicas& copy = moved.emplace_back(MoreReplicas(1, row.quorum));
    if (!copy.compacted && node.report.has_value())
      copy.bytes *= StoredShareOf(node.report->disk());
  }
  return !survey.partitions.empty() && absl::c_all_of(survey.partitions, fits) &&
         FindLackOfSpace(space, moved).empty();
}

// Replaces the command of a finding about a disk, if a drain would work.
void OfferDrain(const Survey& survey, const SurveyedNode& node, Finding* finding) {
  if (!OthersCanTakeOver(survey, node)) return;
  finding->advice += "; or drain the node";
  finding->command = absl::StrCat("quorumctl node drain ", node.entry.node_id());
}

// A node that has stopped taking appends needs an eighth more than its low-water mark.
double BytesNeeded(const v1::DescribeNodeResponse::Disk& disk) {
  const bool returns =
      disk.has_garbage_bytes() && disk.room() != v1::DescribeNodeResponse::ROOM_PLENTY;
  return static_cast<double>(disk.low_water_bytes()) * (returns ? 1.125 : 1);
}

std::string DiskNumbers(const v1::DescribeNodeResponse::Disk& disk) {
  const auto size = [](uint64_t bytes) { return RoughSize(static_cast<double>(bytes)); };
  const std::string space = absl::StrCat(size(disk.free_bytes()), " of ", size(disk.size_bytes()),
                                         " are free, and it needs ", RoughSize(BytesNeeded(disk)));
  if (!disk.has_garbage_bytes()) return space;
  // Only a compaction can tell how many of its records are live.
  const uint64_t uncompacted = std::min(disk.uncompacted_bytes(), disk.live_bytes());
  return absl::StrCat(space, "; it holds ", size(disk.live_bytes() - uncompacted),
                      " of live data, ", size(uncompacted), " that await compaction and ",
                      size(disk.garbage_bytes()), " of garbage");
}

const char* DiskAdvice(const v1::DescribeNodeResponse::Disk& disk) {
  const double lack = BytesNeeded(disk) - static_cast<double>(disk.free_bytes());
  if (lack > 0 && static_cast<double>(disk.garbage_bytes()) >= lack) {
    return "delete nothing yet, because the node is freeing its garbage; if that does not suffice, "
           "enlarge the disk";
  }
  // The advice cannot help logs below the segment size that it names.
  if (disk.uncompacted_bytes() > std::max<uint64_t>(disk.live_bytes() / 2, 1 << 20)) {
    return "most of the data awaits compaction: set segment.bytes=1MiB for compacted topics, or "
           "max.compaction.lag.ms to compact now; if that does not suffice, enlarge the disk, or "
           "delete topics";
  }
  return "enlarge the disk, delete topics, or trim those with cleanup.policy=delete";
}

// A restore uploads snapshots, which are not compressed.
void NoteRestoreThatCannotFit(const SurveyedNode& node, Findings* found) {
  const v1::DescribeNodeResponse::Disk& disk = node.report->disk();
  const uint64_t room = disk.size_bytes() - std::min(disk.size_bytes(), disk.low_water_bytes());
  if (room == 0 || disk.plain_bytes() <= room || disk.live_bytes() > room) return;
  AddAbout(
      node, Severity::kNote, "room",
      absl::StrCat("a restore of its topics would not fit its disk: without compression they take ",
                   RoughSize(static_cast<double>(disk.plain_bytes())), ", and the disk can hold ",
                   RoughSize(static_cast<double>(room))),
      found);
  found->back().Advise("plan larger disks for a restore, or shorten the retention",
                       "quorumctl topic list --sizes");
}

// Returns null unless the certificate is due for renewal.
Finding* AddExpiry(const std::string& holder, const std::string& file, tls::Validity validity,
                   int64_t now_ms, Findings* found) {
  if (!validity.IsDue(now_ms)) return nullptr;
  const double left = static_cast<double>(validity.end_ms - now_ms) / 1000;
  const std::string summary =
      absl::StrCat(holder, ": the certificate ", file,
                   left > 0 ? " expires in " + RoughTime(left) + "," : " expired", " at ",
                   tls::ShownTime(validity.end_ms));
  const Severity severity =
      left < kCertificateEndsSeconds ? Severity::kCritical : Severity::kWarning;
  return &AddFinding(found, severity, "certificates", summary)
              .Advise("renew it, because TLS handshakes fail once it has expired",
                      "openssl x509 -noout -subject -enddate -in " + ShellQuote(file),
                      "A certificate ends");
}

void CheckCertificatesOf(const SurveyedNode& node, int64_t now_ms, Findings* found) {
  for (const auto& certificate : node.report->certificates()) {
    const int64_t end = certificate.expire_time().seconds();
    const int64_t start = certificate.start_time().seconds();
    Finding* const finding = AddExpiry(NodesNamed({node.entry.node_id()}), certificate.file(),
                                       {1000 * start, 1000 * end}, now_ms, found);
    if (finding == nullptr) continue;
    finding->nodes = {node.entry.node_id()};
    finding->advice += "; the node needs no restart";
    // The chart mounts its Secret here, and may have discarded the key of the CA.
    if (absl::StartsWith(certificate.file(), "/etc/quorum-tls/")) {
      finding->advice += "; on Kubernetes, follow \"Renew the certificate\" in deploy/README.md";
      finding->command.clear();
    } else if (absl::EndsWith(certificate.file(), tls::kCertificateFile)) {
      finding->advice += "; if the nodes share it, give --shared in place of the id";
      finding->command =
          absl::StrCat("quorumctl certs node ", node.entry.node_id(), " --dir=pki --renew");
    }
  }
  for (const std::string& refusal : node.report->refused_credentials()) {
    AddAbout(node, Severity::kWarning, "certificates",
             "it recently rejected a caller's credentials: " + refusal, found)
        .Advise("find the caller's address in the AUDIT lines of its log", "",
                "UNAUTHENTICATED or ACCESS_DENIED");
  }
  if (!node.report->credentials_stale()) return;
  const auto& faults = node.report->credential_faults();
  AddAbout(node, Severity::kWarning, "certificates",
           faults.empty() ? "it rejected new TLS or JWKS files" : absl::StrJoin(faults, "; "),
           found)
      .Advise(
          "fix that before the node restarts, because it has its last valid files and keys only in "
          "memory",
          kBundleCommand, "New credentials are not used");
}

void AddRefusal(const SurveyedNode& node, Findings* found) {
  const auto name = [](std::string* out, const v1::ReplicaKey& voter) {
    absl::StrAppend(out, "node ", voter.node_id());
  };
  AddAbout(node, Severity::kCritical, "nodes",
           "it does not vote, because its disk has lost fsynced writes, according to " +
               absl::StrJoin(node.report->refused_by(), " and ", name),
           found)
      .Advise(
          "start all nodes, and replace this disk once all partitions have leaders. Only if those "
          "peers are permanently lost, stop this node and run the command on its data directory, "
          "which can lose acknowledged records",
          "quorumd recover unfence --data-dir=DIR", "A peer refuses the data directory");
}

}  // namespace

std::optional<double> RecentSyncSeconds(const SurveyedNode& node) {
  if (!node.report.has_value()) return std::nullopt;
  const v1::DurationHistogram& times = node.report->disk().recent_sync_times();
  const uint64_t syncs = absl::c_accumulate(times.counts(), uint64_t{0});
  return syncs < kJudgedSyncsMin ? std::nullopt : QuantileOf(times, 0.75);
}

void CheckVersions(const Survey& survey, Findings* found) {
  std::map<std::string, std::set<int32_t>> by_version;
  std::optional<uint32_t> level_of_all;
  for (const SurveyedNode& node : survey.nodes) {
    if (node.entry.drained() && !SeemsToRun(survey, node)) continue;
    if (!node.version().empty()) by_version[node.version()].insert(node.entry.node_id());
    level_of_all = std::min(level_of_all.value_or(UINT32_MAX), node.entry.format_level_max());
  }
  const char* const heading = "An upgrade is not finished";
  if (by_version.size() > 1) {
    const auto name = [](std::string* out, const auto& entry) {
      absl::StrAppend(out, entry.first, " on ", NodesNamed(entry.second));
    };
    AddFinding(found, Severity::kWarning, "versions",
               "the versions differ: " + absl::StrJoin(by_version, "; ", name))
        .Advise("finish the rolling upgrade, one node at a time", "quorumctl cluster describe",
                heading);
  } else if (level_of_all.value_or(0) > survey.cluster.format_level() &&
             survey.cluster.has_controller_id()) {
    AddFinding(found, Severity::kNote, "versions",
               absl::StrCat("the cluster has format level ", survey.cluster.format_level(),
                            ", and all nodes support ", *level_of_all))
        .Advise("raise the level once you no longer need a rollback", "quorumctl cluster upgrade",
                heading);
  }
}

std::pair<Duration, Duration> MedianClock(const Survey& survey) {
  std::vector<std::pair<Duration, Duration>> clocks;
  for (const SurveyedNode& node : survey.nodes) {
    if (node.report.has_value()) clocks.emplace_back(node.clock_offset, node.clock_uncertainty);
  }
  if (clocks.size() % 2 == 0) clocks.emplace_back(Duration::zero(), Duration::zero());
  absl::c_sort(clocks);
  return clocks[clocks.size() / 2];
}

void CheckClocks(const Survey& survey, Findings* found) {
  const auto [middle, doubt] = MedianClock(survey);
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    const double apart = InSeconds(node.clock_offset - middle);
    const double at_least = std::abs(apart) - InSeconds(node.clock_uncertainty + doubt);
    if (at_least <= kClockApartSeconds) continue;
    AddAbout(node, at_least > kClockFarApartSeconds ? Severity::kCritical : Severity::kWarning,
             "clocks", absl::StrCat("its clock is ", AheadOrBehind(apart), " the others"), found)
        .Advise("fix NTP on its host: record timestamps, retention and JWT expiry depend on it",
                "timedatectl status", "A clock is wrong");
  }
  if (std::abs(InSeconds(middle)) - InSeconds(doubt) <= kClockApartSeconds) return;
  AddFinding(found, Severity::kNote, "clocks",
             absl::StrCat("the clock of this machine is ", AheadOrBehind(-InSeconds(middle)),
                          " the nodes"))
      .Advise("find out which side is wrong, and fix NTP there", "timedatectl status",
              "A clock is wrong");
}

void CheckFsyncs(const Survey& survey, Findings* found) {
  std::map<int32_t, double> times;
  for (const SurveyedNode& node : survey.nodes) {
    if (const auto time = RecentSyncSeconds(node)) times[node.entry.node_id()] = *time;
  }
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    std::vector<double> others;
    for (const auto& [id, time] : times) {
      if (id != node.entry.node_id()) others.push_back(time);
    }
    const double own = RecentSyncSeconds(node).value_or(0);
    const double usual = others.empty() ? own : MiddleValue(others);
    const int64_t outstanding = node.report->disk().sync_outstanding().seconds();
    if (outstanding >= kHangingSyncSeconds) {
      AddAbout(node, Severity::kCritical, "syncs",
               absl::StrCat("its disk hangs: an fsync has taken ", outstanding, " s so far"),
               found);
    } else if (own > kSlowSyncSeconds ||
               (own > kSuspectSyncSeconds && own > kSuspectSyncFactor * usual)) {
      AddAbout(node, Severity::kWarning, "syncs",
               absl::StrCat("its disk is slow: recent fsyncs take about ", RoughTime(own),
                            others.empty() ? "" : ", and on the other nodes " + RoughTime(usual)),
               found);
    } else {
      continue;
    }
    found->back().Advise("check its host for competing I/O and an exhausted IOPS quota",
                         "iostat -dx 1 5", "A disk is slow");
    if (survey.cluster.controller_id() == node.entry.node_id() && survey.nodes.size() > 1) {
      found->back().advice +=
          "; metadata changes wait for this disk until you move the cluster controller with "
          "`quorumctl elect __metadata:0 --to=NODE`";
    }
    OfferDrain(survey, node, &found->back());
  }
}

NodeSpace SpaceOfNodes(const Survey& survey) {
  NodeSpace space;
  for (const SurveyedNode& node : survey.nodes) {
    if (node.entry.draining()) continue;
    space[node.entry.node_id()] = SpaceOf(node.report.value_or(v1::DescribeNodeResponse()).disk());
  }
  return space;
}

void CheckDiskSpace(const Survey& survey, Findings* found) {
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    const v1::DescribeNodeResponse::Disk& disk = node.report->disk();
    const auto free = static_cast<double>(disk.free_bytes());
    const auto size = static_cast<double>(disk.size_bytes());
    const std::string numbers = DiskNumbers(disk);
    NoteRestoreThatCannotFit(node, found);
    if (disk.room() == v1::DescribeNodeResponse::ROOM_NONE) {
      AddAbout(node, Severity::kCritical, "room",
               "its disk is full and rejects appends: " + numbers, found);
    } else if (disk.room() == v1::DescribeNodeResponse::ROOM_LOW) {
      AddAbout(node, Severity::kCritical, "room", "its disk is nearly full: " + numbers, found);
    } else if (free < size / 10) {
      // A tenth of a large disk may last for months.
      const bool soon = disk.free_bytes() / 2 < disk.low_water_bytes();
      AddAbout(node, soon ? Severity::kWarning : Severity::kNote, "room",
               "its disk is filling: " + numbers, found);
    } else {
      continue;
    }
    found->back().Advise(DiskAdvice(disk), "quorumctl topic list --sizes", "STORAGE_FULL");
    OfferDrain(survey, node, &found->back());
  }
}

void CheckCertificates(const Survey& survey, Findings* found) {
  for (const SurveyedNode& node : survey.nodes) {
    if (node.report.has_value()) CheckCertificatesOf(node, survey.taken_ms, found);
  }
  for (const auto& [file, validity] : survey.own_certificates) {
    Finding* const finding = AddExpiry("this machine", file, validity, survey.taken_ms, found);
    // The cluster is healthy, and a person's certificate may be short-lived on purpose.
    if (finding != nullptr) finding->severity = Severity::kNote;
  }
}

void CheckReadiness(const Survey& survey, Findings* found) {
  std::set<int32_t> explained;
  for (const Finding& finding : *found) {
    const bool is_cause = finding.check == "room" || finding.check == "links";
    if (is_cause && finding.severity <= Severity::kWarning) {
      explained.insert(finding.nodes.begin(), finding.nodes.end());
    }
  }
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    const v1::DescribeNodeResponse& report = *node.report;
    if (report.refused_by_size() > 0) {
      AddRefusal(node, found);
      explained.insert(report.node_id());
    }
    if (report.lost_vital_file_count() > 0) {
      AddAbout(node, Severity::kCritical, "nodes",
               "it is not ready: " + absl::StrJoin(report.not_ready_reasons(), "; "), found)
          .Advise("take a backup before any node stops, and then replace this node's disk",
                  "quorumctl backup --help", "A node is not ready");
      continue;
    }
    const bool damaged = report.quarantined_replica_count() > 0;
    if (damaged ||
        (report.not_ready_reasons_size() > 0 && explained.count(report.node_id()) == 0)) {
      AddAbout(node, damaged ? Severity::kCritical : Severity::kWarning, "nodes",
               "it is not ready: " + absl::StrJoin(report.not_ready_reasons(), "; "), found)
          .Advise(damaged ? "restart no other node until the quarantined replicas are rebuilt"
                          : "wait if it has just started, and restart no other node meanwhile",
                  "quorumctl status", damaged ? "A replica is quarantined" : "A node is not ready");
      if (absl::StrContains(found->back().summary, "SUPERSEDED")) {
        found->back().advice =
            "a superseded replica is never rebuilt by itself: save its records with quorumd dump "
            "backup if you need them, then use quorumctl replica refill";
      }
    }
    if (report.suspected_bug_count() == 0) continue;
    AddAbout(node, Severity::kWarning, "nodes", "it hit an unexpected state, and keeps running",
             found)
        .Advise("file a bug report with a bundle", kBundleCommand, "The node suspects a bug");
  }
}

// A node refuses a disk that lacks writes of which it has heard. So after a restore of snapshots
// from different moments, the disks that nobody refuses are the newest. One refused disk among
// three is an ordinary lost disk, and a node that does not answer may have the newest one.
void CheckRestoredDisks(const Survey& survey, Findings* found) {
  if (!survey.partitions_error.has_value()) return;
  std::set<int32_t> refused;
  std::set<int32_t> newest;
  std::string inspections;
  std::string lost;
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value() || node.report->not_ready_reasons().empty()) return;
    const bool is_old = !node.report->refused_by().empty();
    (is_old ? refused : newest).insert(node.entry.node_id());
    if (is_old) absl::StrAppend(&lost, " --lost=", ShellQuote(node.report->directory_id()));
    if (!is_old) absl::StrAppend(&inspections, " node", node.entry.node_id(), ".inspection");
  }
  if (newest.empty() || refused.size() < std::min<size_t>(2, newest.size())) return;
  const auto is_effect = [](const Finding& finding) {
    return finding.check == "partitions" || finding.heading == "A node is not ready" ||
           finding.heading == "A peer refuses the data directory";
  };
  found->erase(std::remove_if(found->begin(), found->end(), is_effect), found->end());
  const std::string summary =
      absl::StrCat("the cluster cannot start: the disks of ", NodesNamed(refused),
                   " lack writes that their peers have seen, as after a restore of volume "
                   "snapshots; the newest disk is on ",
                   NodesNamed(newest));
  AddFinding(found, Severity::kCritical, "nodes", summary, refused)
      .Advise(absl::StrCat(
                  "waiting does not help: stop all nodes, run `quorumd recover inspect` on ",
                  NodesNamed(newest),
                  ", and recover with the older disks as lost. That loses each partition without "
                  "a replica on the newest disk, so keep the older disks"),
              absl::StrCat("quorumctl recover plan", inspections, lost, " --to=recovery.plan"),
              "All volumes were restored from snapshots");
}

}  // namespace quorum::client::quorumctl
