#include "storage/layout/starts_codec.h"

#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/cluster/key_message.h"
#include "base/log/field_sequence.h"
#include "base/wire.h"
#include "quorum/storage/v1/storage.pb.h"
#include "storage/layout/key_codec.h"

namespace quorum::storage {
namespace {

// By hand, because the generated class would omit the zeros.
std::string EncodeStart(const PastStart& start) {
  std::string out;
  wire::AddVarint(1, start.id.number.value(), &out);
  wire::AddFixed64(2, start.id.nonce, &out);
  wire::AddVarint(3, start.last_write, &out);
  if (start.registered) wire::AddVarint(4, 1, &out);
  return out;
}

std::string EncodeStart(const HeardStart& start) {
  return EncodeStart(PastStart{start.id, start.write, false});
}

std::optional<PastStart> ParseStart(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  PastStart start;
  start.id.number = Incarnation(fields.Number<uint64_t>(1));
  start.id.nonce = fields.Fixed64(2).value_or(0);
  start.last_write = fields.Number<uint64_t>(3);
  start.registered = fields.Number<bool>(4);
  if (!fields.Finished()) return std::nullopt;
  return start;
}

std::optional<OwnStarts> ParseOwnStarts(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  std::vector<PastStart> starts = fields.Messages(1, ParseStart);
  if (!fields.Finished()) return std::nullopt;
  if (starts.empty()) return OwnStarts();
  const PastStart present = starts.back();
  if (present.id.number == Incarnation(0)) return std::nullopt;
  starts.pop_back();
  return OwnStarts{StartChain{std::move(starts), present.id}, present.registered};
}

std::optional<DirectoryStarts> ParseDirectoryStarts(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  DirectoryStarts starts;
  if (const auto start = fields.Message(1, ParseStart)) {
    starts.registered = HeardStart{start->id, start->last_write};
  }
  if (const auto start = fields.Message(2, ParseStart)) {
    starts.newer = HeardStart{start->id, start->last_write};
  }
  if (const auto start = fields.Message(3, ParseStart)) starts.newer_follows = start->id;
  while (const auto start = fields.Message(4, ParseStart)) starts.refused.push_back(start->id);
  if (!fields.Finished()) return std::nullopt;
  return starts;
}

FatalOr<StoredStarts> ReadOthersStarts(const Image& image) {
  StoredStarts result;
  const absl::string_view prefix = kDirectoryStartsPrefix;
  const std::unique_ptr<Cursor> cursor = image.NewCursor(ColumnFamily::kDefault);
  for (cursor->Seek(prefix); cursor->Valid() && cursor->key().substr(0, prefix.size()) == prefix;
       cursor->Next()) {
    const auto directory = DirectoryId::FromBytes(cursor->key().substr(prefix.size()));
    if (!directory.has_value()) {
      return DamageError(kCorrupt, "A record of known starts has a malformed key.");
    }
    absl::StatusOr<DirectoryStarts> starts =
        DecodeDirectoryStarts({ColumnFamily::kDefault, cursor->key()}, cursor->value());
    if (!starts.ok()) return ErrorOfStatus(starts.status());
    result.others[*directory] = *std::move(starts);
  }
  if (!cursor->status().ok()) return ErrorOfStatus(cursor->status());
  return result;
}

constexpr ValuePlace kRefusedByPlace{ColumnFamily::kDefault, kRefusedByKey};

std::optional<std::set<ReplicaKey>> RefusersOf(const v1::RefusedBy& message) {
  std::vector<ReplicaKey> voters;
  if (!LoadKeys(message.voters(), &voters)) return std::nullopt;
  return std::set<ReplicaKey>(voters.begin(), voters.end());
}

void EncodeRefusedBy(const std::set<ReplicaKey>& voters, OperationSink* sink) {
  const ValuePlace place = kRefusedByPlace;
  if (voters.empty()) return sink->Delete(place.family, place.key);
  v1::RefusedBy message;
  for (const ReplicaKey& voter : voters) StoreKey(voter, message.add_voters());
  CHECK(RefusersOf(message).has_value());
  sink->Put(place.family, place.key, SealValue(place, message.SerializeAsString()));
}

FatalOr<std::set<ReplicaKey>> ReadRefusedBy(const Image& image) {
  auto read = ReadValue(image, kRefusedByPlace, [](ValuePlace place, absl::string_view value) {
    return DecodeMessage(place, value, RefusersOf);
  });
  if (absl::IsNotFound(read.status())) return {};
  if (!read.ok()) return ErrorOfStatus(read.status());
  return *std::move(read);
}

}  // namespace

std::string EncodeOwnStarts(ValuePlace place, const OwnStarts& own) {
  std::string payload;
  for (const PastStart& start : own.chain.past) wire::AddBytes(1, EncodeStart(start), &payload);
  // The present start is the last entry. It has no last write yet.
  if (own.chain.present.number > Incarnation(0)) {
    wire::AddBytes(1, EncodeStart(PastStart{own.chain.present, 0, own.registered}), &payload);
  }
  return SealValue(place, payload);
}

absl::StatusOr<OwnStarts> DecodeOwnStarts(ValuePlace place, absl::string_view value) {
  return DecodeValue<OwnStarts>(place, value, ParseOwnStarts);
}

std::string EncodeDirectoryStarts(ValuePlace place, const DirectoryStarts& starts) {
  std::string payload;
  if (starts.registered.has_value()) {
    wire::AddBytes(1, EncodeStart(*starts.registered), &payload);
  }
  if (starts.newer.has_value()) {
    wire::AddBytes(2, EncodeStart(*starts.newer), &payload);
    wire::AddBytes(3, EncodeStart(HeardStart{starts.newer_follows, 0}), &payload);
  }
  for (const StartId& start : starts.refused) {
    wire::AddBytes(4, EncodeStart(HeardStart{start, 0}), &payload);
  }
  return SealValue(place, payload);
}

absl::StatusOr<DirectoryStarts> DecodeDirectoryStarts(ValuePlace place, absl::string_view value) {
  return DecodeValue<DirectoryStarts>(place, value, ParseDirectoryStarts);
}

void EncodeOwnStarts(const OwnStarts& own, OperationSink* sink) {
  const ValuePlace place{ColumnFamily::kDefault, kStartChainKey};
  sink->Put(place.family, place.key, EncodeOwnStarts(place, own));
}

void EncodeKnownStarts(KnownStarts* starts, OperationSink* sink) {
  const KnownStarts::Unwritten unwritten = starts->TakeUnwritten();
  if (unwritten.registered) EncodeOwnStarts(OwnStarts{starts->own(), true}, sink);
  if (unwritten.refused_by.has_value()) EncodeRefusedBy(*unwritten.refused_by, sink);
  for (const auto& [directory, known] : unwritten.others) {
    const std::string key = absl::StrCat(kDirectoryStartsPrefix, directory.ToBytes());
    const ValuePlace place{ColumnFamily::kDefault, key};
    sink->Put(place.family, place.key, EncodeDirectoryStarts(place, known));
  }
}

FatalOr<StoredStarts> ReadStarts(const Image& image, uint32_t format_level,
                                 Incarnation incarnation) {
  ASSIGN_OR_RETURN(StoredStarts result, ReadOthersStarts(image));
  ASSIGN_OR_RETURN(result.refused_by, ReadRefusedBy(image));
  auto own = ReadValue(image, {ColumnFamily::kDefault, kStartChainKey}, DecodeOwnStarts);
  if (absl::IsNotFound(own.status())) {
    // Each program that raises the level or knows the starts of others also writes the chain.
    if (format_level > 0 || !result.others.empty()) {
      return DamageError(kCorrupt, "The node record chain is missing.");
    }
    // The first release has only counted its starts. The last one begins the chain, because peers
    // ignore a later start that names no earlier one. No peer knows a nonce of it.
    result.own = StartChain{{}, StartId{incarnation, 0}};
    result.own_registered = incarnation > Incarnation(0);
    return result;
  }
  if (!own.ok()) return ErrorOfStatus(own.status());
  result.own = std::move(own->chain);
  result.own_registered = own->registered;
  return result;
}

void BeginOwnStart(Incarnation number, uint64_t nonce, uint64_t last_write, StoredStarts* starts) {
  BeginStart(StartId{number, nonce}, last_write, starts->own_registered, &starts->own);
  starts->own_registered = false;
}

}  // namespace quorum::storage
