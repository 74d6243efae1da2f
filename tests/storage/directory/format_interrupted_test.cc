// Kills Format before each of its system calls that change a file. A server then either refuses the
// directory as unfinished or finds it complete, and the next Format finishes an unfinished one.
//
// The children are forked before this process opens any database, because a child of a process with
// threads cannot open one.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/user.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "base/check.h"
#include "storage/directory/data_directory.h"
#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

// The registers are those of x86-64. At the entry of a call, its result is still ENOSYS.
bool WillChangeAFile(const user_regs_struct& registers) {
  if (static_cast<int64_t>(registers.rax) != -ENOSYS) return false;
  switch (registers.orig_rax) {
    case SYS_openat:
      return (registers.rdx & O_CREAT) != 0;
    case SYS_write:
    case SYS_pwrite64:
    case SYS_fsync:
    case SYS_fdatasync:
    case SYS_ftruncate:
    case SYS_fallocate:
    case SYS_rename:
    case SYS_mkdir:
    case SYS_unlink:
    case SYS_unlinkat:
    case SYS_rmdir:
      return true;
    default:
      return false;
  }
}

[[noreturn]] void FormatTraced(const std::string& directory) {
  CHECK_EQ(ptrace(PTRACE_TRACEME, 0, nullptr, nullptr), 0);
  raise(SIGSTOP);
  _exit(Format(directory, MakeRequest(), RocksEngine()).has_value() ? 0 : 1);
}

// Copies the directory before each change that Format makes. A copy holds exactly what would be
// left if Format was killed at that point: the kernel keeps all written bytes, and the buffers of
// the process are lost.
std::vector<std::string> CopyAtEachChange(const std::string& directory) {
  std::vector<std::string> copies;
  const pid_t child = fork();
  if (child == 0) FormatTraced(directory);
  int status = 0;
  CHECK_EQ(waitpid(child, &status, 0), child);
  CHECK(WIFSTOPPED(status));
  CHECK_EQ(ptrace(PTRACE_SETOPTIONS, child, 0, PTRACE_O_TRACESYSGOOD | PTRACE_O_EXITKILL), 0);
  while (true) {
    CHECK_EQ(ptrace(PTRACE_SYSCALL, child, 0, 0), 0);
    CHECK_EQ(waitpid(child, &status, 0), child);
    if (WIFEXITED(status)) {
      CHECK_EQ(WEXITSTATUS(status), 0);
      return copies;
    }
    CHECK(WIFSTOPPED(status));
    user_regs_struct registers{};
    CHECK_EQ(ptrace(PTRACE_GETREGS, child, nullptr, &registers), 0);
    if (!WillChangeAFile(registers)) continue;
    copies.push_back(FreshPath("killed"));
    if (fs::exists(directory)) fs::copy(directory, copies.back(), fs::copy_options::recursive);
  }
}

TEST(FormatInterrupted, AnywhereIsFinishedByTheNextFormat) {
  // Uses a file system in memory, because the syncs of a real disk would take minutes. A killed
  // process leaves the same files on both.
  if (access("/dev/shm", W_OK) == 0) setenv("TEST_TMPDIR", "/dev/shm", 1);
  std::vector<std::string> copies = CopyAtEachChange(FreshPath("blank"));
  EXPECT_GT(copies.size(), 60u);
  // The second Format of a directory can be interrupted too.
  const std::string unfinished = FreshPath("unfinished");
  fs::copy(copies[copies.size() - 10], unfinished, fs::copy_options::recursive);
  const std::vector<std::string> again = CopyAtEachChange(unfinished);
  EXPECT_GT(again.size(), copies.size());
  for (size_t i = 0; i < again.size(); i += 5) copies.push_back(again[i]);

  std::map<std::string, int> reasons;
  for (size_t place = 0; place < copies.size(); ++place) {
    const std::string& directory = copies[place];
    const std::string reason = ReasonOfOpen(MakeOptions(directory));
    ++reasons[reason];
    EXPECT_TRUE(reason == kHalfFormatted || reason == kNotFormatted || reason == "none")
        << "place " << place << ": " << reason;
    const auto result = Format(directory, MakeRequest(), RocksEngine());
    ASSERT_TRUE(result.has_value()) << "place " << place << ": " << result.error();
    EXPECT_EQ(result->already_formatted, reason == "none");
    EXPECT_EQ(ReasonOfOpen(MakeOptions(directory)), "none") << "place " << place;
    fs::remove_all(directory);
  }
  EXPECT_GT(reasons[kHalfFormatted], 60);
  for (const std::string& directory : again) fs::remove_all(directory);
}

}  // namespace
}  // namespace quorum::storage
