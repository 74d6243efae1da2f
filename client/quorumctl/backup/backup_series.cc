#include "client/quorumctl/backup/backup_series.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "base/cluster/founding_number.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/cli/waiting.h"

namespace quorum::client::quorumctl {
namespace {

// Without colons, which some file systems and `kubectl cp` refuse.
constexpr char kDatedForm[] = "%E4Y-%m-%dT%H%M%SZ";

// Pruning renames a backup right after locking it. A lock that lasts longer belongs to a wrapper
// such as flock(1), and keeps pruning away too.
constexpr Duration kPinWaitMax = std::chrono::seconds(30);
constexpr Duration kPinPause = std::chrono::milliseconds(50);

std::string DatedName(absl::Time time) {
  return absl::FormatTime(kDatedForm, time, absl::UTCTimeZone());
}

std::optional<absl::Time> TimeOfName(absl::string_view name) {
  absl::Time time;
  const bool parsed = absl::ParseTime(kDatedForm, name, &time, nullptr);
  const bool finite = time != absl::InfiniteFuture() && time != absl::InfinitePast();
  if (!parsed || !finite || DatedName(time) != name) return std::nullopt;
  return time;
}

uint64_t FoundingOf(const BackupManifest& manifest) {
  return manifest.topics.front().id / static_cast<uint64_t>(kIdsPerFounding);
}

// Returns the newest folder of each cluster bootstrap.
std::vector<std::string> NewestOfEachFounding(const std::string& folder, const Series& series) {
  std::set<uint64_t> foundings;
  std::vector<std::string> newest;
  for (auto name = series.dated.rbegin(); name != series.dated.rend(); ++name) {
    const std::string path = (std::filesystem::path(folder) / *name).string();
    const Result<BackupManifest> manifest = ReadManifest(path);
    if (!manifest.ok() || manifest.value().topics.empty()) continue;
    if (foundings.insert(FoundingOf(manifest.value())).second) newest.push_back(path);
  }
  return newest;
}

}  // namespace

Result<Series> ListSeries(const std::string& folder) {
  const Result<std::set<std::string>> names = ListFolder(folder);
  if (!names.ok()) return names.error();
  Series series;
  for (const std::string& name : names.value()) {
    const absl::string_view stem = absl::StripSuffix(name, kPartialSuffix);
    std::error_code gone;
    const auto kind = symlink_status(std::filesystem::path(folder) / name, gone);
    if (!TimeOfName(stem).has_value() || !is_directory(kind)) continue;
    (stem == name ? series.dated : series.partial).push_back(name);
  }
  return series;
}

std::string NextBackupName(const Series& series, int64_t now_ms) {
  absl::Time time = absl::FromUnixMillis(now_ms);
  for (const std::vector<std::string>* names : {&series.dated, &series.partial}) {
    if (names->empty()) continue;
    const auto newest = TimeOfName(absl::StripSuffix(names->back(), kPartialSuffix));
    if (newest.has_value()) time = std::max(time, *newest + absl::Seconds(1));
  }
  return DatedName(time);
}

bool Supersedes(const BackupManifest& newer, const BackupManifest& older) {
  return newer.all && older.all && newer.complete() && older.complete() &&
         newer.cluster_id == older.cluster_id && FoundingOf(newer) == FoundingOf(older);
}

void NameMissingTopics(const std::string& folder, const BackupManifest& newest,
                       const Session& session) {
  const Result<Series> series = ListSeries(folder);
  if (!series.ok()) return;
  std::set<std::string> seen;
  for (const BackupTopic& topic : newest.topics) seen.insert(topic.name);
  for (auto name = series.value().dated.rbegin(); name != series.value().dated.rend(); ++name) {
    const std::string path = (std::filesystem::path(folder) / *name).string();
    const Result<BackupManifest> older = ReadManifest(path);
    if (!older.ok() || !Supersedes(newest, older.value())) continue;
    std::vector<std::string> missing;
    for (const BackupTopic& topic : older.value().topics) {
      if (seen.insert(topic.name).second) missing.push_back(topic.name);
    }
    if (!missing.empty())
      session.Warn("it lacks " + absl::StrJoin(missing, ", ") + "; the newest copy is in " + path);
    if (!older.value().lacks_topics) return;
  }
}

std::shared_ptr<const File> PinBackup(const std::string& folder) {
  std::error_code failure;
  const std::string name = std::filesystem::canonical(folder, failure).filename().string();
  if (!TimeOfName(name).has_value()) return nullptr;
  Result<File> opened = File::Open(folder, File::Mode::kFolder);
  if (!opened.ok()) return nullptr;
  for (Duration waited(0); !opened.value().LockShared() && waited < kPinWaitMax;
       waited += kPinPause) {
    PauseFor(kPinPause);
  }
  return std::make_shared<File>(std::move(opened.value()));
}

std::string ChooseBackup(const std::string& folder, const Session& session) {
  std::error_code failure;
  if (std::filesystem::exists(std::filesystem::path(folder) / kManifestName, failure))
    return folder;
  const Result<Series> series = ListSeries(folder);
  if (!series.ok() && std::filesystem::is_directory(folder, failure)) {
    session.Warn(series.error().message);
  }
  if (!series.ok() || series.value().dated.empty()) return folder;
  // After all volumes were lost, the newest backup may be that of the new, empty cluster.
  const std::vector<std::string> choices = NewestOfEachFounding(folder, series.value());
  if (choices.size() > 1) {
    session.Note("the cluster was bootstrapped again between these backups, so name one: " +
                 absl::StrJoin(choices, ", "));
    return folder;
  }
  std::string newest = (std::filesystem::path(folder) / series.value().dated.back()).string();
  session.Note("using the newest backup, " + newest);
  return newest;
}

}  // namespace quorum::client::quorumctl
