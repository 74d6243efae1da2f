#include "storage/layout/starts_codec.h"

#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/base/log/field_sequence.h"
#include "service/base/log/voter_codec.h"
#include "service/base/wire.h"
#include "storage/layout/key_codec.h"

namespace quorum::storage {
namespace {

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

// False if the encoder above cannot have written it.
bool DecodeStart(const wire::Field& outer, PastStart* start) {
  if (outer.type != wire::Type::kLengthDelimited) return false;
  wire::Reader reader(outer.content);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number == 2 && field.type == wire::Type::kFixed64) {
      start->id.nonce = field.value;
      continue;
    }
    if (field.type != wire::Type::kVarint) return false;
    if (field.number == 1) {
      start->id.number = Incarnation(field.value);
    } else if (field.number == 3) {
      start->last_write = field.value;
    } else if (field.number == 4) {
      start->registered = field.value != 0;
    } else {
      return false;
    }
  }
  return reader.ok();
}

bool TakeOwnField(const wire::Field& field, OwnStarts* own) {
  return field.number == 1 && DecodeStart(field, &own->chain.past.emplace_back());
}

bool TakeDirectoryField(const wire::Field& field, DirectoryStarts* starts) {
  PastStart start;
  if (!DecodeStart(field, &start)) return false;
  switch (field.number) {
    case 1:
      starts->registered = HeardStart{start.id, start.last_write};
      return true;
    case 2:
      starts->newer = HeardStart{start.id, start.last_write};
      return true;
    case 3:
      starts->newer_follows = start.id;
      return true;
    case 4:
      starts->refused.push_back(start.id);
      return true;
    default:
      return false;
  }
}

std::string DirectoryStartsKey(const DirectoryId& directory) {
  return absl::StrCat(kDirectoryStartsPrefix, directory.ToBytes());
}

std::optional<FatalError> ReadOthersStarts(const Image& image, StoredStarts* result) {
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
    result->others[*directory] = *std::move(starts);
  }
  return cursor->status().ok() ? std::nullopt
                               : std::optional<FatalError>(ErrorOfStatus(cursor->status()));
}

constexpr ValuePlace kRefusedByPlace{ColumnFamily::kDefault, kRefusedByKey};

void EncodeRefusedBy(const std::set<ReplicaKey>& voters, OperationSink* sink) {
  const ValuePlace place = kRefusedByPlace;
  if (voters.empty()) return sink->Delete(place.family, place.key);
  std::string payload;
  for (const ReplicaKey& voter : voters) wire::AddBytes(1, EncodeVoterKey(voter), &payload);
  sink->Put(place.family, place.key, SealValue(place, payload));
}

std::optional<FatalError> ReadRefusedBy(const Image& image, std::set<ReplicaKey>* voters) {
  std::string value;
  const absl::Status found = image.Get(kRefusedByPlace.family, kRefusedByPlace.key, &value);
  if (absl::IsNotFound(found)) return std::nullopt;
  if (!found.ok()) return ErrorOfStatus(found);
  const absl::StatusOr<std::string> payload = OpenValue(kRefusedByPlace, value);
  if (!payload.ok()) return ErrorOfStatus(payload.status());
  wire::FieldSequence fields(*payload);
  while (const auto voter = fields.Message(1, DecodeVoterKey)) voters->insert(*voter);
  if (!fields.Finished()) return ErrorOfStatus(Malformed(kRefusedByPlace));
  return std::nullopt;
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
  absl::StatusOr<OwnStarts> own = DecodeFields<OwnStarts>(place, value, TakeOwnField);
  if (!own.ok() || own->chain.past.empty()) return own;
  own->chain.present = own->chain.past.back().id;
  if (own->chain.present.number == Incarnation(0)) return Malformed(place);
  own->registered = own->chain.past.back().registered;
  own->chain.past.pop_back();
  return own;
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
  return DecodeFields<DirectoryStarts>(place, value, TakeDirectoryField);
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
    const std::string key = DirectoryStartsKey(directory);
    const ValuePlace place{ColumnFamily::kDefault, key};
    sink->Put(place.family, place.key, EncodeDirectoryStarts(place, known));
  }
}

std::optional<FatalError> ReadStarts(const Image& image, uint32_t format_level,
                                     Incarnation incarnation, StoredStarts* result) {
  if (auto error = ReadOthersStarts(image, result)) return error;
  if (auto error = ReadRefusedBy(image, &result->refused_by)) return error;
  std::string value;
  const absl::Status found = image.Get(ColumnFamily::kDefault, kStartChainKey, &value);
  if (absl::IsNotFound(found)) {
    // Each program that raises the level or knows the starts of others also writes the chain.
    if (format_level > 0 || !result->others.empty()) {
      return DamageError(kCorrupt, "The node record chain is missing.");
    }
    // The first release has only counted its starts. The last one begins the chain, because peers
    // ignore a later start that names no earlier one. No peer knows a nonce of it.
    result->own = StartChain{{}, StartId{incarnation, 0}};
    result->own_registered = incarnation > Incarnation(0);
    return std::nullopt;
  }
  if (!found.ok()) return ErrorOfStatus(found);
  absl::StatusOr<OwnStarts> own = DecodeOwnStarts({ColumnFamily::kDefault, kStartChainKey}, value);
  if (!own.ok()) return ErrorOfStatus(own.status());
  result->own = std::move(own->chain);
  result->own_registered = own->registered;
  return std::nullopt;
}

void BeginOwnStart(Incarnation number, uint64_t nonce, uint64_t last_write, StoredStarts* starts) {
  BeginStart(StartId{number, nonce}, last_write, starts->own_registered, &starts->own);
  starts->own_registered = false;
}

}  // namespace quorum::storage
