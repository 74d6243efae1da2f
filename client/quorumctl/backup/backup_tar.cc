#include "client/quorumctl/backup/backup_tar.h"

#include <archive.h>
#include <archive_entry.h>

#include <cstddef>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/backup/manifest.h"
#include "base/backup/tar_writer.h"
#include "base/check.h"
#include "base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

// Two blocks of zeros.
constexpr int64_t kTarEndMarkerBytes = 1024;
// A manifest has no space for more.
constexpr size_t kTarFilesMax = kManifestBytesMax / 64;
constexpr size_t kMagicBytesMax = 4;

struct TarInput {
  // Reads the next piece, and returns its size: 0 at the end, and -1 after an error.
  la_ssize_t Next() {
    piece.clear();
    while (piece.empty()) {
      const auto got = source.Read(absl::InfiniteDuration(), &piece);
      status.Update(got.status());
      if (!got.ok()) return -1;
      if (*got == text::ByteSource::Got::kEnd) break;
    }
    head += piece.substr(0, kMagicBytesMax - head.size());
    const size_t last = piece.find_last_not_of('\0');
    if (last != std::string::npos) zeros_from = size + static_cast<int64_t>(last) + 1;
    size += static_cast<int64_t>(piece.size());
    return static_cast<la_ssize_t>(piece.size());
  }

  text::ByteSource& source;
  std::string piece = {};
  // The first bytes of the stream.
  std::string head = {};
  absl::Status status = {};
  // The number of bytes that were read, and the position from which all of them are zero.
  int64_t size = 0;
  int64_t zeros_from = 0;
};

absl::Status BrokenTar(const char* why) {
  return absl::DataLossError(absl::StrCat("it is not a complete tar archive: ",
                                          text::Shown(why == nullptr ? "it is corrupt" : why)));
}

// The command that decompresses a stream with these first bytes; null if there is none. quorumctl
// does not do that itself, because a few bytes could then fill the staging directory.
const char* DecompressorOf(absl::string_view head) {
  constexpr std::pair<const char*, const char*> kFormats[] = {{"\x1f\x8b", "gunzip"},
                                                              {"BZh", "bunzip2"},
                                                              {"\xfd\x37zX", "unxz"},
                                                              {"\x28\xb5\x2f\xfd", "unzstd"},
                                                              {"\x04\x22\x4d\x18", "unlz4"}};
  for (const auto& [magic, command] : kFormats) {
    if (absl::StartsWith(head, magic)) return command;
  }
  return nullptr;
}

absl::Status ReadTarEntry(archive* tar, archive_entry* entry, std::set<std::string>& names,
                          const TarSink& sink) {
  const absl::string_view path = absl::NullSafeStringView(archive_entry_pathname(entry));
  const std::string name(path.substr(path.rfind('/') + 1));
  if (archive_entry_filetype(entry) == AE_IFDIR || !IsBackupFileName(name)) return absl::OkStatus();
  const auto refuse = [&](const char* why) {
    return absl::InvalidArgumentError(
        absl::StrCat("the entry \"", text::Shown(path), "\" ", why,
                     "; extract the archive, and name the directory of one backup"));
  };
  if (!names.insert(name).second) return refuse("occurs twice, so the archive has several backups");
  if (archive_entry_filetype(entry) != AE_IFREG || archive_entry_hardlink(entry) != nullptr ||
      archive_entry_sparse_count(entry) > 0) {
    return refuse("is a link, a sparse file or a special file");
  }
  if (names.size() > kTarFilesMax) return refuse("exceeds the number of files in any backup");
  const auto size = static_cast<uint64_t>(archive_entry_size(entry));
  absl::Status status = sink.begin(name, size);
  for (uint64_t done = 0; status.ok() && done < size;) {
    const void* bytes = nullptr;
    size_t count = 0;
    la_int64_t position = 0;
    if (archive_read_data_block(tar, &bytes, &count, &position) != ARCHIVE_OK ||
        count > size - done) {
      return BrokenTar(archive_error_string(tar));
    }
    status = sink.add({static_cast<const char*>(bytes), count});
    done += count;
  }
  return status;
}

absl::Status ReadTarEntries(TarInput& input, const TarSink& sink) {
  const Archive tar(archive_read_new(), archive_read_free);
  CHECK_EQ(archive_read_support_format_tar(tar.get()), ARCHIVE_OK);
  const auto read = [](archive*, void* context, const void** bytes) {
    auto* from = static_cast<TarInput*>(context);
    const la_ssize_t count = from->Next();
    *bytes = from->piece.data();
    return count;
  };
  std::set<std::string> names;
  bool has_entries = false;
  int result = archive_read_open(tar.get(), &input, nullptr, read, nullptr);
  while (result == ARCHIVE_OK) {
    archive_entry* entry = nullptr;
    result = archive_read_next_header(tar.get(), &entry);
    // A warning is about a name or an owner that the locale cannot show.
    if (result == ARCHIVE_WARN) result = ARCHIVE_OK;
    if (result != ARCHIVE_OK) break;
    has_entries = true;
    if (auto status = ReadTarEntry(tar.get(), entry, names, sink); !status.ok()) return status;
  }
  if (result != ARCHIVE_EOF) {
    if (const char* command = has_entries ? nullptr : DecompressorOf(input.head)) {
      return absl::InvalidArgumentError(
          absl::StrCat("it is compressed; decompress it in a pipe, as in ", command,
                       " <FILE | quorumctl verify -"));
    }
    if (!has_entries && input.size > 0) {
      return absl::InvalidArgumentError(
          "it does not begin with a tar header; if it is a zip file or compressed, extract it and "
          "name the directory");
    }
    return BrokenTar(input.size == 0 ? "it is empty" : archive_error_string(tar.get()));
  }
  // libarchive neither demands the end marker nor reads past it.
  const int64_t end = archive_read_header_position(tar.get());
  do {
    if (input.zeros_from > end) return absl::DataLossError("data follows the end of the archive");
  } while (input.Next() > 0);
  return input.size < end + kTarEndMarkerBytes ? BrokenTar("it is truncated") : absl::OkStatus();
}

}  // namespace

absl::Status ReadTar(text::ByteSource& source, const TarSink& sink) {
  TarInput input{source};
  const absl::Status status = ReadTarEntries(input, sink);
  return input.status.ok() ? status : input.status;
}

}  // namespace quorum::client::quorumctl
