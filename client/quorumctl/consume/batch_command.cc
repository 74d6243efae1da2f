#include "client/quorumctl/consume/batch_command.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

#include "base/mutex.h"
#include "base/system_clock.h"
#include "client/quorumctl/lead/owned_command.h"

namespace quorum::client::quorumctl {
namespace {

// A longer line is written in parts.
constexpr size_t kWholeLineBytesMax = size_t{16} << 20;
constexpr size_t kPipeReadBytes = size_t{64} << 10;

// A start needs more descriptors than kOpenFiles, so only one runs at a time.
Mutex batch_start_mutex;

// A file in memory. Unlike a pipe, it blocks nobody if the command ignores its input, and unlike a
// temporary file, it needs no writable directory.
class BatchFile {
 public:
  explicit BatchFile(absl::string_view bytes) {
    while (error_ == 0 && !bytes.empty()) {
      const ssize_t written = write(descriptor_, bytes.data(), bytes.size());
      if (written >= 0) bytes.remove_prefix(static_cast<size_t>(written));
      if (written < 0 && errno != EINTR) error_ = errno;
    }
    if (error_ == 0) lseek(descriptor_, 0, SEEK_SET);
  }
  ~BatchFile() {
    if (descriptor_ >= 0) close(descriptor_);
  }
  BatchFile(const BatchFile&) = delete;
  BatchFile& operator=(const BatchFile&) = delete;

  // The errno with which the file could not be made, or 0.
  int error() const { return error_; }
  int descriptor() const { return descriptor_; }

 private:
  const int descriptor_ = memfd_create("batch", MFD_CLOEXEC);
  int error_ = descriptor_ < 0 ? errno : 0;
};

}  // namespace

BatchCommand::BatchCommand(const Job& job, const Batch& batch, absl::string_view input,
                           LineWriter* writer)
    : writer_(writer) {
  MutexLock lock(&batch_start_mutex);
  const BatchFile file(input);
  if (file.error() != 0) {
    const bool is_limit = LimitAdvice(file.error()) != nullptr;
    faults_.input = is_limit ? 0 : file.error();
    end_ = SupervisedCommand::End{126, false, is_limit ? file.error() : 0};
    return;
  }
  std::array<int, 2> ends = {-1, -1};
  if (writer_ != nullptr && pipe2(ends.data(), O_CLOEXEC) != 0) {
    end_ = SupervisedCommand::End{126, false, errno};
    return;
  }
  kill_at_ = batch.lease_end();
  command_.emplace(job.words, VariablesOf(batch.grant()), kill_at_, job.kill_after,
                   /*passes_input=*/true, file.descriptor(), ends[1]);
  if (writer_ == nullptr) return;
  close(ends[1]);
  pipe_ = ends[0];
  fcntl(pipe_, F_SETFL, O_NONBLOCK);
}

BatchCommand::~BatchCommand() { ClosePipe(); }

void BatchCommand::Terminate() {
  if (command_.has_value()) command_->Terminate();
}

void BatchCommand::KillAt(MonoTime time) {
  kill_at_ = time;
  if (command_.has_value()) command_->KillAt(time);
}

std::optional<SupervisedCommand::End> BatchCommand::Await(Duration time_max) {
  if (writing_ != nullptr && !AwaitWrite(time_max)) return std::nullopt;
  if (!end_.has_value()) end_ = command_->Await(time_max, pipe_);
  if (pipe_ >= 0) ReadOutput();
  if (!end_.has_value() || pipe_ >= 0 || writing_ != nullptr) return std::nullopt;
  if (missed_deadline_) end_->stopped = true;
  return end_;
}

bool BatchCommand::AwaitStopSignal(Duration time_max) {
  return command_.has_value() && command_->AwaitStopSignal(time_max);
}

bool BatchCommand::AwaitWrite(Duration time_max) {
  const std::optional<int> error = writer_->Await(*writing_, time_max);
  if (!error.has_value()) {
    if (SystemClock().Now() < kill_at_) return false;
    missed_deadline_ = true;
    writer_->Withdraw(writing_);
  }
  writing_ = nullptr;
  faults_.output = error.value_or(ETIMEDOUT);
  // The command gets SIGPIPE at its next write.
  if (faults_.output != 0) ClosePipe();
  return true;
}

void BatchCommand::ReadOutput() {
  std::array<char, kPipeReadBytes> buffer;
  const ssize_t got = read(pipe_, buffer.data(), buffer.size());
  if (got <= 0) {
    // The keeper holds the other end, so only its report tells that an empty pipe stays empty.
    if (got < 0 && !end_.has_value()) return;
    ClosePipe();
    const bool succeeded = end_.has_value() && end_->code == 0 && !end_->stopped;
    if (succeeded && !unfinished_.empty()) writing_ = writer_->Write(std::move(unfinished_));
    return;
  }
  const absl::string_view bytes(buffer.data(), static_cast<size_t>(got));
  const size_t line_feed = bytes.rfind('\n');
  const bool ends_line = line_feed != absl::string_view::npos;
  const size_t taken = ends_line ? line_feed + 1 : bytes.size();
  unfinished_.append(bytes.data(), taken);
  if (!ends_line && unfinished_.size() <= kWholeLineBytesMax) return;
  writing_ = writer_->Write(std::exchange(unfinished_, std::string(bytes.substr(taken))));
}

void BatchCommand::ClosePipe() {
  if (pipe_ >= 0) close(std::exchange(pipe_, -1));
}

}  // namespace quorum::client::quorumctl
