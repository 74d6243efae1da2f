#include "tests/fuzz/sample_store.h"

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "storage/api/write_set.h"
#include "storage/images/stored_image.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/lost_majority.h"
#include "storage/layout/recover.h"
#include "storage/layout/starts_codec.h"
#include "storage/layout/write_encoder.h"
#include "tests/fuzz/samples.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::storage {
namespace {

WriteSet WholeLog(PartitionId id) {
  const ProducerState producer{7, 0, 3, "", Offset(2), 9, {{0, 0, 3, Offset(2)}}};
  WriteSet set{{BirthReplica{id, ThreeVoters(), ElectionState{Epoch(3), KeyOf(2), KeyOf(2)}},
                PutLeaderEpoch{id, Epoch(1), Offset(0)}, PutLeaderEpoch{id, Epoch(2), Offset(5)},
                PutVoters{id, Offset(1), ThreeVoters()}, PutBounds{id, Offset(7), Offset(5)},
                PutProducers{id, {Offset(5), Offset(5), 9}, {producer}, {}}}};
  for (const RecordBatch& batch : fuzz::SampleLog(id)) set.writes.push_back(AppendBatch{id, batch});
  return set;
}

WriteSet TrimmedLog(PartitionId id) {
  const LogStart start = fuzz::SampleStart();
  PointState point = *start.state;
  point.summary.offset = Offset(21);
  const ElectionState election{Epoch(2), {}, {}, OffsetAndEpoch{Offset(20), Epoch(2)}};
  return WriteSet{{BirthReplica{id, std::nullopt, election}, ReplaceLog{id, start},
                   AppendBatch{id, MakeBatch(id, 20, 2)}, PutProducers{id, point.summary, {}, {}},
                   PutPoint{id, std::make_shared<const PointState>(point)},
                   PutManifest{id, start.image, EncodeManifest({true, 5, "", 0, "image"})}}};
}

void AddStarts(MemoryImage* store) {
  const StartId first{Incarnation(1), 11};
  const StartId second{Incarnation(2), 22};
  EncodeOwnStarts(OwnStarts{{{{first, 9, true}}, second}, true}, store);
  const std::string key = absl::StrCat(kDirectoryStartsPrefix, KeyOf(2).directory.ToBytes());
  const ValuePlace place{ColumnFamily::kDefault, key};
  const DirectoryStarts starts{HeardStart{first, 9}, HeardStart{second, 12}, first, {second}};
  store->Put(place.family, key, EncodeDirectoryStarts(place, starts));
}

}  // namespace
}  // namespace quorum::storage

namespace quorum::fuzz {

storage::MemoryImage SampleStore() {
  constexpr PartitionId kBuried{TopicId(9), 0};
  const RecoveryReport report{{storage::KeyOf(4)}, {{kBuried, Epoch(2), {storage::KeyOf(4)}}}};
  storage::FormatPlan plan = storage::MakePlan();
  plan.founding_level = 2;
  storage::MemoryImage store;
  EncodeFormat(plan, &store);
  storage::AddStarts(&store);
  EncodeWriteSet(storage::WholeLog(storage::kPartition), &store);
  EncodeWriteSet(storage::TrimmedLog(storage::kOtherPartition), &store);
  EncodeWriteSet(storage::BirthSet(kBuried), &store);
  storage::EncodeWriteSet(
      {{storage::BuryReplica{kBuried}, storage::PutFormatLevel{2}, storage::PutRecoveries{report}}},
      &store);
  return store;
}

bool ApplyPlan(const RecoveryPlan& plan, const storage::RecoveredStore& recovered,
               storage::MemoryImage store) {
  const auto write = PrepareRecovery(recovered, plan, 0);
  if (!write.has_value()) return false;
  EncodeWriteSet(write->writes, &store);
  const auto after = RecoverImage(store, {}).value();
  CHECK_EQ(after.store.replicas.size(), recovered.replicas.size());
  for (size_t i = 0; i < recovered.replicas.size(); ++i) {
    const storage::RecoveredReplica& replica = after.store.replicas[i];
    CHECK_GE(replica.log_end, recovered.replicas[i].log_end);
    CHECK_GE(replica.election.epoch, recovered.replicas[i].election.epoch);
    CHECK(recovered.replicas[i].damage.has_value() || !replica.damage.has_value())
        << *replica.damage;
  }
  CHECK(PrepareRecovery(after.store, plan, 0).value().writes.empty());
  return true;
}

}  // namespace quorum::fuzz
