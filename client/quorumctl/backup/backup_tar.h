// Reads a backup from a tar stream (tar_writer.h).
//
// Thread: one at a time.

#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/text/byte_source.h"

namespace quorum::client::quorumctl {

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
