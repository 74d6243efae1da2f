#include "client/quorumctl/consume/line_writer.h"

#include <poll.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstddef>
#include <deque>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"

namespace quorum::client::quorumctl {
namespace {

// A pipe keeps only a write of up to PIPE_BUF bytes apart from those of other processes, such as
// the commands' standard error after 2>&1. Returns the whole lines that fit, or one longer line.
absl::string_view LinesForPipe(absl::string_view bytes) {
  if (bytes.size() <= PIPE_BUF) return bytes;
  size_t end = bytes.rfind('\n', PIPE_BUF - 1);
  if (end == absl::string_view::npos) end = bytes.find('\n');
  return end == absl::string_view::npos ? bytes : bytes.substr(0, end + 1);
}

}  // namespace

struct LineWriter::Piece {
  std::string bytes;
  // The queue's mutex guards both.
  std::optional<int> error;
  CondVar written;
};

struct LineWriter::Queue {
  // These run on the writer's thread.
  void Run();
  // Null once the writer is destroyed.
  std::shared_ptr<Piece> Next();
  // Returns the errno, or 0.
  int WriteWhole(absl::string_view bytes);

  int descriptor = -1;
  bool is_pipe = false;
  // The writer thread's: a failed write has left a part of a line.
  bool is_torn = false;

  Mutex mutex;
  CondVar changed;
  std::deque<std::shared_ptr<Piece>> pieces ABSL_GUARDED_BY(mutex);
  bool is_closed ABSL_GUARDED_BY(mutex) = false;
};

void LineWriter::Queue::Run() {
  while (const std::shared_ptr<Piece> piece = Next()) {
    // The remains of a failed write must not damage the next line.
    int error = is_torn ? WriteWhole("\n") : 0;
    if (error == 0) error = WriteWhole(piece->bytes);
    MutexLock lock(&mutex);
    piece->error = error;
    piece->written.NotifyOne();
  }
}

std::shared_ptr<LineWriter::Piece> LineWriter::Queue::Next() {
  MutexLock lock(&mutex);
  while (pieces.empty() && !is_closed) changed.Wait(&mutex);
  if (is_closed) return nullptr;
  std::shared_ptr<Piece> piece = std::move(pieces.front());
  pieces.pop_front();
  return piece;
}

int LineWriter::Queue::WriteWhole(absl::string_view bytes) {
  while (!bytes.empty()) {
    const absl::string_view part = is_pipe ? LinesForPipe(bytes) : bytes;
    const ssize_t written = write(descriptor, part.data(), part.size());
    if (written > 0) {
      is_torn = bytes[static_cast<size_t>(written) - 1] != '\n';
      bytes.remove_prefix(static_cast<size_t>(written));
    } else if (written < 0 && errno == EAGAIN) {
      pollfd writable = {descriptor, POLLOUT, 0};
      poll(&writable, 1, -1);
    } else if (written < 0 && errno != EINTR) {
      return errno;
    }
  }
  is_torn = false;
  return 0;
}

LineWriter::LineWriter(int descriptor) : queue_(std::make_shared<Queue>()) {
  queue_->descriptor = descriptor;
  struct stat file = {};
  queue_->is_pipe = fstat(descriptor, &file) == 0 && S_ISFIFO(file.st_mode);
  const auto run = [](void* argument) -> void* {
    const std::unique_ptr<std::shared_ptr<Queue>> own(
        static_cast<std::shared_ptr<Queue>*>(argument));
    (*own)->Run();
    return nullptr;
  };
  // The thread inherits the mask. So a closed pipe fails its write, and SIGPIPE kills nobody.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  auto* const shared = new std::shared_ptr<Queue>(queue_);
  pthread_t thread;
  start_error_ = pthread_create(&thread, nullptr, run, shared);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (start_error_ == 0) {
    pthread_detach(thread);
  } else {
    delete shared;
  }
}

LineWriter::~LineWriter() {
  Queue& queue = *queue_;
  MutexLock lock(&queue.mutex);
  queue.is_closed = true;
  queue.changed.NotifyOne();
}

std::shared_ptr<LineWriter::Piece> LineWriter::Write(std::string bytes) {
  auto piece = std::make_shared<Piece>();
  piece->bytes = std::move(bytes);
  Queue& queue = *queue_;
  MutexLock lock(&queue.mutex);
  queue.pieces.push_back(piece);
  queue.changed.NotifyOne();
  return piece;
}

std::optional<int> LineWriter::Await(Piece& piece, Duration time_max) {
  Queue& queue = *queue_;
  MutexLock lock(&queue.mutex);
  if (!piece.error.has_value()) piece.written.WaitFor(&queue.mutex, time_max);
  return piece.error;
}

void LineWriter::Withdraw(const std::shared_ptr<Piece>& piece) {
  Queue& queue = *queue_;
  MutexLock lock(&queue.mutex);
  const auto found = std::find(queue.pieces.begin(), queue.pieces.end(), piece);
  if (found != queue.pieces.end()) queue.pieces.erase(found);
}

}  // namespace quorum::client::quorumctl
