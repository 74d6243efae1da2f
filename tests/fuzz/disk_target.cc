// The other bytes on a disk: snapshots, images, keys, values, and the rows of a whole store.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/format_level.h"
#include "base/log/field_sequence.h"
#include "base/log/record_image.h"
#include "base/log/snapshot_codec.h"
#include "base/recovery/recovery_files.h"
#include "base/wire.h"
#include "storage/images/fold.h"
#include "storage/images/stored_image.h"
#include "storage/layout/dump.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/lost_majority.h"
#include "storage/layout/producer_codec.h"
#include "storage/layout/read_batches.h"
#include "storage/layout/recover.h"
#include "storage/layout/starts_codec.h"
#include "storage/layout/value_codec.h"
#include "tests/fuzz/parser.h"
#include "tests/fuzz/sample_store.h"
#include "tests/fuzz/samples.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::storage {
namespace {

using fuzz::Parser;
using fuzz::Rewritten;

// --- snapshots and images

// Replicas compare the digests of snapshots, so a start must have only one encoding.
Rewritten RewriteStart(absl::string_view input) {
  const auto start = DecodeLogStart(input);
  if (!start.ok()) return std::nullopt;
  CHECK(EncodeLogStart(*start) == input);
  return std::string(input);
}

// Reads an image in pieces of `step` bytes, and passes its records to `use`. Returns the image that
// a builder makes of its entries.
template <typename Use>
Rewritten Rebuild(absl::string_view image, size_t step, Use use) {
  RecordImageParser parser;
  RecordImageBuilder builder;
  uint64_t position = 0;
  for (size_t at = 0; at < image.size(); at += step) {
    parser.Feed(image.substr(at, step));
    while (const ImageEntry* entry = parser.Next()) {
      CHECK_EQ(entry->position, std::exchange(position, entry->next_position));
      CHECK(entry->bytes == image.substr(position - entry->bytes.size(), entry->bytes.size()));
      if (entry->application) builder.AddApplication(entry->bytes);
      for (const RecordView& record : entry->records) {
        CHECK(builder.Add(record).ok());
        use(CopyRecord(record));
      }
    }
  }
  if (!parser.Finish().ok()) return std::nullopt;
  CHECK_EQ(position, image.size());
  return builder.Finish();
}

using Records = std::map<Offset, RecordFields>;

Rewritten ReadImage(absl::string_view image, size_t step, Records* records) {
  return Rebuild(image, step, [records](DecodedRecord record) {
    record.fields.timestamp_ms = record.timestamp_ms;
    (*records)[record.offset] = std::move(record.fields);
  });
}

// Folds a restored image with so little memory that it needs several passes.
void CompareFoldWithReplay(absl::string_view image, const Records& records) {
  std::string folded;
  FoldSeams seams;
  seams.read_base = [image](uint64_t at, size_t size) {
    return std::string(image.substr(at, size));
  };
  seams.expect = [](uint64_t) { return absl::OkStatus(); };
  seams.write = [&folded](absl::string_view bytes) {
    folded.append(bytes.data(), bytes.size());
    return absl::OkStatus();
  };
  const Offset end = records.rbegin()->first + 1;
  const ImageId base{ImageKind::kRestored, end, image.size(), DigestOf(image)};
  const absl::Status status =
      RunFold({kPartition, base, end, end, kFoldVersion}, 400, seams).status();
  // The first byte of an image tells whether it begins with the bytes of an application.
  CHECK_EQ(status.ok(), image.front() == '\x0a') << status;
  if (!status.ok()) return;
  Records expected;
  std::set<std::string> later_keys;
  for (auto record = records.rbegin(); record != records.rend(); ++record) {
    const RecordFields& fields = record->second;
    if (fields.key.has_value() && later_keys.insert(*fields.key).second && fields.value) {
      expected.insert(*record);
    }
  }
  Records found;
  CHECK(ReadImage(folded, folded.size(), &found).has_value());
  CHECK(found == expected);
}

Rewritten RewriteImage(absl::string_view input) {
  Records records;
  Rewritten image = ReadImage(input, input.size(), &records);
  CHECK(Rebuild(input, 1 + input.size() % 7, [](const DecodedRecord&) {}) == image);
  if (!image.has_value() || records.empty()) return image;
  Records again;
  CHECK(ReadImage(*image, image->size(), &again).has_value());
  CHECK(again == records);
  CompareFoldWithReplay(input, records);
  return image;
}

std::string SampleImage(bool with_application) {
  RecordImageBuilder builder;
  if (with_application) builder.AddApplication("state");
  std::vector<RecordView> records;
  for (const RecordBatch& batch : fuzz::SampleLog(kPartition)) {
    CHECK(ViewRecords(batch.bytes(), &records).ok());
    for (const RecordView& record : records) CHECK(builder.Add(record).ok());
  }
  return builder.Finish();
}

// --- keys and values

Rewritten RewriteKey(absl::string_view input) {
  std::vector<std::string> keys;
  if (const auto key = ParsePartitionKey(input)) keys.push_back(PartitionKey(*key));
  if (const auto key = ParseOffsetKey(input))
    keys.push_back(OffsetKey(key->partition, key->offset));
  if (const auto key = ParseProducerKey(input)) {
    keys.push_back(ProducerKey(key->partition, key->producer_id));
  }
  if (const auto key = ParseManifestKey(input)) {
    keys.push_back(ManifestKey(key->partition, key->image));
  }
  if (const auto key = ParseReplicaKey(input)) {
    keys.push_back(ReplicaKeyOf(key->partition, key->field));
  }
  for (const std::string& key : keys) CHECK(key == input);
  return keys.empty() ? Rewritten() : keys.front();
}

// The input is the payload of a value.
template <typename Decode, typename Encode, typename T>
Parser ValueParser(std::string name, Decode decode, Encode encode, const T& sample) {
  constexpr ValuePlace kPlace{ColumnFamily::kDefault, "key"};
  const auto rewrite = [=](absl::string_view input) -> Rewritten {
    const auto value = decode(kPlace, SealValue(kPlace, input));
    if (!value.ok()) return std::nullopt;
    return OpenValue(kPlace, encode(kPlace, *value)).value();
  };
  return Parser{std::move(name), rewrite, {OpenValue(kPlace, encode(kPlace, sample)).value()}};
}

// --- whole stores

// An input has one field for each row, whose number is that of the family plus 1. The field holds
// the key (1) and the value without its checksum (2). The row `formatted` has its version in the
// checksum, so its field holds the whole value (3).
std::string RowsOf(const MemoryImage& store) {
  std::string rows;
  for (const ColumnFamily family : kColumnFamilies) {
    for (const auto& [key, value] : store.family(family)) {
      std::string row;
      wire::AddBytes(1, key, &row);
      const auto payload = OpenValue({family, key}, value);
      if (family == ColumnFamily::kLog) {
        wire::AddBytes(2, value.substr(fuzz::kCrcFieldBytes), &row);
      } else {
        wire::AddBytes(payload.ok() ? 2 : 3, payload.value_or(value), &row);
      }
      wire::AddBytes(static_cast<uint32_t>(IndexOf(family) + 1), row, &rows);
    }
  }
  return rows;
}

MemoryImage StoreOf(absl::string_view rows) {
  MemoryImage store;
  wire::Reader reader(rows);
  wire::Field row;
  while (reader.Next(&row)) {
    const ColumnFamily family = kColumnFamilies[(row.number - 1) % kColumnFamilyCount];
    wire::FieldSequence fields(row.content);
    const absl::string_view key = fields.Bytes(1).value_or("");
    const auto payload = fields.Bytes(2);
    const auto partition = ParsePartitionKey(key.substr(0, kPartitionKeySize));
    if (!payload.has_value()) {
      store.Put(family, key, fields.Bytes(3).value_or(""));
    } else if (family == ColumnFamily::kLog) {
      store.Put(family, key, fuzz::WithCrc(partition.value_or(kPartition), *payload));
    } else {
      store.Put(family, key, SealValue({family, key}, *payload));
    }
  }
  return store;
}

void CheckLine(const std::string& line) { CHECK_EQ(line.find('\n'), std::string::npos); }

// A replica that counts as sound has a log without gaps, which holds all that is committed.
void CheckReplica(const MemoryImage& store, const RecoveredReplica& replica) {
  DumpLog(store, {replica.partition, Offset(0), UINT64_MAX, true}, DumpFormat::kJson, CheckLine);
  const auto manifest = ReadManifest(store, replica.partition, replica.start.image);
  if (manifest.ok() && manifest->held) CHECK_EQ(manifest->size, replica.start.image.size);
  CHECK_LE(replica.log_start, replica.high_watermark_bound);
  CHECK_LE(replica.high_watermark_bound, replica.log_end);
  const ReadResult log =
      ReadBatches(store, {replica.partition, replica.log_start, replica.log_end, SIZE_MAX});
  if (replica.damage.has_value()) return;
  CHECK(log.ok()) << log.status();
  CHECK_EQ(log->empty() ? replica.log_start : log->back().next_offset(), replica.log_end);
}

// The steps of an operator who has lost all other directories.
void RecoverAlone(const MemoryImage& store, const RecoveredStore& recovered) {
  const std::string file = EncodeInspection(Inspect(recovered));
  // A directory has node id 0 until the cluster gives it one, and a plan takes no such id.
  if (absl::StrContains(file, "=0/")) return;
  const auto inspection = DecodeInspection(file);
  CHECK(inspection.ok()) << inspection.status() << ": " << file;
  const auto plan = PlanRecovery({*inspection}, {KeyOf(2).directory, KeyOf(3).directory});
  if (plan.ok()) fuzz::ApplyPlan(*plan, recovered, store);
}

Rewritten OpenRows(absl::string_view input) {
  const MemoryImage store = StoreOf(input);
  DumpNode(store, DumpFormat::kText, CheckLine);
  DumpQuorumState(store, std::nullopt, DumpFormat::kText, CheckLine);
  const bool verified = !VerifyImage(store, DumpFormat::kJson, CheckLine).has_value();
  const FatalOr<FoundStore> found = RecoverImage(store, {});
  if (!found.has_value()) {
    CHECK(!verified);
    return std::nullopt;
  }
  for (const RecoveredReplica& replica : found->store.replicas) CheckReplica(store, replica);
  RecoverAlone(store, found->store);
  return verified ? std::string(input) : Rewritten();
}

std::vector<Parser> DiskParsers() {
  const LogStart start = fuzz::SampleStart();
  const MemoryImage store = fuzz::SampleStore();
  const auto found = RecoverImage(store, {}).value();
  const ElectionState election{Epoch(3), KeyOf(2), KeyOf(3), start.point(), true};
  const auto encode_own_starts = [](ValuePlace place, const OwnStarts& own) {
    return EncodeOwnStarts(place, own);
  };
  return {
      {"snapshot", RewriteStart, {EncodeLogStart(start), EncodeLogStart(LogStart())}},
      {"image", RewriteImage, {SampleImage(false), SampleImage(true)}},
      {"rows", OpenRows, {RowsOf(store)}},
      {"key",
       RewriteKey,
       {PartitionKey(kPartition), OffsetKey(kPartition, Offset(9)),
        ManifestKey(kPartition, start.image), ReplicaKeyOf(kPartition, ReplicaField::kBirth)}},
      ValueParser("number", DecodeNumber, EncodeNumber, 300),
      ValueParser("election", DecodeElection, EncodeElection, election),
      ValueParser("voters", DecodeVoters, EncodeVoters, start.state->voters->second),
      ValueParser("birth", DecodeBirth, EncodeBirth, BirthRecord{true, ThreeVoters()}),
      ValueParser("identity", DecodeIdentity, EncodeIdentity, found.store.node),
      ValueParser("start", DecodeReplicaStart, EncodeReplicaStart, start),
      ValueParser("producer", DecodeProducer, EncodeProducer, start.state->producers.back()),
      ValueParser("summary", DecodeProducerSummary, EncodeProducerSummary, start.state->summary),
      ValueParser("own_starts", DecodeOwnStarts, encode_own_starts,
                  OwnStarts{found.starts.own, true}),
      ValueParser("known_starts", DecodeDirectoryStarts, EncodeDirectoryStarts,
                  found.starts.others.begin()->second),
  };
}

}  // namespace
}  // namespace quorum::storage

namespace quorum::fuzz {

std::vector<Parser> Parsers() { return storage::DiskParsers(); }

}  // namespace quorum::fuzz
