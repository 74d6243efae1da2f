// accept and accept4 at the end of this file replace the functions of libc. gRPC and libmicrohttpd
// call them, and both continue after two errors: after EINTR they ask for the next connection, and
// after EAGAIN they wait for one. So Translate turns each error that concerns one connection, or a
// lack of resources, into one of these two.

#include "service/transport/listener/accept_guard.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <climits>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace quorum::transport {
namespace {

std::atomic<int> g_files_max{INT_MAX};
std::atomic<uint64_t> g_dropped{0};

int Accept(int listener, sockaddr* address, socklen_t* length, int flags) {
  return static_cast<int>(syscall(SYS_accept4, listener, address, length, flags));
}

// Counts first, so that a client that has seen the close finds it in the count.
void CloseAndCount(int connection) {
  ++g_dropped;
  close(connection);
}

int OpenSpare() { return open("/dev/null", O_RDONLY | O_CLOEXEC); }

// A file that is open for no purpose except to be closed when a connection needs its descriptor.
class Spare {
 public:
  void Keep() {
    MutexLock lock(&mutex_);
    if (file_ < 0) file_ = OpenSpare();
  }

  // Accepts the next connection and closes it. Returns false if that is not possible now.
  bool Drop(int listener) {
    MutexLock lock(&mutex_);
    if (file_ < 0) file_ = OpenSpare();
    if (file_ < 0) return false;
    close(file_);
    const int connection = Accept(listener, nullptr, nullptr, SOCK_CLOEXEC);
    if (connection >= 0) CloseAndCount(connection);
    file_ = OpenSpare();
    return connection >= 0;
  }

 private:
  Mutex mutex_;
  int file_ ABSL_GUARDED_BY(mutex_) = -1;
};

// Never destroyed: gRPC's threads run to the end of the process.
Spare& TheSpare() {
  static Spare* const spare = new Spare();
  return *spare;
}

int Fail(int error) {
  errno = error;
  return -1;
}

// Returns -1 with the error that the library can handle.
int Translate(int listener, int error) {
  switch (error) {
    case EMFILE:
    case ENFILE:
      if (!TheSpare().Drop(listener)) return Fail(EAGAIN);
      return Fail(EINTR);
    case ENOBUFS:
    case ENOMEM:
      return Fail(EAGAIN);
    // Linux reports errors of the new connection here (accept(2)). The next one may be good.
    case ECONNABORTED:
    case EHOSTDOWN:
    case EHOSTUNREACH:
    case ENETDOWN:
    case ENETUNREACH:
    case ENONET:
    case ENOPROTOOPT:
    case EPERM:
    case EPROTO:
      return Fail(EINTR);
    // EAGAIN and EINTR, and EINVAL of a listener that was shut down.
    default:
      return Fail(error);
  }
}

int GuardedAccept(int listener, sockaddr* address, socklen_t* length, int flags) {
  const int connection = Accept(listener, address, length, flags);
  if (connection < 0) return Translate(listener, errno);
  if (connection < g_files_max) return connection;
  CloseAndCount(connection);
  return Fail(EINTR);
}

}  // namespace

void GuardListeners() { TheSpare().Keep(); }

void SetConnectionFilesMax(int number) { g_files_max = number; }

bool DropIfOverClientShare(int connection) {
  if (connection < g_files_max / 4 * 3) return false;
  CloseAndCount(connection);
  return true;
}

void CountDroppedConnection() { ++g_dropped; }

uint64_t DroppedConnections() { return g_dropped; }

}  // namespace quorum::transport

// These replace the functions of libc for every library of this process.
extern "C" {

__attribute__((visibility("default"))) int accept4(int listener, sockaddr* address,
                                                   socklen_t* length, int flags) {
  return quorum::transport::GuardedAccept(listener, address, length, flags);
}

__attribute__((visibility("default"))) int accept(int listener, sockaddr* address,
                                                  socklen_t* length) {
  return quorum::transport::GuardedAccept(listener, address, length, 0);
}

}  // extern "C"
