// A library that makes the disk of a quorumd slow, or lets it hang. LD_PRELOAD loads it, and its
// fsync, fdatasync and pread replace those of the C library.
//
// $QUORUM_TEST_STUCK names a file. While the file exists and holds a number, each sync takes that
// many milliseconds longer. While it exists and holds no number, no sync returns.
// $QUORUM_TEST_STUCK_READS does the same to reads.
//
// Thread: any thread of quorumd.

#include <fcntl.h>
#include <poll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

namespace {

// The number in the file; 0 if it holds none, -1 if there is no file.
int ReadDelay(const char* path) {
  const int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return -1;
  char text[16] = {};
  const ssize_t size = read(file, text, sizeof(text) - 1);
  close(file);
  return size > 0 ? std::atoi(text) : 0;
}

void WaitForDisk(const char* variable) {
  const char* path = std::getenv(variable);
  if (path == nullptr) return;
  int delay_ms = ReadDelay(path);
  if (delay_ms > 0) poll(nullptr, 0, delay_ms);
  while (delay_ms == 0) {
    poll(nullptr, 0, 10);
    delay_ms = ReadDelay(path);
  }
}

}  // namespace

extern "C" {

int fsync(int file) {
  WaitForDisk("QUORUM_TEST_STUCK");
  return static_cast<int>(syscall(SYS_fsync, file));
}

int fdatasync(int file) {
  WaitForDisk("QUORUM_TEST_STUCK");
  return static_cast<int>(syscall(SYS_fdatasync, file));
}

ssize_t pread(int file, void* to, size_t size, off_t at) {
  WaitForDisk("QUORUM_TEST_STUCK_READS");
  return syscall(SYS_pread64, file, to, size, at);
}

ssize_t pread64(int file, void* to, size_t size, off64_t at) { return pread(file, to, size, at); }

}  // extern "C"
