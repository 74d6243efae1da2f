// `quorumd dump backup`: saves a topic from the directory of a stopped node, as a backup that
// `quorumctl restore` loads.
//
// The stored high watermark is only a lower bound, so acknowledged records may lie above it. They
// are saved too, unless the operator declines, and the output tells the two kinds apart.
//
// A partition that the directory lacks stays incomplete in the manifest, so a restore refuses the
// backup. A run on another node's directory adds it, and replaces each copy that is older. A
// copy that may lack records has a marker file, so that every later run reports it too.

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "service/base/backup/manifest.h"
#include "service/base/digest.h"
#include "service/base/text/shown.h"
#include "service/base/topics/topic_config.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/server/cli/verbs.h"
#include "service/server/process/exit.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/image_folder.h"
#include "storage/directory/read_only_store.h"
#include "storage/images/replica_records.h"
#include "storage/layout/field_line.h"
#include "storage/layout/recover.h"
#include "storage/rocksdb/rocks_engine.h"

namespace quorum::server {
namespace {

using storage::RecoveredReplica;

constexpr char kUnfinishedRecords[] = "records.partial";

// The directory of the stopped node.
struct Survivor {
  const storage::Image& database;
  const storage::ImageFolder images;
  const storage::RecoveredStore store;
  // The end of the database's write-ahead log is lost.
  const bool lacks_writes;

  const RecoveredReplica* Find(PartitionId partition) const {
    for (const RecoveredReplica& replica : store.replicas) {
      if (replica.partition == partition && !replica.tombstone) return &replica;
    }
    return nullptr;
  }
};

std::string UnknownName(TopicId id) { return absl::StrCat("topic-", id.value()); }

// The topics with a replica here. One that the metadata log does not describe is named after its
// id, and gets the cleanup policy that its images show.
std::map<TopicId, controller::Topic> ListHeldTopics(const Survivor& survivor) {
  std::map<TopicId, controller::Topic> topics;
  for (const RecoveredReplica& replica : survivor.store.replicas) {
    if (replica.tombstone || replica.partition == kMetadataPartition) continue;
    const TopicId id = replica.partition.topic;
    const controller::Topic unknown{id, UnknownName(id), 0, 1};
    controller::Topic& topic = topics.try_emplace(id, unknown).first->second;
    topic.partition_count = replica.partition.index + 1;
    const ImageKind image = replica.start.image.kind;
    if (image == ImageKind::kFold) topic.policy.kind = CleanupPolicy::Kind::kCompact;
    if (image == ImageKind::kUpload) topic.policy.kind = CleanupPolicy::Kind::kSnapshot;
  }
  const auto describe = [&topics](const RecordView& record) {
    const auto decoded = controller::DecodeCatalogRecord(CopyRecord(record).fields);
    const auto* topic =
        decoded.ok() && *decoded ? std::get_if<controller::Topic>(&**decoded) : nullptr;
    if (topic != nullptr && topics.count(topic->id) > 0) {
      const uint32_t held = std::exchange(topics[topic->id], *topic).partition_count;
      topics[topic->id].partition_count = std::max(held, topic->partition_count);
    }
    return absl::OkStatus();
  };
  if (const RecoveredReplica* metadata = survivor.Find(kMetadataPartition)) {
    const storage::RecordVisitor visitor{[](absl::string_view) { return absl::OkStatus(); },
                                         describe};
    Offset reached;
    absl::Status read = storage::VisitImage(survivor.database, survivor.images, *metadata, visitor);
    read.Update(storage::VisitLog(survivor.database, *metadata, kOffsetLimit, visitor, &reached));
    if (!read.ok())
      std::cerr << "WARNING Names and settings of topics may be old. The metadata log is corrupt: "
                << read.message() << "\n";
  }
  return topics;
}

// Sets `topic`, and the replica of each of its partitions; null for one that is not here.
std::optional<FatalError> ChooseReplicas(const DumpConfig& config, const Survivor& survivor,
                                         BackupTopic* topic,
                                         std::vector<const RecoveredReplica*>* replicas) {
  PartitionId asked = config.partition.value_or(PartitionId());
  if (uint64_t id = 0; absl::SimpleAtoi(config.topic, &id)) asked.topic = TopicId(id);
  asked = storage::ExpandShortForm(survivor.database, asked);
  const std::map<TopicId, controller::Topic> held = ListHeldTopics(survivor);
  auto found = held.find(asked.topic);
  std::vector<std::string> names;
  for (auto one = held.begin(); one != held.end(); ++one) {
    if (one->second.name == config.topic) found = one;
    names.push_back(one->second.name);
  }
  if (found == held.end() || (config.partition.has_value() && survivor.Find(asked) == nullptr)) {
    return ConfigError(
        storage::kBadRequest,
        absl::StrCat("The directory has no such replica. It has replicas of these topics: ",
                     text::Shown(absl::StrJoin(names, ", ")), "."));
  }
  const controller::Topic& chosen = found->second;
  *topic = {chosen.name, chosen.id.value(), chosen.replica_count,
            topics::FormatTopicConfig(chosen.policy)};
  for (uint32_t index = 0; index < chosen.partition_count; ++index) {
    if (config.partition.has_value() && index != asked.index) continue;
    replicas->push_back(survivor.Find({chosen.id, index}));
    topic->partitions.push_back({Offset(1), Epoch(1)});
  }
  // Keys would hash differently, so it must not pass for the topic.
  if (replicas->size() < chosen.partition_count) absl::StrAppend(&topic->name, "-", asked.index);
  return std::nullopt;
}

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
  if (!absl::StartsWith(resolved(config.to), resolved(config.data_dir))) return std::nullopt;
  return ConfigError(storage::kBadRequest, "--to must name a directory outside of --data-dir.");
}

// Takes over the partitions that a run on another node's directory has saved in the folder.
std::optional<FatalError> ContinueRescue(const std::string& folder, BackupManifest* manifest) {
  if (auto error = storage::MakeDirectory(folder)) return error;
  std::error_code failure;
  if (std::filesystem::is_empty(folder, failure)) return std::nullopt;
  std::ostringstream text;
  text << std::ifstream(absl::StrCat(folder, "/", kManifestName)).rdbuf();
  const absl::StatusOr<BackupManifest> earlier = ParseManifest(text.str());
  BackupTopic& topic = manifest->topics.front();
  if (!earlier.ok() || !earlier->stale || earlier->cluster_id != manifest->cluster_id ||
      earlier->topics.size() != 1 || earlier->topics[0].id != topic.id ||
      earlier->topics[0].name != topic.name) {
    return ConfigError(
        storage::kBadRequest,
        absl::StrCat(text::Shown(folder), " holds other files. Name a new directory with --to."));
  }
  const std::vector<BackupPartition>& saved = earlier->topics[0].partitions;
  topic.partitions.resize(std::max(topic.partitions.size(), saved.size()));
  for (size_t index = 0; index < saved.size(); ++index) {
    const std::string path = absl::StrCat(folder, "/", RecordsFileName(topic, index));
    const bool intact = saved[index].digest == DigestOfFile(path);
    topic.partitions[index] = intact ? saved[index] : BackupPartition{Offset(1), Epoch(1)};
  }
  return std::nullopt;
}

struct SavedReplica {
  // Has no digest if the snapshot is unreadable, because the log alone is the state at no offset.
  BackupPartition partition;
  uint64_t uncommitted = 0;
  // Why records are missing.
  absl::Status damage;
};

std::optional<FatalError> WriteRecords(const Survivor& survivor, const RecoveredReplica& replica,
                                       Offset end, const std::string& path, SavedReplica* saved) {
  const storage::OpenFile file(path, O_WRONLY | O_CREAT | O_TRUNC);
  if (file.descriptor < 0) return storage::ErrnoError("Cannot make", path);
  BackupPartition& partition = saved->partition;
  partition.epoch = std::max(Epoch(1), replica.start.point().epoch);
  RecordImageBuilder builder;
  Sha256 hash;
  std::optional<FatalError> failure;
  const auto write = [&](const std::string& bytes) {
    hash.Add(bytes);
    if (!failure && !storage::WriteAll(file.descriptor, bytes, partition.copied.bytes)) {
      failure = storage::ErrnoError("Cannot write", path);
    }
    partition.copied.bytes += bytes.size();
    return failure.has_value() ? absl::CancelledError() : absl::OkStatus();
  };
  storage::RecordVisitor visitor;
  visitor.application = [&](absl::string_view bytes) {
    builder.AddApplication(bytes);
    return write(builder.Take());
  };
  const Offset committed = std::max(replica.high_watermark_bound, replica.start.image.end);
  visitor.record = [&](const RecordView& record) {
    if (absl::Status added = builder.Add(record); !added.ok()) return added;
    ++partition.copied.records;
    partition.epoch = std::max(partition.epoch, record.epoch);
    if (record.offset >= committed) ++saved->uncommitted;
    return write(builder.Take());
  };
  saved->damage = storage::VisitImage(survivor.database, survivor.images, replica, visitor);
  if (!saved->damage.ok()) return failure;
  saved->damage = storage::VisitLog(survivor.database, replica, end, visitor, &partition.end);
  if (!write(builder.Finish()).ok()) return failure;
  if (fsync(file.descriptor) != 0) return storage::ErrnoError("Cannot fsync", path);
  partition.end = std::max(partition.end, Offset(1));
  partition.digest = hash.Finish();
  return std::nullopt;
}

// The epoch of the record before `end`.
Epoch EpochBelow(const RecoveredReplica& replica, Offset end) {
  Epoch last = replica.start.point().epoch;
  for (const auto& [epoch, start] : replica.leader_epochs) {
    if (start < end) last = std::max(last, epoch);
  }
  return last;
}

// Why the replica may lack records that were acknowledged; empty if nothing suggests so.
std::string FindLack(const Survivor& survivor, const RecoveredReplica& replica,
                     const SavedReplica& saved) {
  if (!saved.damage.ok()) return std::string(saved.damage.message());
  if (replica.damage.has_value()) return *replica.damage;
  if (survivor.lacks_writes) return "the node's last writes are unreadable";
  const OffsetAndEpoch end{replica.log_end, EpochBelow(replica, replica.log_end)};
  if (end < replica.election.promised_end.value_or(end)) return "the replica was being rebuilt";
  return replica.log_end == Offset(0) ? "the replica has never heard a leader" : "";
}

std::string MarkerName(const BackupTopic& topic, size_t index) {
  return RecordsFileName(topic, index) + ".incomplete";
}

// Saves the replica as partition `index`, unless the folder has a newer copy, and prints its line.
std::optional<FatalError> SaveReplica(const DumpConfig& config, const Survivor& survivor,
                                      const RecoveredReplica& replica, size_t index,
                                      BackupTopic* topic) {
  const std::string path = absl::StrCat(config.to, "/", kUnfinishedRecords);
  SavedReplica saved;
  const Offset end = config.committed_only ? replica.high_watermark_bound : kOffsetLimit;
  std::optional<FatalError> error = WriteRecords(survivor, replica, end, path, &saved);
  saved.partition.epoch = std::max(saved.partition.epoch, EpochBelow(replica, saved.partition.end));
  // As in an election, the epoch of the last record decides before the length.
  BackupPartition& listed = topic->partitions[index];
  const bool replaces =
      !error.has_value() && saved.partition.digest.has_value() &&
      (!listed.digest.has_value() ||
       std::tie(saved.partition.epoch, saved.partition.end) > std::tie(listed.epoch, listed.end));
  const std::string kept = absl::StrCat(config.to, "/", RecordsFileName(*topic, index));
  if (replaces && std::rename(path.c_str(), kept.c_str()) != 0)
    error = storage::ErrnoError("Cannot write", kept);
  unlink(path.c_str());
  if (error.has_value()) return error;
  if (replaces) listed = saved.partition;
  const std::string lack = FindLack(survivor, replica, saved);
  const bool is_listed = saved.partition.digest.has_value() && listed.end == saved.partition.end &&
                         listed.epoch == saved.partition.epoch;
  const std::string about = absl::StrCat("WARNING Partition ", replica.partition.index);
  // The marker holds the highest end that a faulty replica should have had.
  const std::string marker = absl::StrCat(config.to, "/", MarkerName(*topic, index));
  int64_t known_end = 0;
  std::ifstream(marker) >> known_end;
  if (lack.empty() && is_listed && replica.log_end >= Offset(known_end)) unlink(marker.c_str());
  const Offset due =
      std::max(replica.log_end, replica.election.promised_end.value_or(OffsetAndEpoch()).offset);
  if (!lack.empty() && (replaces || listed.end < due)) {
    std::cerr << about << " may lack records: " << lack << "\n";
    error = storage::ReplaceFile(config.to, MarkerName(*topic, index),
                                 absl::StrCat(std::max(known_end, due.value()), "\n"));
  }
  storage::FieldLine line(config.format);
  line.AddNumber("partition", replica.partition.index);
  line.AddText("outcome", replaces ? "saved" : listed.digest.has_value() ? "kept" : "unreadable");
  line.AddNumber("records", static_cast<int64_t>(listed.copied.records));
  line.AddNumber("committed_end", replica.high_watermark_bound.value());
  line.AddNumber("end", listed.end.value());
  if (is_listed) line.AddNumber("maybe_uncommitted", static_cast<int64_t>(saved.uncommitted));
  std::cout << line.Finish() << "\n";
  if (replaces && saved.uncommitted > 0) {
    std::cerr << about << " has " << saved.uncommitted << " records from offset "
              << replica.high_watermark_bound << " on that may be acknowledged or uncommitted. "
              << "--committed-only, with a new --to, leaves them out.\n";
  }
  if (config.committed_only && !is_listed && listed.digest.has_value()) {
    std::cerr << about
              << " keeps the copy of an earlier run, which may have uncommitted records.\n";
  }
  return error;
}

}  // namespace

std::optional<FatalError> RunRescue(const DumpConfig& config) {
  if (auto error = RefuseFolderInDirectory(config)) return error;
  std::unique_ptr<storage::ReadOnlyStore> store;
  if (auto error = storage::ReadOnlyStore::Salvage(config.data_dir, storage::RocksEngine(), &store))
    return error;
  storage::FoundStore found;
  if (auto error = storage::RecoverImage(store->database(), {0, 1}, &found)) return error;
  std::vector<std::string> gaps;
  for (const auto& loss : {store->damage(), store->CheckFloor(found)}) {
    if (loss.has_value()) gaps.push_back("The newest records may be missing: " + loss->message);
  }
  const Survivor survivor{store->database(), storage::ImageFolder(config.data_dir),
                          std::move(found.store), !gaps.empty()};
  BackupManifest manifest{survivor.store.node.cluster_id, {BackupTopic()}};
  // Another replica may have had more records.
  manifest.stale = true;
  BackupTopic& topic = manifest.topics.front();
  std::vector<const RecoveredReplica*> replicas;
  if (auto error = ChooseReplicas(config, survivor, &topic, &replicas)) return error;
  if (topic.name == UnknownName(TopicId(topic.id)) && !config.partition.has_value()) {
    gaps.emplace_back(
        "The metadata log here does not describe the topic, so its settings and its partition "
        "count are guessed. Check them before a restore.");
  }
  if (auto error = ContinueRescue(config.to, &manifest)) return error;
  const auto save = [&] {
    return storage::ReplaceFile(config.to, kManifestName, FormatManifest(manifest));
  };
  std::optional<FatalError> error = save();
  std::vector<size_t> missing;
  std::vector<size_t> incomplete;
  for (size_t index = 0; !error.has_value() && index < topic.partitions.size(); ++index) {
    if (index < replicas.size() && replicas[index] != nullptr) {
      error = SaveReplica(config, survivor, *replicas[index], index, &topic);
    }
    if (!topic.partitions[index].digest.has_value()) missing.push_back(index);
    const std::string marker = absl::StrCat(config.to, "/", MarkerName(topic, index));
    if (::access(marker.c_str(), F_OK) == 0) incomplete.push_back(index);
  }
  if (auto unsaved = save(); error || unsaved) return error ? error : unsaved;
  if (!missing.empty()) {
    gaps.push_back(
        absl::StrCat("The backup lacks these partitions, so a restore refuses it: ",
                     text::Shown(absl::StrJoin(missing, ", ")),
                     ". Run the command on another node's directory with the same --to, or "
                     "save each partition alone with --partition."));
  }
  if (!incomplete.empty()) {
    gaps.push_back(absl::StrCat(
        "These partitions may lack records: ", text::Shown(absl::StrJoin(incomplete, ", ")),
        ". Run the command on another node's directory with the same --to."));
  }
  if (gaps.empty()) return std::nullopt;
  return DamageError(storage::kIncomplete, absl::StrJoin(gaps, " "));
}

}  // namespace quorum::server
