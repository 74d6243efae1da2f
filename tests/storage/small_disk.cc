#include "tests/storage/small_disk.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace quorum::storage {
namespace {

void WriteText(const std::string& path, const std::string& text) { std::ofstream(path) << text; }

}  // namespace

bool EnterMountNamespace() {
  const uid_t user = getuid();
  const gid_t group = getgid();
  if (unshare(CLONE_NEWNS) != 0) {
    if (unshare(CLONE_NEWUSER | CLONE_NEWNS) != 0) return false;
    WriteText("/proc/self/setgroups", "deny");
    WriteText("/proc/self/uid_map", absl::StrCat(user, " ", user, " 1"));
    WriteText("/proc/self/gid_map", absl::StrCat(group, " ", group, " 1"));
  }
  return mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0;
}

SmallDisk::SmallDisk(std::string folder, uint64_t size) : folder_(std::move(folder)) {
  std::filesystem::create_directories(folder_);
  const std::string options = absl::StrCat("size=", size, ",mode=0700");
  PCHECK(mount("tmpfs", folder_.c_str(), "tmpfs", 0, options.c_str()) == 0) << folder_;
}

SmallDisk::~SmallDisk() { PCHECK(umount2(folder_.c_str(), MNT_DETACH) == 0) << folder_; }

uint64_t SmallDisk::free() const {
  struct statvfs info;
  PCHECK(statvfs(folder_.c_str(), &info) == 0) << folder_;
  return uint64_t{info.f_bavail} * info.f_frsize;
}

void SmallDisk::Fill(uint64_t left) {
  Empty();
  const uint64_t taken = free() > left ? free() - left : 0;
  const std::string path = folder_ + "/filler";
  const int file = open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  PCHECK(file >= 0) << path;
  if (taken > 0) PCHECK(fallocate(file, 0, 0, static_cast<off_t>(taken)) == 0) << path;
  close(file);
}

void SmallDisk::Empty() { std::filesystem::remove(folder_ + "/filler"); }

}  // namespace quorum::storage
