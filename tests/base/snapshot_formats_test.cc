// Digests, points, starts and record images: against the generated classes, and against bad bytes.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "base/digest.h"
#include "base/little_endian.h"
#include "base/log/control_record.h"
#include "base/log/record_image.h"
#include "base/log/snapshot_codec.h"
#include "base/prng.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "quorum/storage/v1/snapshot.pb.h"
#include "quorum/v1/record.pb.h"

namespace quorum {

namespace {

constexpr PartitionId kPartition{TopicId(7), 0};

template <typename Message>
std::string BytesOf(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message.SerializeAsString();
}

std::string Mutated(std::string bytes, Prng* prng) {
  const size_t at = prng->Below(bytes.size());
  bytes[at] = static_cast<char>(prng->Below(256));
  if (prng->Chance(100'000)) bytes.resize(at);
  return bytes;
}

TEST(Digest, Sha256_WholeOrInPieces_IsThatOfTheStandard) {
  EXPECT_EQ(DigestOf("abc").ToHex(),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
  Sha256 hash;
  hash.Add("a");
  hash.Add("bc");
  EXPECT_EQ(hash.Finish(), DigestOf("abc"));
  EXPECT_EQ(hash.Finish(), DigestOf(""));
  EXPECT_EQ(Digest::FromBytes(DigestOf("a").bytes()), DigestOf("a"));
  EXPECT_FALSE(Digest::FromBytes(std::string(31, 'x')).has_value());
}

ImageId Upload() {
  return ImageId{ImageKind::kUpload, Offset(95), uint64_t{1} << 40,
                 *Digest::FromBytes(std::string(32, 'd'))};
}

std::string UploadText() {
  return "image { kind: IMAGE_KIND_UPLOAD end_offset: 95 size: 1099511627776 digest: '" +
         std::string(32, 'd') + "' }";
}

absl::StatusOr<std::vector<ControlRecord>> DecodeAt99(const BatchDraft& draft) {
  return DecodeControlBatch(RecordBatch::Seal(kPartition, Offset(99), Epoch(9), draft));
}

BatchDraft PointDraft(const std::string& text) {
  BatchDraft draft = EncodeControlBatch({LogPoint{}}, 0);
  draft.records = BytesOf<v1::RecordBatch>("control_records { log_point { " + text + " } }");
  return draft;
}

TEST(LogPoint, Encode_EmptyOrFull_AgreesWithTheSchema) {
  const LogPoint full{0, ImageOffer{{ImageKind::kFold, Offset(100)}, 1},
                      Adoption{Offset(50), Upload()}, 7};
  const std::pair<LogPoint, std::string> cases[] = {
      {LogPoint{}, ""},
      {full,
       "time_ms: 0 offer { image { kind: IMAGE_KIND_FOLD end_offset: 100 } fold_version: 1 } "
       "bytes_before: 7 adopt { start_offset: 50 " +
           UploadText() + "}"}};
  for (const auto& [point, text] : cases) {
    EXPECT_EQ(EncodeControlBatch({point}, 0).records, PointDraft(text).records);
    EXPECT_TRUE(DecodeAt99(PointDraft(text)).value() == std::vector<ControlRecord>{point});
  }
}

TEST(LogPoint, Decode_OutOfRangeOrNotAlone_IsDataLoss) {
  for (const char* text :
       {"time_ms: -1", "bytes_before: 0x4000000000000000", "offer {}", "adopt {}",
        "offer { image { kind: IMAGE_KIND_EMPTY } }", "offer { image { kind: IMAGE_KIND_FOLD } }",
        "offer { image { kind: IMAGE_KIND_UPLOAD } }",
        "offer { image { kind: IMAGE_KIND_FOLD end_offset: 101 } fold_version: 1 }",
        "adopt { image {} }", "adopt { image { kind: 5 } }",
        "adopt { image { kind: IMAGE_KIND_FOLD } }",
        "adopt { image { kind: IMAGE_KIND_RESTORED } }",
        "adopt { image { kind: IMAGE_KIND_FOLD digest: 'short' } }",
        "adopt { image { kind: IMAGE_KIND_EMPTY size: 1 } }",
        "adopt { image { kind: IMAGE_KIND_EMPTY end_offset: 101 } }",
        "adopt { start_offset: -1 image { kind: IMAGE_KIND_EMPTY } }",
        "adopt { start_offset: 101 image { kind: IMAGE_KIND_EMPTY } }"}) {
    EXPECT_TRUE(absl::IsDataLoss(DecodeAt99(PointDraft(text)).status())) << text;
  }
  const ProducerBinding binding{"a", kNamedProducerIds, 0};
  EXPECT_TRUE(absl::IsDataLoss(DecodeAt99(EncodeControlBatch({binding, LogPoint{}}, 0)).status()));
}

PointState FullState() {
  PointState state;
  state.summary = ProducerSummary{Offset(100), Offset(90), 11, 12, 13};
  state.epoch = Epoch(9);
  state.max_timestamp_ms = -14;
  state.time_ms = 15;
  const ReplicaKey key{NodeId(1), *DirectoryId::FromBytes("0123456789abcdef")};
  state.voters.emplace(Offset(2), VoterSet({Voter{key, "a:1"}}));
  state.producers = {ProducerState{5, 1, 7, "", Offset(80), 10, {{1, 4, 3, Offset(80)}}},
                     ProducerState{kNamedProducerIds, 0, 0, "n", Offset(3), 0, {}}};
  state.producers[1].grant = OwnershipGrant{Offset(3), Epoch(2), UINT64_MAX};
  state.batch_epochs = {{Epoch(8), Offset(80)}};
  state.offer = ImageOffer{Upload(), 0};
  state.adopted.start = Offset(20);
  state.candidates = {Offset(20), Offset(60)};
  return state;
}

LogStart StartOf(const PointState& state, const ImageId& image = Upload()) {
  return LogStart{std::make_shared<const PointState>(state), image};
}

TEST(SnapshotHead, Encode_FullState_AgreesWithTheSchema) {
  const std::string state = R"(
      offset: 100 epoch: 9 data_end: 90 timestamp_ms: 11 digest: 12 log_bytes: 13
      max_timestamp_ms: -14 time_ms: 15 voters_offset: 2
      voters { voters { key { node_id: 1 directory_id: '0123456789abcdef' } endpoint: 'a:1' } }
      producers { id: 5 epoch: 1 next_sequence: 7 last_offset: 80 last_timestamp_ms: 10
                  batches { epoch: 1 base_sequence: 4 record_count: 3 base_offset: 80 } }
      producers { id: 0x4000000000000000 name: 'n' last_offset: 3
                  grant { token: 3 leader_epoch: 2 instance: 0xffffffffffffffff } }
      batch_epochs { epoch: 8 offset: 80 } candidates: [20, 60]
      adopted { start_offset: 20 image { kind: IMAGE_KIND_EMPTY } })";
  const std::string bytes = BytesOf<storage::v1::SnapshotHead>("state {" + state + " offer {" +
                                                               UploadText() + "} }" + UploadText());
  const std::string head = EncodeSnapshotHead(StartOf(FullState()));
  EXPECT_EQ(ReadLittleEndian(head.substr(0, kSnapshotSizeBytes)), head.size());
  EXPECT_EQ(head.substr(kSnapshotSizeBytes), bytes);
  const LogStart start = DecodeLogStart(bytes).value();
  EXPECT_TRUE(*start.state == FullState());
  EXPECT_EQ(start.image, Upload());
  EXPECT_EQ(DecodeImageId(EncodeImageId(Upload())).value(), Upload());
}

TEST(SnapshotHead, Decode_WithoutStateOrAtTheOriginOfARestore_Succeeds) {
  PointState origin;
  origin.summary = ProducerSummary{Offset(100), Offset(100), 0, 0, 0};
  origin.epoch = Epoch(1);
  origin.adopted = Adoption{Offset(100), {ImageKind::kRestored, Offset(100)}};
  for (const LogStart& start :
       {LogStart{}, LogStart{nullptr, Upload()}, StartOf(origin, origin.adopted.image)}) {
    const LogStart decoded = DecodeLogStart(EncodeLogStart(start)).value();
    EXPECT_EQ(decoded.point(), start.point());
    EXPECT_EQ(decoded.image, start.image);
  }
}

TEST(SnapshotHead, Decode_StateThatNoLogCanHave_IsDataLoss) {
  using Change = void (*)(PointState&);
  const Change changes[] = {
      [](PointState& state) { state.summary.offset = kOffsetLimit; },
      [](PointState& state) { state.summary.data_end = Offset(96); },
      [](PointState& state) { state.summary.timestamp_ms = -1; },
      [](PointState& state) { state.summary.digest.reset(); },
      [](PointState& state) { state.epoch = Epoch(7); },
      [](PointState& state) { state.epoch = kEpochLimit; },
      [](PointState& state) { state.voters->first = Offset(100); },
      [](PointState& state) { state.producers[0].id = kNamedProducerIds; },
      [](PointState& state) { state.producers[0].name = "low"; },
      [](PointState& state) { state.producers[1].name.resize(256); },
      [](PointState& state) { state.producers.emplace_back(FullState().producers[1]).id += 1; },
      [](PointState& state) { state.producers[0].epoch = -1; },
      [](PointState& state) { state.producers[0].last_offset = Offset(100); },
      [](PointState& state) { state.producers[0].batches[0].record_count = 0; },
      [](PointState& state) { state.producers[0].batches[0].record_count = 21; },
      [](PointState& state) {
        state.producers[0].batches.resize(6, {1, 4, 3, Offset(80)});
      },
      [](PointState& state) { state.producers[0].grant = state.producers[1].grant; },
      [](PointState& state) { state.producers[1].grant->token = Offset(4); },
      [](PointState& state) { state.producers[1].grant->leader_epoch = Epoch(0); },
      [](PointState& state) { state.producers[1].grant->leader_epoch = Epoch(10); },
      [](PointState& state) { state.batch_epochs.clear(); },
      [](PointState& state) { state.batch_epochs.emplace_back(Epoch(8), Offset(81)); },
      [](PointState& state) { state.offer->image.end = Offset(101); },
      [](PointState& state) { state.adopted.start = Offset(101); },
      [](PointState& state) { state.candidates.emplace_back(60); },
      [](PointState& state) { state.candidates.emplace_back(100); },
  };
  for (const Change& change : changes) {
    PointState state = FullState();
    change(state);
    EXPECT_TRUE(absl::IsDataLoss(DecodeLogStart(EncodeLogStart(StartOf(state))).status()))
        << "change " << &change - changes;
  }
}

TEST(SnapshotHead, Decode_Garbage_IsRefusedOrEncodesToTheSameBytes) {
  Prng prng(1);
  const std::string sound = EncodeLogStart(StartOf(FullState()));
  for (int round = 0; round < 10'000; ++round) {
    const std::string bytes = Mutated(sound, &prng);
    const absl::StatusOr<LogStart> start = DecodeLogStart(bytes);
    ASSERT_TRUE(start.ok() ? EncodeLogStart(*start) == bytes : absl::IsDataLoss(start.status()));
  }
}

std::string SmallImage() {
  return BytesOf<v1::RecordImage>("application: 'state'") + BytesOf<v1::RecordImage>(R"(
      batches { base_offset: 3 leader_epoch: 1 record_count: 2
                base_timestamp_ms: 5 max_timestamp_ms: 6
                records { key: '' value: 'v' headers { name: 'h' value: 'x' } offset_delta: 0 }
                records { key: 'gone' timestamp_ms: 6 offset_delta: 4 } }
      batches { base_offset: 8 leader_epoch: 2 record_count: 1 records { offset_delta: 0 } }
      batches { base_offset: 0x200000000 leader_epoch: 2 record_count: 1
                records { value: '' offset_delta: 0 } })");
}

// Parses the image in pieces, and builds a new one from its entries.
absl::StatusOr<std::string> Rebuild(const std::string& image, size_t piece,
                                    Offset end = kOffsetLimit) {
  RecordImageParser parser(end);
  RecordImageBuilder builder;
  uint64_t position = 0;
  for (size_t at = 0; at < image.size(); at += piece) {
    parser.Feed(image.substr(at, piece));
    while (const ImageEntry* entry = parser.Next()) {
      EXPECT_EQ(entry->position, std::exchange(position, entry->next_position));
      EXPECT_EQ(image.substr(position - entry->bytes.size(), entry->bytes.size()), entry->bytes);
      if (entry->application) builder.AddApplication(entry->bytes);
      for (const RecordView& record : entry->records) EXPECT_TRUE(builder.Add(record).ok());
    }
  }
  if (!parser.Finish().ok()) return parser.Finish();
  return builder.Finish();
}

TEST(RecordImage, Parse_PiecesOfAnySize_BuildTheBytesOfTheSchemaAgain) {
  const std::string image = SmallImage();
  for (size_t piece = 1; piece <= image.size(); ++piece) {
    ASSERT_EQ(Rebuild(image, piece).value(), image);
  }
  RecordImageBuilder large;
  large.AddApplication(std::string(20'000, 'a'));
  EXPECT_TRUE(Rebuild(large.Finish(), 1).ok());
}

TEST(RecordImage, Parse_FromAnEntry_GivesItsRecords) {
  RecordImageParser parser(kOffsetLimit, 7);
  parser.Feed(SmallImage().substr(7));
  const ImageEntry* entry = parser.Next();
  ASSERT_NE(entry, nullptr);
  EXPECT_EQ(entry->position, 7u);
  const DecodedRecord first = CopyRecord(entry->records.at(0));
  EXPECT_EQ(first.timestamp_ms, 5);
  EXPECT_TRUE(first.fields == (RecordFields{"", "v", {{"h", "x"}}, std::nullopt}));
  EXPECT_EQ(entry->records.at(1).offset, Offset(7));
}

TEST(RecordImage, Parse_BrokenRule_IsDataLoss) {
  const auto batch = [](const std::string& fields) {
    return BytesOf<v1::RecordImage>("batches { records { offset_delta: 1 } " + fields + " }");
  };
  const std::string one = "base_offset: 8 record_count: 1 ";
  ASSERT_TRUE(Rebuild(batch(one), 9, Offset(10)).ok());
  const std::string images[] = {batch(one) + batch(one),
                                batch(one).substr(0, 5),
                                batch(one) + BytesOf<v1::RecordImage>("application: 'late'"),
                                batch(one + "crc: 1"),
                                batch(one + "producer_id: 1"),
                                batch(one + "control: true"),
                                batch(one + "leader_epoch: -1"),
                                batch("record_count: 1"),
                                batch("base_offset: 9 record_count: 1"),
                                batch("base_offset: -1 record_count: 1"),
                                batch("base_offset: 8 record_count: 2"),
                                batch("base_offset: 8 record_count: 2 records { offset_delta: 1 }"),
                                BytesOf<v1::RecordImage>("batches { base_offset: 1 }"),
                                "\x1a\x01x"};
  for (const std::string& image : images) {
    EXPECT_TRUE(absl::IsDataLoss(Rebuild(image, 9, Offset(10)).status())) << &image - images;
  }
}

TEST(RecordImage, Parse_HugeEntry_IsRefusedBeforeItsBytesCome) {
  for (const char* head : {"\x0a\x81\x80\x80\x08", "\x0a\xff\xff\xff\xff"}) {
    RecordImageParser parser;
    parser.Feed(head);
    EXPECT_EQ(parser.Next(), nullptr);
    EXPECT_TRUE(absl::IsDataLoss(parser.status()));
  }
}

TEST(RecordImage, Parse_Garbage_AcceptsOnlyWhatProtobufParses) {
  Prng prng(2);
  const std::string sound = SmallImage();
  for (int round = 0; round < 10'000; ++round) {
    const std::string bytes = Mutated(sound, &prng);
    ASSERT_TRUE(!Rebuild(bytes, 50).ok() || v1::RecordImage().ParseFromString(bytes));
  }
}

TEST(RecordImage, Add_OutOfOrderOrTooLarge_IsRefused) {
  RecordImageBuilder builder;
  RecordView record;
  EXPECT_TRUE(builder.Add(record).ok());
  EXPECT_TRUE(absl::IsInvalidArgument(builder.Add(record)));
  const std::string huge(kImageEntryBytesMax, 'x');
  record.offset = Offset(1);
  record.value = huge;
  EXPECT_TRUE(absl::IsInvalidArgument(builder.Add(record)));
}

}  // namespace

}  // namespace quorum
