#include "tests/storage/rocksdb/store_harness.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <sstream>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "base/mutex.h"
#include "base/wire.h"
#include "storage/layout/read_batches.h"
#include "tests/storage/outcomes.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

// Removes the paths of a test at its end, because each data directory holds a reserve of 128 MiB.
class PathRemover : public ::testing::EmptyTestEventListener {
 public:
  void Add(const std::string& path) {
    MutexLock lock(&mutex_);
    paths_.push_back(path);
  }

  // The paths so far are those of a whole suite.
  void OnTestStart(const ::testing::TestInfo& /*test*/) override {
    MutexLock lock(&mutex_);
    paths_.clear();
  }

  void OnTestEnd(const ::testing::TestInfo& /*test*/) override {
    MutexLock lock(&mutex_);
    for (const std::string& path : paths_) fs::remove_all(path);
  }

 private:
  Mutex mutex_;
  std::vector<std::string> paths_ ABSL_GUARDED_BY(mutex_);
};

PathRemover* const kPathRemover = [] {
  auto* const owned_by_gtest = new PathRemover;
  ::testing::UnitTest::GetInstance()->listeners().Append(owned_by_gtest);
  return owned_by_gtest;
}();

}  // namespace

MonoTime SteadyClock::Now() const {
  return MonoTime(std::chrono::steady_clock::now().time_since_epoch());
}

int64_t SteadyClock::WallTimeMs() const { return 0; }

const Clock* RealClock() {
  static const SteadyClock clock;
  return &clock;
}

bool AwaitTrue(const std::function<bool()>& condition) {
  const MonoTime give_up = RealClock()->Now() + std::chrono::seconds(30);
  Mutex mutex;
  CondVar never;
  while (!condition()) {
    if (RealClock()->Now() > give_up) return false;
    MutexLock lock(&mutex);
    never.WaitFor(&mutex, std::chrono::milliseconds(5));
  }
  return true;
}

std::string FreshPath(const std::string& name) {
  static int next = 0;
  const char* root = std::getenv("TEST_TMPDIR");
  const std::string base = root == nullptr ? "/tmp" : root;
  const std::string path =
      base + "/" + name + "-" + std::to_string(getpid()) + "-" + std::to_string(next++);
  fs::remove_all(path);
  kPathRemover->Add(path);
  return path;
}

FormatRequest MakeRequest(bool join) {
  const FormatPlan plan = MakePlan(join);
  FormatRequest request;
  request.cluster_id = plan.identity.cluster_id;
  request.node = plan.identity.node;
  request.directory = plan.identity.directory;
  request.lanes = plan.identity.lanes;
  request.initial_voters = plan.initial_voters;
  return request;
}

void FormatOrDie(const std::string& directory) {
  CHECK(!OrDie(Format(directory, MakeRequest(), RocksEngine())).already_formatted);
}

StoreOptions MakeOptions(const std::string& directory) {
  StoreOptions options;
  options.directory = directory;
  options.expected = MakeExpected();
  options.writer.clock = RealClock();
  // The tests copy WALs very often.
  options.tuning.wal_step_bytes = 64 << 10;
  static uint64_t starts = 0;
  options.start_nonce = ++starts;
  return options;
}

std::string ReasonOfOpen(const StoreOptions& options) {
  return RefusalOf(RocksStore::Open(options));
}

std::unique_ptr<RocksStore> OpenOrDie(const StoreOptions& options) {
  return OrDie(RocksStore::Open(options));
}

RecordBatch BatchOfValue(int64_t offset, const std::string& value) {
  BatchDraft draft;
  draft.record_count = 1;
  draft.base_timestamp_ms = draft.max_timestamp_ms = 1000;
  std::string record;
  wire::AddBytes(2, value, &record);
  wire::AddBytes(11, record, &draft.records);
  return RecordBatch::Seal(kPartition, Offset(offset), Epoch(1), draft);
}

std::string ValueAgainstCrc(bool like_a_bit, int repeats) {
  const std::string zeros(520, '\0');
  const std::string text(1'000, 'v');
  // Bytes that are followed by their own plain CRC add nothing to any checksum. The first of them
  // is a single bit, which lies either in the same sector or far before it.
  const std::string bit = "\x01" + std::string(like_a_bit ? 1'000 : 0, '\0');
  std::string crc;
  AddLittleEndian(Crc32c(bit) ^ Crc32c(std::string(bit.size(), '\0')), 4, &crc);
  std::string value;
  for (int i = 0; i < repeats; ++i) value += text + zeros + (like_a_bit ? crc : bit + crc) + zeros;
  return value;
}

void WriteAndWait(RocksStore* store, WriteSet set) {
  std::promise<void> done;
  store->writer()->Submit(std::move(set), [&done] { done.set_value(); });
  done.get_future().wait();
}

ReadResult ReadAndWait(RocksStore* store, PartitionId partition, Offset from, Offset end) {
  std::promise<ReadResult> done;
  store->reader()->Read({partition, from, end, size_t{1} << 30},
                        [&done](ReadResult result) { done.set_value(std::move(result)); });
  return done.get_future().get();
}

void CopyKilled(const std::string& source, const std::string& target) {
  CHECK(fs::create_directories(target));
  if (fs::exists(FloorPath(source))) fs::copy(FloorPath(source), FloorPath(target));
  if (fs::exists(LockPath(source))) fs::copy(LockPath(source), LockPath(target));
  if (fs::exists(DatabasePath(source))) {
    fs::copy(DatabasePath(source), DatabasePath(target), fs::copy_options::recursive);
  }
  // A write can overtake the copy of a prepared WAL, which leaves a gap that no kill could leave.
  for (const std::string& file : FilesBelow(target)) {
    if (fs::path(file).extension() != ".log") continue;
    const std::string live = source + "/" + file;
    std::string copied = ReadFile(target + "/" + file);
    for (std::string now = ReadFile(live); now != copied && fs::exists(live);
         now = ReadFile(live)) {
      copied = std::move(now);
    }
    WriteFile(target + "/" + file, copied);
  }
}

std::string ReadFile(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

std::string ReadWal(const std::string& path) {
  std::string bytes = ReadFile(path);
  bytes.resize(bytes.find_last_not_of('\0') + 1);
  return bytes;
}

void WriteFile(const std::string& path, const std::string& bytes) {
  std::ofstream out(path, std::ios::binary | std::ios::trunc);
  out << bytes;
  CHECK(out.flush().good()) << path;
}

std::vector<std::string> FilesBelow(const std::string& directory) {
  std::vector<std::string> files;
  for (const auto& entry : fs::recursive_directory_iterator(directory)) {
    // fs::relative throws if an open store deletes the file meanwhile.
    if (entry.is_regular_file()) files.push_back(entry.path().lexically_relative(directory));
  }
  std::sort(files.begin(), files.end());
  return files;
}

std::string Snapshot(const std::string& directory) {
  std::string text;
  for (const std::string& file : FilesBelow(directory)) {
    text += file + "\n" + ReadFile(directory + "/" + file) + "\n";
  }
  return text;
}

std::string NewestFile(const std::string& directory, const std::string& extension) {
  std::string newest;
  for (const std::string& file : FilesBelow(DatabasePath(directory))) {
    if (fs::path(file).extension() == extension) newest = DatabasePath(directory) + "/" + file;
  }
  return newest;
}

namespace {

using ReadLog = std::function<ReadResult(const ReadRequest&)>;

std::string FingerprintWith(const RecoveredStore& recovered, PartitionId partition,
                            const ReadLog& read) {
  const RecoveredReplica* replica = FindReplica(recovered, partition);
  if (replica == nullptr) return "absent";
  if (replica->damage.has_value()) return "damaged";
  std::ostringstream text;
  text << replica->tombstone << " " << replica->election << " " << replica->log_start << " "
       << replica->log_end << " " << replica->high_watermark_bound << "\n";
  for (const auto& [epoch, start] : replica->leader_epochs) text << epoch << "@" << start << " ";
  text << replica->voters.Latest() << "\n";
  text << replica->producers.summary.offset << " " << replica->producers.summary.data_end << " "
       << replica->producers.summary.timestamp_ms << " " << replica->batches_above.size() << "\n";
  for (const ProducerState& producer : replica->producers.producers) {
    text << producer.id << " " << producer.epoch << " " << producer.next_sequence << " "
         << producer.last_offset << " " << producer.batches.size() << "\n";
  }
  const ReadResult batches =
      read({partition, replica->log_start, replica->log_end, size_t{1} << 30});
  if (!batches.ok()) return "damaged";
  for (const RecordBatch& batch : *batches) text << batch.bytes() << "\n";
  return text.str();
}

}  // namespace

std::string Fingerprint(const Image& image, const RecoveredStore& recovered,
                        PartitionId partition) {
  return FingerprintWith(recovered, partition, [&image](const ReadRequest& request) {
    return ReadBatches(image, request);
  });
}

std::string Fingerprint(RocksStore* store, PartitionId partition) {
  return FingerprintWith(store->recovered(), partition, [store](const ReadRequest& request) {
    return ReadAndWait(store, request.partition, request.from, request.end);
  });
}

}  // namespace quorum::storage
