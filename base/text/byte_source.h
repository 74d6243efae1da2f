// ByteSource: the bytes of an input, in chunks. The input may be a file, a pipe, a terminal or a
// stream.
//
// Thread: Read on one thread at a time. Wake on any thread, and in a signal handler.

#pragma once

#include <cstddef>
#include <istream>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace quorum::text {

class ByteSource {
 public:
  enum class Got {
    kBytes,
    // The timeout has expired, or Wake was called. More bytes may come.
    kNothing,
    kEnd,
  };

  // The largest number of bytes that one Read adds.
  static constexpr size_t kPieceBytesMax = size_t{64} << 10;

  ByteSource() = default;
  ByteSource(const ByteSource&) = delete;
  ByteSource& operator=(const ByteSource&) = delete;
  virtual ~ByteSource() = default;

  // Appends the next chunk to `bytes`, and blocks for at most `wait_max`. A failed read is
  // UNAVAILABLE, and its message is the reason alone, such as "Is a directory".
  virtual absl::StatusOr<Got> Read(absl::Duration wait_max, std::string* bytes) = 0;

  // Interrupts the wait of the running Read, or else that of the next one.
  virtual void Wake() {}
};

// Reads a file descriptor.
class DescriptorSource : public ByteSource {
 public:
  // Borrows the descriptor. If it is closed, Read fails.
  explicit DescriptorSource(int descriptor);
  ~DescriptorSource() override;

  // Opens a file, which may also be a pipe or a device. Errors are like those of Read.
  static absl::StatusOr<std::unique_ptr<DescriptorSource>> Open(const std::string& path);

  absl::StatusOr<Got> Read(absl::Duration wait_max, std::string* bytes) override;
  void Wake() override;

 private:
  const int descriptor_;
  bool owned_ = false;
  // An eventfd that Wake makes readable. If it is -1, `errno_` has the reason.
  int wake_ = -1;
  int errno_ = 0;
};

// Reads a stream, which must outlive the source. A stream has no time-out and cannot be woken, so
// this source is for streams in memory.
class StreamSource : public ByteSource {
 public:
  explicit StreamSource(std::istream& stream) : stream_(stream) {}

  absl::StatusOr<Got> Read(absl::Duration wait_max, std::string* bytes) override;

 private:
  std::istream& stream_;
};

}  // namespace quorum::text
