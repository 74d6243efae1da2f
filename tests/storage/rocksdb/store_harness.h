// Shared by the tests of the real store: makes directories, opens and damages stores, and turns the
// content of a store into one text that can be compared.

#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/directory/format.h"
#include "storage/rocksdb/rocks_engine.h"
#include "storage/rocksdb/rocks_store.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::storage {

// The real monotonic clock, because the deadlines of the writer are real here.
class SteadyClock : public Clock {
 public:
  MonoTime Now() const override;
  int64_t WallTimeMs() const override;
};

const Clock* RealClock();

// Checks the condition repeatedly, for at most 30 seconds. False if it was never true.
bool AwaitTrue(const std::function<bool()>& condition);

// A new path below the test's temporary directory. It does not exist yet, and is removed when the
// running test ends.
std::string FreshPath(const std::string& name);

// The same as MakePlan, for Format.
FormatRequest MakeRequest(bool join = false);
// Formats the directory, or fails a CHECK.
void FormatOrDie(const std::string& directory);

StoreOptions MakeOptions(const std::string& directory);
// Opens and closes the store. Returns "none", or the reason why it cannot be opened.
std::string ReasonOfOpen(const StoreOptions& options);
std::unique_ptr<RocksStore> OpenOrDie(const StoreOptions& options);

// A batch of kPartition in epoch 1, with one record.
RecordBatch BatchOfValue(int64_t offset, const std::string& value);
// A value with the worst bytes for a CRC-32C. One sector in each 2 KiB of it holds a few bytes
// among zeros. Its loss changes the checksum exactly as one flipped bit does if `like_a_bit`, and
// otherwise not at all.
std::string ValueAgainstCrc(bool like_a_bit, int repeats);

// Submits `set` and waits until it is durable.
void WriteAndWait(RocksStore* store, WriteSet set);
// Reads all of [from, end).
ReadResult ReadAndWait(RocksStore* store, PartitionId partition, Offset from, Offset end);

// Copies a directory as a kill -9 would leave it. The floor is copied first, so that it is not
// newer than the database.
void CopyKilled(const std::string& source, const std::string& target);

std::string ReadFile(const std::string& path);
// A WAL without the zeros behind its last write.
std::string ReadWal(const std::string& path);
void WriteFile(const std::string& path, const std::string& bytes);
// Paths of all files below `directory`, relative to it, sorted.
std::vector<std::string> FilesBelow(const std::string& directory);
// The names and contents of all files, to check that nothing has changed.
std::string Snapshot(const std::string& directory);
// The newest file with that extension in the database of `directory`; empty if there is none.
std::string NewestFile(const std::string& directory, const std::string& extension);

// Everything that the store has of one replica, records included. "damaged" if the replica is
// damaged or its log cannot be read.
std::string Fingerprint(const Image& image, const RecoveredStore& recovered, PartitionId partition);
std::string Fingerprint(RocksStore* store, PartitionId partition);

}  // namespace quorum::storage
