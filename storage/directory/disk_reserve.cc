#include "storage/directory/disk_reserve.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/check.h"
#include "storage/directory/data_directory.h"

namespace quorum::storage {

DiskReserve::DiskReserve(const std::string& directory, uint64_t bytes)
    : directory_(directory), path_(ReservePath(directory)), bytes_(bytes) {}

void DiskReserve::Release() {
  // A failure needs no error here. If the database lacks space because of it, opening the database
  // reports that.
  if (unlink(path_.c_str()) != 0 && errno != ENOENT) {
    LOG(WARNING) << "Cannot remove the file that reserves disk space, " << path_ << ": "
                 << std::strerror(errno);
  }
  held_ = 0;
}

void DiskReserve::Restore() {
  // The reserve grows in steps of at least this size, unless less than that is missing.
  constexpr uint64_t kStep = uint64_t{1} << 20;
  if (held_ >= bytes_ || unsupported_) return;
  const auto space = ReadDiskSpace(directory_);
  if (!space.has_value()) return;
  const uint64_t left_free = bytes_ / 2;
  if (space->free <= left_free) return;
  const uint64_t wanted = std::min(bytes_, held_ + space->free - left_free);
  if (wanted < bytes_ && wanted < held_ + kStep) return;
  if (Allocate(wanted)) held_ = wanted;
}

bool DiskReserve::Allocate(uint64_t bytes) {
  const OpenFile file(path_, O_RDWR | O_CREAT);
  if (file.descriptor < 0) return false;
  const int failed = fallocate(file.descriptor, FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(bytes));
  if (failed != 0 && (errno == EOPNOTSUPP || errno == ENOSYS)) {
    unsupported_ = true;
    LOG(WARNING) << "The file system of " << directory_
                 << " cannot reserve disk space for the next start. If the disk is full, the node "
                    "cannot start before somebody frees space.";
  }
  return failed == 0;
}

}  // namespace quorum::storage
