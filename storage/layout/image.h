// Image: the column families of one node's store, for recovery, dump and the readers.
// OperationSink: the same for writers. RocksDB and the simulated disk each implement both, so that
// the code that interprets the bytes exists only once.
//
//   default        node records, and per replica its birth, log start and lower bounds
//   quorum_state   partition -> epoch, leader, vote
//   log            partition, base offset -> record batch, in the same bytes as on the wire
//   leader_epochs  partition, start offset -> epoch
//   voters         partition, offset -> voter set
//   producers      partition -> up to which offset; partition, producer id -> producer state
//   snapshots      partition, point -> state; partition, image -> manifest
//
// Thread: an Image may be read by any number of threads; a Cursor belongs to one.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorum::storage {

// The numbers are part of each value's checksum: never reuse one.
enum class ColumnFamily : uint8_t {
  kDefault = 0,
  kQuorumState = 1,
  kLog = 2,
  kLeaderEpochs = 3,
  kVoters = 4,
  kProducers = 5,
  kSnapshots = 6,
};

inline constexpr size_t kColumnFamilyCount = 7;

inline constexpr std::array<ColumnFamily, kColumnFamilyCount> kColumnFamilies = {
    ColumnFamily::kDefault,      ColumnFamily::kQuorumState, ColumnFamily::kLog,
    ColumnFamily::kLeaderEpochs, ColumnFamily::kVoters,      ColumnFamily::kProducers,
    ColumnFamily::kSnapshots,
};

inline constexpr size_t IndexOf(ColumnFamily family) { return static_cast<size_t>(family); }

// The names in the database, in the order of IndexOf.
inline constexpr std::array<const char*, kColumnFamilyCount> kColumnFamilyNames = {
    "default", "quorum_state", "log", "leader_epochs", "voters", "producers", "snapshots"};

inline const char* NameOf(ColumnFamily family) { return kColumnFamilyNames[IndexOf(family)]; }

// A position in one column family, as the family was when the cursor was made. If Valid() is false
// after a move, check status(): a damaged block ends the scan too, and only status() tells it from
// the end of the data. An engine may also skip damage without an error, so a reader that must be
// sure calls Image::FindDamage first.
class Cursor {
 public:
  virtual ~Cursor() = default;

  virtual bool Valid() const = 0;
  // The first key at or above `key`.
  virtual void Seek(absl::string_view key) = 0;
  // The last key at or below `key`.
  virtual void SeekForPrev(absl::string_view key) = 0;
  virtual void Next() = 0;
  virtual void Prev() = 0;
  // Valid until the next move.
  virtual absl::string_view key() const = 0;
  virtual absl::string_view value() const = 0;
  // DATA_LOSS if the bytes are damaged; another error if they could not be read.
  virtual absl::Status status() const = 0;
};

// The keys in [begin, end).
struct KeyRange {
  std::string begin;
  std::string end;
};

// The keys in [first, last] of one family, of which some may be lost.
struct DamagedKeys {
  ColumnFamily family = ColumnFamily::kDefault;
  std::string first;
  std::string last;
  std::string reason;

  bool Overlaps(const KeyRange& range) const { return first < range.end && range.begin <= last; }
};

class Image {
 public:
  virtual ~Image() = default;

  virtual std::unique_ptr<Cursor> NewCursor(ColumnFamily family) const = 0;
  // A cursor for a caller that needs only the keys in `range`. It may show others too, but a
  // damaged value outside of the range causes no error. `cold`: see ReadRequest.
  virtual std::unique_ptr<Cursor> NewRangeCursor(ColumnFamily family, const KeyRange& /*range*/,
                                                 bool /*cold*/) const {
    return NewCursor(family);
  }
  // NOT_FOUND, or an error as in Cursor::status.
  virtual absl::Status Get(ColumnFamily family, absl::string_view key,
                           std::string* value) const = 0;
  // Reads all files that hold keys, each one alone, and returns the damaged parts. Nobody may write
  // meanwhile. An engine whose cursors report all damage has nothing to add.
  virtual absl::StatusOr<std::vector<DamagedKeys>> FindDamage() const {
    return std::vector<DamagedKeys>();
  }
};

// Takes the operations of one atomic write, in order.
class OperationSink {
 public:
  virtual ~OperationSink() = default;

  virtual void Put(ColumnFamily family, absl::string_view key, absl::string_view value) = 0;
  virtual void Delete(ColumnFamily family, absl::string_view key) = 0;
  // Removes every key in [begin, end).
  virtual void DeleteRange(ColumnFamily family, absl::string_view begin, absl::string_view end) = 0;
};

}  // namespace quorum::storage
