#include "base/text/checked_output.h"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace quorum::text {
namespace {

constexpr size_t kOutputBufferBytes = size_t{64} << 10;

}  // namespace

CheckedOutput::CheckedOutput(int descriptor)
    : descriptor_(descriptor), buffer_(kOutputBufferBytes) {
  setp(buffer_.data(), buffer_.data() + buffer_.size());
}

CheckedOutput::~CheckedOutput() { Drain(); }

absl::Status CheckedOutput::Finish() {
  if (Drain() || reader_left()) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat("cannot write the output: ", std::generic_category().message(error_)));
}

bool CheckedOutput::reader_left() const { return error_ == EPIPE; }

CheckedOutput::int_type CheckedOutput::overflow(int_type byte) {
  if (!Drain()) return traits_type::eof();
  if (traits_type::eq_int_type(byte, traits_type::eof())) return traits_type::not_eof(byte);
  return sputc(traits_type::to_char_type(byte));
}

int CheckedOutput::sync() { return Drain() ? 0 : -1; }

bool CheckedOutput::Drain() {
  const char* next = pbase();
  while (error_ == 0 && next < pptr()) {
    const ssize_t written = write(descriptor_, next, static_cast<size_t>(pptr() - next));
    if (written >= 0) {
      next += written;
    } else if (errno == EAGAIN) {
      // Another program that shares the pipe or terminal has made it non-blocking.
      pollfd writable = {descriptor_, POLLOUT, 0};
      if (poll(&writable, 1, -1) < 0 && errno != EINTR) error_ = errno;
    } else if (errno != EINTR) {
      error_ = errno;
    }
  }
  // After a failure the buffer has no room, so that the next byte makes the stream bad.
  setp(buffer_.data(), buffer_.data() + (error_ == 0 ? buffer_.size() : 0));
  return error_ == 0;
}

}  // namespace quorum::text
