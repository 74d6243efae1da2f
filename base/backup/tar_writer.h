// Writes a backup as one tar stream: the files of its directory, with the manifest last.
//
// Thread: one at a time.

#pragma once

#include <cstdint>
#include <memory>
#include <ostream>
#include <string>

#include "absl/strings/string_view.h"

struct archive;

namespace quorum {

using Archive = std::unique_ptr<archive, int (*)(archive*)>;

// Writes the pax format, so a file may exceed 8 GiB.
class TarWriter {
 public:
  // `out` must outlive the writer. All files get the modification time `time_ms`.
  TarWriter(std::ostream& out, int64_t time_ms);
  // Without Finish, the stream gets no end marker, so a restore refuses it.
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

}  // namespace quorum
