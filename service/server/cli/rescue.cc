// `quorumd dump backup`: saves topics from the directory of a stopped node, as a backup that
// `quorumctl restore` loads.
//
// The stored high watermark is only a lower bound, so acknowledged records may lie above it. They
// are saved too, unless the operator declines, and the output tells the two kinds apart.
//
// A partition that the directory lacks stays incomplete in the manifest, so a restore refuses its
// topic. A run on another node's directory adds it, and replaces each copy that is older. A
// copy that may lack records has a marker file, so that every later run reports it too.

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/backup/manifest.h"
#include "base/backup/tar_writer.h"
#include "base/digest.h"
#include "base/system_clock.h"
#include "base/text/shown.h"
#include "service/server/cli/survivor.h"
#include "service/server/cli/verbs.h"
#include "service/server/process/exit.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/read_only_store.h"
#include "storage/layout/field_line.h"
#include "storage/layout/recover.h"
#include "storage/rocksdb/rocks_engine.h"

namespace quorum::server {
namespace {

using storage::RecoveredReplica;

constexpr char kUnfinishedRecords[] = "records.partial";

Digest DigestOfFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string piece(1 << 16, '\0');
  Sha256 hash;
  while (file.read(piece.data(), static_cast<std::streamsize>(piece.size())).gcount() > 0) {
    hash.Add({piece.data(), static_cast<size_t>(file.gcount())});
  }
  return hash.Finish();
}

// The directory is about to be wiped, and a backup in it would go too.
std::optional<FatalError> RefuseFolderInDirectory(const DumpConfig& config) {
  std::error_code failure;
  const auto resolved = [&failure](const std::string& path) {
    return (std::filesystem::weakly_canonical(std::filesystem::absolute(path, failure), failure) /
            "")
        .string();
  };
  // Opening the directory names the error of one that cannot be resolved.
  const std::string data = resolved(config.data_dir);
  if (failure || !absl::StartsWith(resolved(config.to), data)) return std::nullopt;
  return ConfigError(storage::kBadRequest, "--to must name a directory outside of --data-dir.");
}

FatalError HoldsOtherFiles(const std::string& folder) {
  return ConfigError(
      storage::kBadRequest,
      absl::StrCat(text::Shown(folder), " holds other files. Name a new directory with --to."));
}

std::string MarkerName(const BackupTopic& topic, size_t index) {
  return RecordsFileName(topic, index) + ".incomplete";
}

// Reads the manifest of the runs on other nodes' directories into `manifest`, without the copies
// that are no longer intact.
std::optional<FatalError> ContinueRescue(const std::string& folder, BackupManifest* manifest) {
  if (auto error = storage::MakeDirectory(folder)) return error;
  std::error_code failure;
  std::filesystem::directory_iterator entry(folder, failure);
  const std::filesystem::directory_iterator end;
  // A new volume counts as empty.
  if (entry != end && entry->path().filename() == "lost+found") entry.increment(failure);
  if (entry == end && !failure) return std::nullopt;
  for (const std::string& path : {folder, absl::StrCat(folder, "/", kManifestName)}) {
    if (auto error = storage::CheckReadable(path)) return ConfigError(kBadConfig, error->message);
  }
  std::ostringstream text;
  text << std::ifstream(absl::StrCat(folder, "/", kManifestName)).rdbuf();
  const absl::StatusOr<BackupManifest> earlier = ParseManifest(text.str());
  if (!earlier.ok() || !earlier->stale || earlier->all ||
      earlier->cluster_id != manifest->cluster_id) {
    return HoldsOtherFiles(folder);
  }
  manifest->topics = earlier->topics;
  for (BackupTopic& topic : manifest->topics) {
    for (size_t index = 0; index < topic.partitions.size(); ++index) {
      const std::string path = absl::StrCat(folder, "/", RecordsFileName(topic, index));
      BackupPartition& saved = topic.partitions[index];
      if (auto error = storage::CheckReadable(path)) return error;
      if (auto error = storage::CheckReadable(absl::StrCat(folder, "/", MarkerName(topic, index))))
        return error;
      if (saved.digest != DigestOfFile(path)) saved = BackupPartition{Offset(1), Epoch(1)};
    }
  }
  return std::nullopt;
}

// A run with --partition saves one partition as a topic NAME-INDEX, with the id of its topic.
bool MayBeOnePartition(const BackupTopic& topic) {
  const size_t digits = topic.name.find_last_not_of("0123456789") + 1;
  return topic.partitions.size() == 1 && topic.name != UnknownName(TopicId(topic.id)) &&
         digits > 0 && digits < topic.name.size() && topic.name[digits - 1] == '-';
}

// Returns false if the manifest has another topic of that name or id.
bool AddTopic(BackupTopic topic, BackupManifest* manifest) {
  const std::string unknown = UnknownName(TopicId(topic.id));
  BackupTopic* same = nullptr;
  for (BackupTopic& listed : manifest->topics) {
    if (listed.id == topic.id) same = &listed;
    if (listed.id != topic.id && listed.name == topic.name) return false;
  }
  if (same == nullptr) {
    manifest->topics.push_back(std::move(topic));
    return true;
  }
  const bool learns_name = (same->name == unknown || topic.name == unknown) &&
                           !MayBeOnePartition(*same) && !MayBeOnePartition(topic);
  if (same->name != topic.name && !learns_name) return false;
  std::vector<BackupPartition> saved = std::move(same->partitions);
  saved.resize(std::max(saved.size(), topic.partitions.size()), {Offset(1), Epoch(1)});
  if (topic.name != unknown) *same = std::move(topic);
  same->partitions = std::move(saved);
  return true;
}

// One run, to a folder or to standard output.
class Rescue {
 public:
  Rescue(const DumpConfig& config, const Survivor& survivor)
      : config_(config), survivor_(survivor), manifest_{survivor.store.node.cluster_id} {
    // Another replica may have had more records.
    manifest_.stale = true;
  }

  // Adds to `gaps` a sentence for each thing that the backup lacks.
  std::optional<FatalError> Run(const std::vector<ChosenTopic>& chosen,
                                std::vector<std::string>* gaps) {
    if (auto error = streams() ? std::nullopt : ContinueRescue(config_.to, &manifest_))
      return error;
    for (const ChosenTopic& one : chosen) {
      if (!AddTopic(one.topic, &manifest_)) return HoldsOtherFiles(config_.to);
    }
    if (streams()) tar_.emplace(std::cout, SystemClock().WallTimeMs());
    std::optional<FatalError> error = streams() ? std::nullopt : SaveManifest();
    for (BackupTopic& topic : manifest_.topics) {
      const auto here = std::find_if(chosen.begin(), chosen.end(),
                                     [&](const auto& one) { return one.topic.id == topic.id; });
      if (here != chosen.end() && !error.has_value()) error = SaveTopic(here->replicas, &topic);
    }
    if (error.has_value() && streams()) return error;
    if (auto unsaved = SaveManifest(); error || unsaved) return error ? error : unsaved;
    ListGaps(gaps);
    return std::nullopt;
  }

 private:
  bool streams() const { return config_.to == "-"; }

  std::optional<FatalError> SaveManifest() {
    const std::string text = FormatManifest(manifest_);
    if (!tar_.has_value()) return storage::ReplaceFile(config_.to, kManifestName, text);
    tar_->Begin(kManifestName, text.size());
    tar_->Add(text);
    if (tar_->Finish()) return std::nullopt;
    return storage::ErrnoError("Cannot write", "standard output");
  }

  std::optional<FatalError> SaveTopic(const std::vector<const RecoveredReplica*>& replicas,
                                      BackupTopic* topic) {
    for (size_t index = 0; index < replicas.size(); ++index) {
      if (replicas[index] == nullptr) continue;
      auto error = streams() ? StreamReplica(*replicas[index], index, topic)
                             : SaveReplica(*replicas[index], index, topic);
      if (error.has_value()) return error;
    }
    return std::nullopt;
  }

  // tar needs the size first, and a recovery pod has no disk for staging. So it is read twice.
  std::optional<FatalError> StreamReplica(const RecoveredReplica& replica, size_t index,
                                          BackupTopic* topic) {
    const SavedReplica saved = EncodeReplica(survivor_, replica, config_.committed_only,
                                             [](absl::string_view) { return true; });
    const bool readable = saved.partition.digest.has_value();
    if (readable) {
      tar_->Begin(RecordsFileName(*topic, index), saved.partition.copied.bytes);
      const SavedReplica sent =
          EncodeReplica(survivor_, replica, config_.committed_only, [&](absl::string_view bytes) {
            tar_->Add(bytes);
            return std::cout.good();
          });
      if (!std::cout.good()) return storage::ErrnoError("Cannot write", "standard output");
      if (sent.partition.digest != saved.partition.digest) {
        return DamageError(storage::kIoError, "The disk returns other bytes each time it is read.");
      }
      topic->partitions[index] = saved.partition;
    }
    if (!saved.lack.empty()) {
      WarnOf(*topic, replica) << " may lack records: " << saved.lack << "\n";
      lacking_.push_back(absl::StrCat(topic->name, ":", index));
    }
    Tell(*topic, index, replica, saved, readable);
    return std::nullopt;
  }

  FatalOr<SavedReplica> WriteRecords(const RecoveredReplica& replica,
                                     const std::string& path) const {
    const storage::OpenFile file(path, O_WRONLY | O_CREAT | O_TRUNC);
    if (file.descriptor < 0) return storage::ErrnoError("Cannot make", path);
    std::optional<FatalError> failure;
    uint64_t position = 0;
    SavedReplica saved =
        EncodeReplica(survivor_, replica, config_.committed_only, [&](absl::string_view bytes) {
          if (!failure && !storage::WriteAll(file.descriptor, bytes, position)) {
            failure = storage::ErrnoError("Cannot write", path);
          }
          position += bytes.size();
          return !failure.has_value();
        });
    if (failure.has_value()) return *failure;
    if (fsync(file.descriptor) == 0) return saved;
    return storage::ErrnoError("Cannot fsync", path);
  }

  // Saves the replica as partition `index`, unless the folder has a newer copy.
  std::optional<FatalError> SaveReplica(const RecoveredReplica& replica, size_t index,
                                        BackupTopic* topic) const {
    const std::string path = absl::StrCat(config_.to, "/", kUnfinishedRecords);
    const FatalOr<SavedReplica> written = WriteRecords(replica, path);
    if (!written.has_value()) {
      unlink(path.c_str());
      return written.error();
    }
    const SavedReplica& saved = *written;
    // As in an election, the epoch of the last record decides before the length.
    BackupPartition& listed = topic->partitions[index];
    const bool replaces =
        saved.partition.digest.has_value() &&
        (!listed.digest.has_value() ||
         std::tie(saved.partition.epoch, saved.partition.end) > std::tie(listed.epoch, listed.end));
    const std::string kept = absl::StrCat(config_.to, "/", RecordsFileName(*topic, index));
    std::optional<FatalError> error;
    if (replaces && std::rename(path.c_str(), kept.c_str()) != 0)
      error = storage::ErrnoError("Cannot write", kept);
    unlink(path.c_str());
    if (error.has_value()) return error;
    if (replaces) listed = saved.partition;
    const std::string& lack = saved.lack;
    // The marker holds the highest end that a faulty replica should have had.
    const std::string marker = absl::StrCat(config_.to, "/", MarkerName(*topic, index));
    int64_t known_end = 0;
    std::ifstream(marker) >> known_end;
    if (lack.empty() && IsListed(listed, saved) && replica.log_end >= Offset(known_end))
      unlink(marker.c_str());
    const Offset due =
        std::max(replica.log_end, replica.election.promised_end.value_or(OffsetAndEpoch()).offset);
    if (!lack.empty() && (replaces || listed.end < due)) {
      WarnOf(*topic, replica) << " may lack records: " << lack << "\n";
      error = storage::ReplaceFile(config_.to, MarkerName(*topic, index),
                                   absl::StrCat(std::max(known_end, due.value()), "\n"));
    }
    Tell(*topic, index, replica, saved, replaces);
    return error;
  }

  static bool IsListed(const BackupPartition& listed, const SavedReplica& saved) {
    return saved.partition.digest.has_value() && listed.end == saved.partition.end &&
           listed.epoch == saved.partition.epoch;
  }

  static std::ostream& WarnOf(const BackupTopic& topic, const RecoveredReplica& replica) {
    return std::cerr << "WARNING Partition " << replica.partition.index << " of " << topic.name;
  }

  // Prints the line of a partition.
  void Tell(const BackupTopic& topic, size_t index, const RecoveredReplica& replica,
            const SavedReplica& saved, bool replaces) const {
    const BackupPartition& listed = topic.partitions[index];
    const bool is_listed = IsListed(listed, saved);
    storage::FieldLine line(config_.format);
    line.AddText("topic", topic.name);
    line.AddNumber("partition", replica.partition.index);
    line.AddText("outcome", replaces ? "saved" : listed.digest.has_value() ? "kept" : "unreadable");
    line.AddNumber("records", static_cast<int64_t>(listed.copied.records));
    line.AddNumber("committed_end", replica.high_watermark_bound.value());
    line.AddNumber("end", listed.end.value());
    if (is_listed) line.AddNumber("maybe_uncommitted", static_cast<int64_t>(saved.uncommitted));
    (streams() ? std::cerr : std::cout) << line.Finish() << "\n";
    if (replaces && saved.uncommitted > 0) {
      WarnOf(topic, replica) << " has " << saved.uncommitted << " records from offset "
                             << replica.high_watermark_bound
                             << " on that may be acknowledged or uncommitted. "
                             << "--committed-only, with a new --to, leaves them out.\n";
    }
    if (config_.committed_only && !is_listed && listed.digest.has_value()) {
      WarnOf(topic, replica)
          << " keeps the copy of an earlier run, which may have uncommitted records.\n";
    }
  }

  void ListGaps(std::vector<std::string>* gaps) {
    std::vector<std::string> missing;
    for (const BackupTopic& topic : manifest_.topics) {
      std::vector<size_t> indexes;
      for (size_t index = 0; index < topic.partitions.size(); ++index) {
        if (!topic.partitions[index].digest.has_value()) indexes.push_back(index);
        const std::string marker = absl::StrCat(config_.to, "/", MarkerName(topic, index));
        if (!streams() && ::access(marker.c_str(), F_OK) == 0) {
          lacking_.push_back(absl::StrCat(topic.name, ":", index));
        }
      }
      if (indexes.empty()) continue;
      missing.push_back(absl::StrCat(topic.name, ":", text::Shown(absl::StrJoin(indexes, ","))));
    }
    const char* const advice =
        streams() ? "Run the command on another node's directory too"
                  : "Run the command on another node's directory with the same --to";
    if (!missing.empty()) {
      gaps->push_back(absl::StrCat(
          "The backup lacks these partitions, so a restore must name only the other topics: ",
          absl::StrJoin(missing, " "), ". ", advice,
          ", or save each partition alone with --partition."));
    }
    if (lacking_.empty()) return;
    gaps->push_back(absl::StrCat(
        "These partitions may lack records: ", absl::StrJoin(lacking_, " "), ". ", advice, "."));
  }

  const DumpConfig& config_;
  const Survivor& survivor_;
  BackupManifest manifest_;
  // Only for a stream.
  std::optional<TarWriter> tar_;
  // The partitions whose copies may lack records.
  std::vector<std::string> lacking_;
};

}  // namespace

std::optional<FatalError> RunRescue(const DumpConfig& config) {
  if (config.to == "-" && isatty(STDOUT_FILENO) != 0) {
    return ConfigError(kBadFlag, "Standard output is a terminal. Redirect or pipe it.");
  }
  if (auto error = config.to == "-" ? std::nullopt : RefuseFolderInDirectory(config)) return error;
  ASSIGN_OR_RETURN(const auto store,
                   storage::ReadOnlyStore::Salvage(config.data_dir, storage::RocksEngine()));
  ASSIGN_OR_RETURN(storage::FoundStore found, storage::RecoverImage(store->database(), {0, 1}));
  std::vector<std::string> gaps;
  for (const auto& loss : {store->damage(), store->CheckFloor(found)}) {
    if (loss.has_value()) gaps.push_back("The newest records may be missing: " + loss->message);
  }
  const Survivor survivor{store->database(), storage::ImageFolder(config.data_dir),
                          std::move(found.store), !gaps.empty()};
  ASSIGN_OR_RETURN(const auto chosen, ChooseTopics(config, survivor));
  for (const ChosenTopic& one : chosen) {
    if (one.topic.name != UnknownName(TopicId(one.topic.id)) || config.partition.has_value())
      continue;
    gaps.push_back(absl::StrCat("The metadata log here does not describe ", one.topic.name,
                                ", so its settings and its partition count are guessed. Check them "
                                "before a restore."));
  }
  if (auto error = Rescue(config, survivor).Run(chosen, &gaps)) return error;
  if (gaps.empty()) return std::nullopt;
  return DamageError(storage::kIncomplete, absl::StrJoin(gaps, " "));
}

}  // namespace quorum::server
