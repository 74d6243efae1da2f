#include "tests/fuzz/samples.h"

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/digest.h"
#include "base/log/batch_fields.h"
#include "base/log/control_record.h"
#include "base/log/record_codec.h"
#include "base/wire.h"
#include "storage/layout/key_codec.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::fuzz {
namespace {

using storage::KeyOf;
using storage::ThreeVoters;

constexpr int64_t kTimeMs = 1'700'000'000'000;

BatchDraft SampleRecords(const std::optional<ProducerStamp>& producer) {
  RecordsBuilder builder;
  builder.Add({"key", "value", {{"näme", "x"}, {"absent", std::nullopt}}, kTimeMs + 5});
  builder.Add({std::nullopt, "", {}, std::nullopt});
  builder.Add({producer.has_value() ? "key" : "other", std::nullopt, {}, -1});
  BatchDraft draft = builder.Finish(kTimeMs);
  draft.producer = producer;
  return draft;
}

}  // namespace

// The checksum covers the partition in the same bytes as a key has it.
std::string WithCrc(PartitionId partition, absl::string_view fields) {
  std::string batch;
  wire::AddFixed32(kCrcField, Crc32cExtend(Crc32c(storage::PartitionKey(partition)), fields),
                   &batch);
  return absl::StrCat(batch, fields);
}

std::vector<RecordBatch> SampleLog(PartitionId partition) {
  std::vector<RecordBatch> log;
  const auto add = [&](int64_t epoch, const BatchDraft& draft) {
    const Offset end = log.empty() ? Offset(0) : log.back().next_offset();
    log.push_back(RecordBatch::Seal(partition, end, Epoch(epoch), draft));
  };
  const LeaderChange change{KeyOf(1), {KeyOf(1), KeyOf(2)}, {KeyOf(1)}};
  const ImageId upload{ImageKind::kUpload, Offset(5), 5, DigestOf("image")};
  add(1, EncodeControlBatch({change, VotersRecord{ThreeVoters()}}, kTimeMs));
  add(1, SampleRecords(std::nullopt));
  add(2, EncodeControlBatch({RecoveryRecord{{KeyOf(3)}, {KeyOf(4)}, DigestOf("plan")},
                             ProducerBinding{"name", kNamedProducerIds + 6, 1}},
                            kTimeMs));
  add(2, SampleRecords(ProducerStamp{kNamedProducerIds + 6, 1, 0}));
  add(2, EncodeControlBatch({LogPoint{kTimeMs, ImageOffer{{ImageKind::kFold, Offset(11)}, 1},
                                      Adoption{Offset(0), upload}, 400}},
                            kTimeMs));
  return log;
}

LogStart SampleStart() {
  const ImageId image{ImageKind::kFold, Offset(20), 5, DigestOf("image")};
  PointState state;
  state.summary = ProducerSummary{Offset(20), Offset(19), kTimeMs, 0xd16e57, 900};
  state.epoch = Epoch(2);
  state.max_timestamp_ms = kTimeMs + 5;
  state.time_ms = kTimeMs;
  state.voters.emplace(Offset(1), ThreeVoters().WithPlanVersion(Offset(4)));
  state.producers = {{7, 0, 2, "", Offset(3), kTimeMs, {{0, 0, 2, Offset(2)}}},
                     {kNamedProducerIds, 1, 9, "name", Offset(9), kTimeMs, {{1, 6, 3, Offset(7)}}}};
  state.batch_epochs = {{Epoch(1), Offset(2)}, {Epoch(2), Offset(7)}};
  state.offer = ImageOffer{{ImageKind::kFold, Offset(20)}, 1};
  state.adopted = Adoption{Offset(11), {ImageKind::kEmpty, Offset(11)}};
  state.candidates = {Offset(11), Offset(15)};
  return LogStart{std::make_shared<const PointState>(state), image};
}

}  // namespace quorum::fuzz
