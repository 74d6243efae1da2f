#include "base/backup/tar_writer.h"

#include <archive.h>
#include <archive_entry.h>

#include <cstddef>

#include "base/check.h"

namespace quorum {

TarWriter::TarWriter(std::ostream& out, int64_t time_ms)
    : out_(out), time_ms_(time_ms), tar_(archive_write_new(), archive_write_free) {
  const auto write = [](archive*, void* context, const void* bytes, size_t size) {
    auto* self = static_cast<TarWriter*>(context);
    const auto count = static_cast<la_ssize_t>(size);
    if (self->ok_) self->out_.write(static_cast<const char*>(bytes), count);
    return count;
  };
  CHECK_EQ(archive_write_set_format_pax_restricted(tar_.get()), ARCHIVE_OK);
  // Without padding after the end marker, every truncation is detected.
  CHECK_EQ(archive_write_set_bytes_per_block(tar_.get(), 0), ARCHIVE_OK);
  CHECK_EQ(archive_write_open(tar_.get(), this, nullptr, write, nullptr), ARCHIVE_OK);
}

TarWriter::~TarWriter() {
  ok_ = false;
  archive_write_close(tar_.get());
}

void TarWriter::Begin(const std::string& name, uint64_t size) {
  archive_entry* entry = archive_entry_new();
  archive_entry_set_pathname(entry, name.c_str());
  archive_entry_set_mode(entry, AE_IFREG | 0600);
  archive_entry_set_size(entry, static_cast<la_int64_t>(size));
  archive_entry_set_mtime(entry, time_ms_ / 1000, 0);
  ok_ = ok_ && archive_write_header(tar_.get(), entry) == ARCHIVE_OK;
  archive_entry_free(entry);
}

void TarWriter::Add(absl::string_view bytes) {
  ok_ = ok_ && archive_write_data(tar_.get(), bytes.data(), bytes.size()) >= 0;
}

bool TarWriter::Finish() {
  return ok_ && archive_write_close(tar_.get()) == ARCHIVE_OK && out_.flush().good();
}

}  // namespace quorum
