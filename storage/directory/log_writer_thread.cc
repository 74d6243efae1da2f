#include "storage/directory/log_writer_thread.h"

#include <unistd.h>

#include <algorithm>
#include <sstream>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/turns/borrower.h"
#include "storage/layout/starts_codec.h"
#include "storage/layout/write_encoder.h"

namespace quorum::storage {
namespace {

// The writer whose write this thread is committing.
thread_local LogWriterThread* committing = nullptr;

}  // namespace

void DieOf(const FatalError& error) {
  std::ostringstream line;
  line << "FATAL " << error << "\n";
  const std::string text = line.str();
  // Written directly, because _exit does not flush buffers. If the write fails, there is no place
  // left to report that.
  const ssize_t written = write(STDERR_FILENO, text.data(), text.size());
  static_cast<void>(written);
  _exit(error.exit_code);
}

LogWriterThread::LogWriterThread(Options options, Database* database,
                                 std::unique_ptr<AckedFloor> floor, uint64_t synced_number,
                                 std::shared_ptr<KnownStarts> starts)
    : options_(std::move(options)),
      database_(*database),
      floor_(std::move(floor)),
      synced_number_(synced_number),
      starts_(std::move(starts)),
      behind_since_(options_.clock->Now()),
      watchdog_(options_.watchdog != nullptr ? options_.watchdog : &own_watchdog_) {
  thread_ = std::make_unique<WorkerThread>("log-writer", [this] { Run(); });
}

LogWriterThread::~LogWriterThread() {
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
    changed_.NotifyOne();
  }
  thread_.reset();
}

void LogWriterThread::Submit(WriteSet set, std::function<void()> on_durable) {
  {
    MutexLock lock(&mutex_);
    CHECK(!stopping_) << "The store is closed.";
    queue_.push_back(Queued{std::move(set), std::move(on_durable)});
    // The writer sleeps only while the queue is empty.
    if (queue_.size() > 1) return;
  }
  // Without the lock, which the writer would wait for as soon as it wakes.
  changed_.NotifyOne();
}

void LogWriterThread::NoteFsync() {
  if (committing != nullptr) committing->watchdog_->Begin(committing->options_.clock->Now());
}

LogWriterThread::Counts LogWriterThread::counts() const {
  Counts counts;
  counts.write_sets = write_sets_.load();
  counts.bytes = bytes_.load();
  counts.sync_times = sync_times_.counts();
  counts.syncs = counts.sync_times.total();
  counts.floor_sync_times = floor_sync_times_.counts();
  counts.floor_syncs = counts.floor_sync_times.total();
  return counts;
}

void LogWriterThread::Run() {
  std::vector<Queued> group;
  while (WaitForGroup(&group)) {
    if (group.empty()) {
      RaiseFloor();
      continue;
    }
    Commit(group, database_.NewWrite().get());
    if (FloorIsBehind() && FloorDueIn(options_.clock->Now()) <= Duration::zero()) RaiseFloor();
  }
  // No later write would store what this node has heard of the others' starts.
  const std::unique_ptr<AtomicWrite> write = database_.NewWrite();
  const size_t empty = write->size();
  EncodeKnownStarts(starts_.get(), write.get());
  if (write->size() > empty) Commit({}, write.get());
  RaiseFloor();
}

bool LogWriterThread::WaitForGroup(std::vector<Queued>* group) {
  group->clear();
  MutexLock lock(&mutex_);
  while (queue_.empty()) {
    if (stopping_) return false;
    if (!FloorIsBehind()) {
      changed_.Wait(&mutex_);
      continue;
    }
    // The queue is empty, so a second sync delays nobody. The floor is raised now, or after
    // floor_idle without new sets.
    const Duration due = FloorDueIn(options_.clock->Now());
    if (due <= Duration::zero()) return true;
    const bool notified = changed_.WaitFor(&mutex_, std::min(due, options_.floor_idle));
    if (!notified && queue_.empty()) return true;
  }
  TakeGroup(group);
  return true;
}

void LogWriterThread::TakeGroup(std::vector<Queued>* group) {
  size_t bytes = 0;
  while (!queue_.empty() && bytes < options_.group_bytes_max) {
    for (Write& write : queue_.front().set.writes) {
      const auto* append = std::get_if<AppendBatch>(&write);
      if (append != nullptr) bytes += append->batch.size();
      // Each shard knows only the level that it has stored itself, so one that lags would lower it.
      auto* put = std::get_if<PutFormatLevel>(&write);
      if (put != nullptr) put->level = format_level_ = std::max(format_level_, put->level);
    }
    group->push_back(std::move(queue_.front()));
    queue_.pop_front();
  }
}

void LogWriterThread::Commit(const std::vector<Queued>& group, AtomicWrite* write) {
  bool exact_floor = false;
  for (const Queued& queued : group) {
    EncodeWriteSet(queued.set, write);
    exact_floor = exact_floor || queued.set.exact_floor;
  }
  EncodeKnownStarts(starts_.get(), write);
  // The group has one number, because it survives a crash as a whole or not at all.
  EncodeSyncedNumber(synced_number_ + 1, write);

  const MonoTime began = options_.clock->Now();
  watchdog_->Begin(began);
  committing = this;
  const absl::Status status = write->Commit();
  committing = nullptr;
  if (!status.ok()) {
    options_.fatal(
        DamageError(kIoError, absl::StrCat("A write or its fsync failed: ", status.message())));
    LOG(FATAL) << "The fatal handler returned after a failed write.";
  }
  watchdog_->End();
  const MonoTime ended = options_.clock->Now();
  // The floor may follow only now, after the sync. (The planted bug FloorRisesBeforeSync raises it
  // earlier; it is in the simulated disk, tests/sim/disk.)
  if (!FloorIsBehind()) behind_since_ = ended;
  ++synced_number_;
  // This comes before the completions, because the messages that they release name the newest
  // synced write.
  starts_->RaiseOwnWrite(synced_number_);
  write_sets_ += group.size();
  bytes_ += write->size();
  sync_times_.Add(ended - began);

  if (exact_floor) RaiseFloor();
  Complete(group);
}

// The round that follows a sync runs here, unless the next write waits already.
void LogWriterThread::Complete(const std::vector<Queued>& group) {
  Borrower borrower;
  for (const Queued& queued : group) {
    TellDeleted(queued.set);
    if (queued.on_durable) queued.on_durable();
  }
  {
    MutexLock lock(&mutex_);
    if (!queue_.empty()) return;
  }
  borrower.Run();
}

void LogWriterThread::SetErasure(const ErasureRule& rule) {
  if (options_.on_erasure_rule) options_.on_erasure_rule(rule);
}

void LogWriterThread::TellDeleted(const WriteSet& set) const {
  if (!options_.on_deleted) return;
  for (const Write& write : set.writes) {
    if (const auto* bury = std::get_if<BuryReplica>(&write)) {
      options_.on_deleted({bury->partition});
    } else if (const auto* replace = std::get_if<ReplaceLog>(&write)) {
      options_.on_deleted({replace->partition});
    } else if (const auto* forget = std::get_if<ForgetReplica>(&write)) {
      options_.on_deleted(
          {forget->partition, kOffsetLimit, std::nullopt, Deletion::Kind::kTombstone});
    } else if (const auto* put = std::get_if<PutManifest>(&write)) {
      if (put->manifest.has_value()) continue;
      options_.on_deleted({put->partition, kOffsetLimit, std::nullopt, Deletion::Kind::kImage});
    } else if (const auto* trim = std::get_if<TrimLog>(&write)) {
      const Offset start = trim->start.point().offset;
      if (start > trim->from) options_.on_deleted({trim->partition, start, trim->bytes});
    }
  }
}

void LogWriterThread::RaiseFloor() {
  if (!FloorIsBehind()) return;
  const MonoTime began = options_.clock->Now();
  watchdog_->Begin(began);
  if (const std::optional<FatalError> error = floor_->Raise(synced_number_)) {
    options_.fatal(*error);
    LOG(FATAL) << "The fatal handler returned after a failed raise of the acked floor.";
  }
  watchdog_->End();
  floor_sync_times_.Add(options_.clock->Now() - began);
}

Duration LogWriterThread::FloorDueIn(MonoTime now) const {
  return behind_since_ + options_.floor_lag - now;
}

}  // namespace quorum::storage
