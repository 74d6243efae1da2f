// The payload of each value as it is on disk, and damaged payloads that have a valid checksum.
// storage_proto_test.cc checks the meaning of the fields.

#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/producer_codec.h"
#include "storage/layout/recoveries_codec.h"
#include "storage/layout/starts_codec.h"
#include "storage/layout/value_codec.h"
#include "tests/sim/disk/memory_image.h"

namespace quorum::storage {
namespace {

// Decodes a payload and encodes it again. Empty if the payload is refused as damage.
using Rewrite = std::function<std::optional<std::string>(const std::string&)>;

template <typename T, typename Encode = std::string (*)(ValuePlace, const T&)>
Rewrite Through(absl::StatusOr<T> (*decode)(ValuePlace, absl::string_view), Encode encode) {
  return [=](const std::string& payload) -> std::optional<std::string> {
    constexpr ValuePlace kPlace{ColumnFamily::kDefault, "key"};
    const absl::StatusOr<T> value = decode(kPlace, SealValue(kPlace, payload));
    if (absl::IsDataLoss(value.status())) return std::nullopt;
    return OpenValue(kPlace, encode(kPlace, value.value())).value();
  };
}

// `copy` reads the node record `key` from one image, and writes it to another.
Rewrite ThroughRecord(absl::string_view key, bool (*copy)(const Image&, OperationSink*)) {
  return [=](const std::string& payload) -> std::optional<std::string> {
    const ValuePlace place{ColumnFamily::kDefault, key};
    MemoryImage from;
    MemoryImage to;
    from.Put(place.family, key, SealValue(place, payload));
    if (!copy(from, &to)) return std::nullopt;
    return OpenValue(place, to.family(place.family).at(std::string(key))).value();
  };
}

bool CopyRecoveries(const Image& from, OperationSink* to) {
  const FatalOr<RecoveryReport> report = ReadRecoveries(from);
  if (!report.has_value()) return false;
  EncodeRecoveries(*report, to);
  return true;
}

bool CopyRefusedBy(const Image& from, OperationSink* to) {
  const FatalOr<StoredStarts> stored = ReadStarts(from, 0, Incarnation(0));
  if (!stored.has_value()) return false;
  KnownStarts starts((StoredStarts()));
  for (const ReplicaKey& voter : stored->refused_by) starts.SetRefusedBy(voter, true);
  EncodeKnownStarts(&starts, to);
  return true;
}

// In hexadecimal, with these abbreviations.
std::string Bytes(const std::string& text) {
  const std::string hex =
      absl::StrReplaceAll(text, {{" ", ""},
                                 // A StoredReplicaKey, whose directory id begins with 64 zero bits.
                                 {"STORED_KEY", "140802110000000000000000190700000000000000"},
                                 {"DIRECTORY", "121000000000000000000000000000000007"},
                                 // A StoredStart whose nonce and write are 0.
                                 {"START", "0d08011100000000000000001800"},
                                 {"2^62+1", "818080808080808040"},
                                 {"2^62", "808080808080808040"},
                                 {"2^32+1", "8180808010"},
                                 {"-1", "ffffffffffffffffff01"}});
  std::string bytes;
  EXPECT_TRUE(absl::HexStringToBytes(hex, &bytes)) << text;
  return bytes;
}

struct Format {
  const char* name;
  Rewrite rewrite;
  std::vector<std::string> released;
  std::vector<std::string> damaged;
};

// Many of these hold zeros that a generated encoder omits, or bytes that are not UTF-8.
std::vector<Format> HandwrittenFormats() {
  return {
      {"Number", Through(DecodeNumber, EncodeNumber), {"0800", "08ac02"}, {"", "08 -1", "088000"}},
      {"NodeIdentity",
       Through(DecodeIdentity, EncodeIdentity),
       {"0a02fffe 1000 190000000000000000 210700000000000000 2810"},
       {"0a0161 10 2^32+1 210700000000000000 2810", "0a0161 1001 2810",
        "0a0161 1001 210700000000000000 2800"}},
      {"QuorumState",
       Through(DecodeElection, EncodeElection),
       {"0800", "0805 12 STORED_KEY 1a STORED_KEY 2005 2800 30 2^62 3801"},
       {"08 2^62", "08 -1", "0805 1a STORED_KEY", "0805 2005", "0805 2801", "0805 3001",
        "0805 2801 30 2^62+1", "0805 3802", "0805 12020802"}},
      {"VoterSet",
       Through(DecodeVoters, EncodeVoters),
       {"0a18 0a STORED_KEY 1200", "0a19 0a STORED_KEY 1201ff 1009"},
       {"0a021200", "0a16 0a STORED_KEY 0a16 0a STORED_KEY", "10 2^62"}},
      {"ReplicaLife",
       Through(DecodeBirth, EncodeBirth),
       {"0801", "0800 1200", "0800 121a 0a18 0a STORED_KEY 1200"},
       {"0800 12020a00", "0a00"}},
      {"ReplicaStart",
       Through(DecodeReplicaStart, EncodeReplicaStart),
       {"0800", "0800 1206 1204 0801 1009"},
       {"", "0801", "0800 1200"}},
      {"StartChain",
       Through(DecodeOwnStarts, EncodeOwnStarts),
       {"0a START", "0a START 0a0f 0802 110900000000000000 1800 2001"},
       {"0a00", "0a021001"}},
      {"DirectoryStarts",
       Through(DecodeDirectoryStarts, EncodeDirectoryStarts),
       {"0a START 12 START 1a START 22 START 22 START"},
       {"2a START", "0801"}},
  };
}

std::vector<Format> GeneratedFormats() {
  return {
      {"ProducerState",
       Through(DecodeProducer, EncodeProducer),
       {"0800 1000 2000 2800",
        "0801 10 2^62 1a02c3a9 2005 2806 3208 0800100018012000 3a04 08051001"},
       {"08 2^32+1", "08 -1", "10 2^62+1", "20 2^62+1", "28 -1", "3206 18 2^32+1", "3204 18012801",
        "3a04 08051001", "1a0161 3a00", "0a00"}},
      {"ProducerSummary",
       Through(DecodeProducerSummary, EncodeProducerSummary),
       {"0800 1000 1800", "0809 1008 1807 210000000000000000 2800", "0809 1008 1807 2801 3001"},
       {"08 2^62+1", "10 -1", "18 -1", "28 -1", "210000000000000000 28 -1"}},
      {"Recoveries",
       ThroughRecord(kRecoveriesKey, CopyRecoveries),
       {"0a14 0802 DIRECTORY 121a 0805 1809 2214 0802 DIRECTORY"},
       {"0a020802", "120a 18 2^62", "1206 10 2^32+1", "1202 2200", "1202 2801"}},
      {"RefusedBy",
       ThroughRecord(kRefusedByKey, CopyRefusedBy),
       {"0a14 0802 DIRECTORY 0a14 0803 DIRECTORY"},
       {"0a12 DIRECTORY", "0a18 08 2^32+1 DIRECTORY"}},
  };
}

std::vector<Format> Formats() {
  std::vector<Format> formats = HandwrittenFormats();
  for (const Format& format : GeneratedFormats()) formats.push_back(format);
  return formats;
}

TEST(StoredBytes, ReleasedPayloadsAreReadAndWrittenUnchanged) {
  for (const Format& format : Formats()) {
    for (const std::string& text : format.released) {
      EXPECT_EQ(format.rewrite(Bytes(text)), Bytes(text)) << format.name << ": " << text;
    }
  }
}

TEST(StoredBytes, UnknownAndTruncatedFieldsAreDamage) {
  for (const Format& format : Formats()) {
    for (const char* rest : {"7801", "08"}) {
      const std::string text = format.released.back() + rest;
      EXPECT_FALSE(format.rewrite(Bytes(text)).has_value()) << format.name << ": " << text;
    }
  }
}

TEST(StoredBytes, MissingFieldsAndValuesOutOfRangeAreDamage) {
  for (const Format& format : Formats()) {
    for (const std::string& text : format.damaged) {
      EXPECT_FALSE(format.rewrite(Bytes(text)).has_value()) << format.name << ": " << text;
    }
  }
}

}  // namespace
}  // namespace quorum::storage
