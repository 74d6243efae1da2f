#include "client/quorumctl/lead/unread_input.h"

#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <system_error>

namespace quorum::client::quorumctl {

bool HasUnreadInput() {
  struct stat facts = {};
  // FIONREAD overflows for a large file.
  if (fstat(STDIN_FILENO, &facts) == 0 && S_ISREG(facts.st_mode)) {
    return lseek(STDIN_FILENO, 0, SEEK_CUR) < facts.st_size;
  }
  int unread = 0;
  return ioctl(STDIN_FILENO, FIONREAD, &unread) == 0 && unread > 0;
}

bool IsInputOfPipeline() {
  // Comparing the links touches no file of another process, which may be on a hung mount.
  std::error_code failure;
  const std::filesystem::path input = std::filesystem::read_symlink("/proc/self/fd/0", failure);
  if (!input.native().starts_with("pipe:")) return false;
  for (std::filesystem::directory_iterator process("/proc", failure), end;
       !failure && process != end; process.increment(failure)) {
    std::error_code hidden;
    if (std::filesystem::read_symlink(process->path() / "fd/1", hidden) == input) return true;
  }
  return false;
}

}  // namespace quorum::client::quorumctl
