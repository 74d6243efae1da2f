// A library that kills a quorumd at a chosen record. LD_PRELOAD loads it.
//
// The node dies just after it has written the text $QUORUM_TEST_DIE_AT to its write-ahead log. It
// has then neither synced nor acknowledged that write.
//
// Thread: any thread of quorumd.

#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <string>
#include <string_view>

namespace {

bool IsWriteAheadLog(int file) {
  std::array<char, 4096> path = {};
  const std::string link = "/proc/self/fd/" + std::to_string(file);
  if (readlink(link.c_str(), path.data(), path.size() - 1) < 0) return false;
  const std::string_view name = path.data();
  return name.find("/db/") != std::string_view::npos && name.substr(name.size() - 4) == ".log";
}

}  // namespace

// The label is the name of the C library.
ssize_t WriteAndDie(int file, const char* data, size_t size) __asm__("write");

ssize_t WriteAndDie(int file, const char* data, size_t size) {
  const ssize_t written = syscall(SYS_write, file, data, size);
  const char* text = std::getenv("QUORUM_TEST_DIE_AT");
  if (text != nullptr && written > 0 &&
      std::string_view(data, size).find(text) != std::string_view::npos && IsWriteAheadLog(file)) {
    kill(getpid(), SIGKILL);
  }
  return written;
}
