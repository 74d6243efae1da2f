#include "service/server/cli/survivor.h"

#include <algorithm>
#include <iostream>
#include <map>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/digest.h"
#include "base/text/shown.h"
#include "base/topics/topic_config.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/server/process/exit.h"
#include "storage/directory/data_directory.h"
#include "storage/images/replica_records.h"
#include "storage/layout/recover.h"

namespace quorum::server {
namespace {

using storage::RecoveredReplica;
using KnownTopics = std::map<TopicId, controller::Topic>;

// The topics with a replica here, named after their ids, with the policy that their images show.
KnownTopics ListHeldTopics(const Survivor& survivor) {
  KnownTopics topics;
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
  return topics;
}

// Adds what the metadata log says: names, settings, and the topics without a replica here.
KnownTopics DescribeTopics(const Survivor& survivor, const KnownTopics& held) {
  KnownTopics topics = held;
  const auto describe = [&](const RecordView& record) {
    const auto decoded = controller::DecodeCatalogRecord(CopyRecord(record).fields);
    if (!decoded.ok() || !decoded->has_value()) return absl::OkStatus();
    if (const auto* topic = std::get_if<controller::Topic>(&**decoded)) {
      const uint32_t count = std::exchange(topics[topic->id], *topic).partition_count;
      topics[topic->id].partition_count = std::max(count, topic->partition_count);
    } else if (const auto* deletion = std::get_if<controller::TopicDeletion>(&**decoded)) {
      if (held.count(deletion->id) == 0) topics.erase(deletion->id);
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
  // A topic that was created again has the name, and a replica of the old one may still be here.
  std::set<std::string> names;
  for (auto newest = topics.rbegin(); newest != topics.rend(); ++newest) {
    controller::Topic& topic = newest->second;
    if (!names.insert(topic.name).second) topic.name = UnknownName(topic.id);
  }
  return topics;
}

ChosenTopic Choose(const Survivor& survivor, const controller::Topic& topic,
                   std::optional<uint32_t> only) {
  ChosenTopic chosen{
      {topic.name, topic.id.value(), topic.replica_count, topics::FormatTopicConfig(topic.policy)}};
  for (uint32_t index = 0; index < topic.partition_count; ++index) {
    if (index != only.value_or(index)) continue;
    chosen.replicas.push_back(survivor.Find({topic.id, index}));
    chosen.topic.partitions.push_back({Offset(1), Epoch(1)});
  }
  // Keys would hash differently, so it must not pass for the topic.
  if (chosen.replicas.size() < topic.partition_count) {
    absl::StrAppend(&chosen.topic.name, "-", only.value_or(0));
  }
  return chosen;
}

TopicId IdOfNamed(const Survivor& survivor, const KnownTopics& topics, const std::string& name) {
  for (const auto& [id, topic] : topics) {
    if (topic.name == name) return id;
  }
  uint64_t id = 0;
  if (!absl::SimpleAtoi(name, &id)) return TopicId(0);
  return storage::ExpandShortForm(survivor.database, {TopicId(id), 0}).topic;
}

// The epoch of the record before `end`.
Epoch EpochBelow(const RecoveredReplica& replica, Offset end) {
  Epoch last = replica.start.point().epoch;
  for (const auto& [epoch, start] : replica.leader_epochs) {
    if (start < end) last = std::max(last, epoch);
  }
  return last;
}

std::string FindLack(const Survivor& survivor, const RecoveredReplica& replica) {
  if (replica.damage.has_value()) return *replica.damage;
  if (survivor.lacks_writes) return "the node's last writes are unreadable";
  const OffsetAndEpoch end{replica.log_end, EpochBelow(replica, replica.log_end)};
  if (end < replica.election.promised_end.value_or(end)) return "the replica was being rebuilt";
  return replica.log_end == Offset(0) ? "the replica has never heard a leader" : "";
}

}  // namespace

const RecoveredReplica* Survivor::Find(PartitionId partition) const {
  for (const RecoveredReplica& replica : store.replicas) {
    if (replica.partition == partition && !replica.tombstone) return &replica;
  }
  return nullptr;
}

std::string UnknownName(TopicId id) { return absl::StrCat("topic-", id.value()); }

FatalOr<std::vector<ChosenTopic>> ChooseTopics(const DumpConfig& config, const Survivor& survivor) {
  std::vector<ChosenTopic> chosen;
  const KnownTopics held = ListHeldTopics(survivor);
  const KnownTopics topics = DescribeTopics(survivor, held);
  const auto refuse = [&](const std::string& what) {
    std::vector<std::string> names;
    for (const auto& [id, topic] : held) names.push_back(topics.at(id).name);
    return ConfigError(storage::kBadRequest,
                       absl::StrCat("The directory has no such replica: ", what,
                                    ". It has replicas of these topics: ",
                                    text::Shown(absl::StrJoin(names, ", ")), "."));
  };
  if (config.partition.has_value()) {
    const PartitionId asked = storage::ExpandShortForm(survivor.database, *config.partition);
    if (held.count(asked.topic) == 0 || survivor.Find(asked) == nullptr)
      return refuse("--partition");
    chosen.push_back(Choose(survivor, topics.at(asked.topic), asked.index));
    return chosen;
  }
  if (held.empty()) return refuse("any topic");
  std::set<TopicId> named;
  for (const std::string& name : config.topics) {
    const TopicId id = IdOfNamed(survivor, topics, name);
    if (held.count(id) == 0) return refuse(text::Shown(name));
    named.insert(id);
  }
  for (const auto& [id, topic] : topics) {
    if (named.empty() || named.count(id) > 0) chosen.push_back(Choose(survivor, topic, {}));
  }
  return chosen;
}

SavedReplica EncodeReplica(const Survivor& survivor, const RecoveredReplica& replica,
                           bool committed_only,
                           const std::function<bool(absl::string_view)>& write) {
  SavedReplica saved;
  BackupPartition& partition = saved.partition;
  partition.epoch = std::max(Epoch(1), replica.start.point().epoch);
  RecordImageBuilder builder;
  Sha256 hash;
  const auto add = [&](const std::string& bytes) {
    hash.Add(bytes);
    partition.copied.bytes += bytes.size();
    return write(bytes) ? absl::OkStatus() : absl::CancelledError();
  };
  storage::RecordVisitor visitor;
  visitor.application = [&](absl::string_view bytes) {
    builder.AddApplication(bytes);
    return add(builder.Take());
  };
  const Offset committed = std::max(replica.high_watermark_bound, replica.start.image.end);
  visitor.record = [&](const RecordView& record) {
    if (absl::Status added = builder.Add(record); !added.ok()) return added;
    ++partition.copied.records;
    partition.epoch = std::max(partition.epoch, record.epoch);
    if (record.offset >= committed) ++saved.uncommitted;
    return add(builder.Take());
  };
  absl::Status damage = storage::VisitImage(survivor.database, survivor.images, replica, visitor);
  if (damage.ok()) {
    const Offset end = committed_only ? replica.high_watermark_bound : kOffsetLimit;
    damage = storage::VisitLog(survivor.database, replica, end, visitor, &partition.end);
    if (add(builder.Finish()).ok()) partition.digest = hash.Finish();
    partition.end = std::max(partition.end, Offset(1));
  }
  partition.epoch = std::max(partition.epoch, EpochBelow(replica, partition.end));
  saved.lack = damage.ok() ? FindLack(survivor, replica) : std::string(damage.message());
  return saved;
}

}  // namespace quorum::server
