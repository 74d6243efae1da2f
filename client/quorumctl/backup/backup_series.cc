#include "client/quorumctl/backup/backup_series.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/cli/messages.h"
#include "service/base/cluster/founding_number.h"

namespace quorum::client::quorumctl {
namespace {

// Without colons, which some file systems and `kubectl cp` refuse.
constexpr char kDatedForm[] = "%E4Y-%m-%dT%H%M%SZ";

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

bool IsDecimal(absl::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == absl::string_view::npos;
}

uint64_t FoundingOf(const Manifest& manifest) {
  return manifest.topics.front().id / static_cast<uint64_t>(kIdsPerFounding);
}

// Returns the newest folder of each cluster bootstrap.
std::vector<std::string> NewestOfEachFounding(const std::string& folder, const Series& series) {
  std::set<uint64_t> foundings;
  std::vector<std::string> newest;
  for (auto name = series.dated.rbegin(); name != series.dated.rend(); ++name) {
    const std::string path = (std::filesystem::path(folder) / *name).string();
    const Result<Manifest> manifest = ReadManifest(path);
    if (!manifest.ok() || manifest.value().topics.empty()) continue;
    if (foundings.insert(FoundingOf(manifest.value())).second) newest.push_back(path);
  }
  return newest;
}

}  // namespace

Result<Series> ListSeries(const std::string& folder) {
  Series series;
  std::error_code failure;
  for (std::filesystem::directory_iterator entry(folder, failure), end; entry != end;
       entry.increment(failure)) {
    const std::string name = entry->path().filename().string();
    const absl::string_view stem = absl::StripSuffix(name, kPartialSuffix);
    std::error_code gone;
    if (!TimeOfName(stem).has_value() || !is_directory(entry->symlink_status(gone))) continue;
    (stem == name ? series.dated : series.partial).push_back(name);
  }
  if (failure) {
    return ClientError(google::rpc::FAILED_PRECONDITION,
                       absl::StrCat("cannot list ", folder, ": ", failure.message()));
  }
  std::sort(series.dated.begin(), series.dated.end());
  std::sort(series.partial.begin(), series.partial.end());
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

bool IsBackupFileName(const std::string& name) {
  if (name == kManifestName || name == kPartialManifestName) return true;
  using Halves = std::pair<absl::string_view, absl::string_view>;
  Halves file = absl::StrSplit(name, absl::MaxSplits('.', 1));
  const Halves partition = absl::StrSplit(file.first, absl::MaxSplits('-', 1));
  return IsDecimal(partition.first) && IsDecimal(partition.second) &&
         (file.second == "records" ||
          (absl::ConsumePrefix(&file.second, "part") && IsDecimal(file.second)));
}

bool Supersedes(const Manifest& newer, const Manifest& older) {
  return newer.all && older.all && newer.complete() && older.complete() &&
         newer.cluster_id == older.cluster_id && FoundingOf(newer) == FoundingOf(older);
}

std::string ChooseBackup(const std::string& folder, const Session& session) {
  std::error_code failure;
  if (std::filesystem::exists(std::filesystem::path(folder) / kManifestName, failure))
    return folder;
  const Result<Series> series = ListSeries(folder);
  if (!series.ok() || series.value().dated.empty()) return folder;
  // After all volumes were lost, the newest backup may be that of the new, empty cluster.
  const std::vector<std::string> choices = NewestOfEachFounding(folder, series.value());
  if (choices.size() > 1) {
    session.streams.err
        << MessageLine(absl::StrCat(
               "the cluster was bootstrapped again between these backups, so name one: ",
               absl::StrJoin(choices, ", ")))
        << "\n";
    return folder;
  }
  std::string newest = (std::filesystem::path(folder) / series.value().dated.back()).string();
  session.streams.err << MessageLine("using the newest backup, " + newest) << "\n";
  return newest;
}

}  // namespace quorum::client::quorumctl
