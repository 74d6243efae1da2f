#include "storage/layout/recoveries_codec.h"

#include <utility>

#include "base/check.h"
#include "base/cluster/key_message.h"
#include "quorum/storage/v1/storage.pb.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {
namespace {

constexpr ValuePlace kPlace{ColumnFamily::kDefault, kRecoveriesKey};

std::optional<RecoveryReport> ReportOf(const v1::Recoveries& message) {
  RecoveryReport report;
  if (!LoadKeys(message.lost(), &report.lost)) return std::nullopt;
  for (const v1::Recoveries::Partition& stored : message.partitions()) {
    ReportedPartition& partition = report.partitions.emplace_back();
    partition.partition = PartitionId{TopicId(stored.topic_id()), stored.index()};
    partition.recovered_in = Epoch(stored.epoch());
    if (stored.epoch() < 0 || partition.recovered_in >= kEpochLimit) return std::nullopt;
    if (!LoadKeys(stored.old_voters(), &partition.voters)) return std::nullopt;
  }
  return report;
}

}  // namespace

void EncodeRecoveries(const RecoveryReport& recoveries, OperationSink* sink) {
  v1::Recoveries message;
  for (const ReplicaKey& lost : recoveries.lost) StoreKey(lost, message.add_lost());
  for (const ReportedPartition& partition : recoveries.partitions) {
    v1::Recoveries::Partition* stored = message.add_partitions();
    stored->set_topic_id(partition.partition.topic.value());
    stored->set_index(partition.partition.index);
    stored->set_epoch(partition.recovered_in.value());
    for (const ReplicaKey& key : partition.voters) StoreKey(key, stored->add_old_voters());
  }
  CHECK(ReportOf(message).has_value());
  sink->Put(kPlace.family, kPlace.key, SealValue(kPlace, message.SerializeAsString()));
}

FatalOr<RecoveryReport> ReadRecoveries(const Image& image) {
  auto read = ReadValue(image, kPlace, [](ValuePlace place, absl::string_view value) {
    return DecodeMessage(place, value, ReportOf);
  });
  if (absl::IsNotFound(read.status())) return RecoveryReport();
  if (!read.ok()) return ErrorOfStatus(read.status());
  return *std::move(read);
}

}  // namespace quorum::storage
