#include "base/text/byte_source.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <limits>
#include <system_error>

#include "absl/status/status.h"

namespace quorum::text {
namespace {

absl::Status FailedRead(int number) {
  return absl::UnavailableError(std::generic_category().message(number));
}

int PollTimeout(absl::Duration wait_max) {
  if (wait_max == absl::InfiniteDuration()) return -1;
  const int64_t rounded_up = absl::ToInt64Milliseconds(absl::Ceil(wait_max, absl::Milliseconds(1)));
  return static_cast<int>(std::clamp<int64_t>(rounded_up, 0, std::numeric_limits<int>::max()));
}

}  // namespace

DescriptorSource::DescriptorSource(int descriptor) : descriptor_(descriptor) {
  // The check comes first, because the eventfd could get the number of a closed descriptor.
  // A library may have done that before main. Its descriptor then has no file type.
  struct stat file = {};
  if (fstat(descriptor_, &file) == -1 || (file.st_mode & S_IFMT) == 0) {
    errno_ = EBADF;
    return;
  }
  wake_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (wake_ == -1) errno_ = errno;
}

DescriptorSource::~DescriptorSource() {
  if (wake_ != -1) close(wake_);
  if (owned_) close(descriptor_);
}

absl::StatusOr<std::unique_ptr<DescriptorSource>> DescriptorSource::Open(const std::string& path) {
  const int descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY);
  if (descriptor == -1) return FailedRead(errno);
  auto source = std::make_unique<DescriptorSource>(descriptor);
  source->owned_ = true;
  return source;
}

absl::StatusOr<ByteSource::Got> DescriptorSource::Read(absl::Duration wait_max,
                                                       std::string* bytes) {
  if (wake_ == -1) return FailedRead(errno_);
  std::array<pollfd, 2> watched = {{{wake_, POLLIN, 0}, {descriptor_, POLLIN, 0}}};
  int ready = 0;
  do {
    ready = poll(watched.data(), watched.size(), PollTimeout(wait_max));
  } while (ready == -1 && errno == EINTR);
  if (ready == -1) return FailedRead(errno);
  eventfd_t wakes = 0;
  if (ready == 0 || (watched[0].revents != 0 && eventfd_read(wake_, &wakes) == 0)) {
    return Got::kNothing;
  }
  std::array<char, kPieceBytesMax> piece;
  const ssize_t count = read(descriptor_, piece.data(), piece.size());
  if (count == 0) return Got::kEnd;
  if (count > 0) {
    bytes->append(piece.data(), static_cast<size_t>(count));
    return Got::kBytes;
  }
  // Another reader of a descriptor that does not block may have taken the bytes.
  if (errno == EINTR || errno == EAGAIN) return Got::kNothing;
  return FailedRead(errno);
}

void DescriptorSource::Wake() {
  // A signal handler must not change errno.
  const int before = errno;
  eventfd_write(wake_, 1);
  errno = before;
}

absl::StatusOr<ByteSource::Got> StreamSource::Read(absl::Duration, std::string* bytes) {
  std::array<char, kPieceBytesMax> piece;
  stream_.read(piece.data(), static_cast<std::streamsize>(piece.size()));
  if (stream_.bad()) return FailedRead(EIO);
  bytes->append(piece.data(), static_cast<size_t>(stream_.gcount()));
  return stream_.gcount() > 0 ? Got::kBytes : Got::kEnd;
}

}  // namespace quorum::text
