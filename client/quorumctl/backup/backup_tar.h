// A backup as one tar stream: the files of its directory, with the manifest last.
//
// Thread: one at a time.

#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <ostream>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "service/base/text/byte_source.h"

struct archive;

namespace quorum::client::quorumctl {

using Archive = std::unique_ptr<archive, int (*)(archive*)>;

// Writes the pax format, so a file may exceed 8 GiB.
class TarWriter {
 public:
  // `out` must outlive the writer. All files get the modification time `time_ms`.
  TarWriter(std::ostream& out, int64_t time_ms);
  // Without Finish, the stream gets no end marker, so ReadTar refuses it.
  ~TarWriter();

  // Begins a file. Add must then get exactly `size` bytes.
  void Begin(const std::string& name, uint64_t size);
  void Add(absl::string_view bytes);
  // Returns false if any write has failed.
  [[nodiscard]] bool Finish();

 private:
  std::ostream& out_;
  const int64_t time_ms_;
  const Archive tar_;
  bool ok_ = true;
};

// Receives the files of a stream. An error stops the reading.
struct TarSink {
  std::function<absl::Status(const std::string& name, uint64_t size)> begin;
  std::function<absl::Status(absl::string_view bytes)> add;
};

// Accepts any bytes. The sink gets only regular files whose base names pass IsBackupFileName, under
// these names, and none twice. Other entries are skipped, because the manifest's checksums verify
// the backup. DATA_LOSS: the stream is corrupt, lacks any part of its end marker, or has data after
// it. INVALID_ARGUMENT: it may be intact, but must be decompressed or extracted first.
absl::Status ReadTar(text::ByteSource& source, const TarSink& sink);

}  // namespace quorum::client::quorumctl
