// The tar stream of a backup. Its manifest is in recovery_target.cc, and its records in
// log_target.cc.

#include <cstddef>
#include <cstdint>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_format.h"
#include "base/backup/tar_writer.h"
#include "base/check.h"
#include "client/quorumctl/backup/backup_tar.h"
#include "tests/base/text/string_source.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

using TarFiles = std::vector<std::pair<std::string, std::string>>;

constexpr size_t kBlockBytes = 512;
constexpr size_t kChecksumAt = 148;
constexpr size_t kMagicAt = 257;

std::string WithTarChecksums(std::string tar) {
  for (size_t at = 0; at + kBlockBytes <= tar.size(); at += kBlockBytes) {
    if (tar.compare(at + kMagicAt, 5, "ustar") != 0) continue;
    tar.replace(at + kChecksumAt, 8, 8, ' ');
    unsigned sum = 0;
    for (size_t i = 0; i < kBlockBytes; ++i) sum += static_cast<unsigned char>(tar[at + i]);
    tar.replace(at + kChecksumAt, 7, absl::StrFormat("%06o%c", sum, 0));
  }
  return tar;
}

std::string Pack(const TarFiles& files) {
  std::ostringstream out;
  TarWriter writer(out, 0);
  for (const auto& [name, bytes] : files) {
    writer.Begin(name, bytes.size());
    writer.Add(bytes);
  }
  CHECK(writer.Finish());
  return out.str();
}

absl::StatusOr<TarFiles> Unpack(absl::string_view tar, size_t piece_bytes) {
  TarFiles files;
  std::set<std::string> names;
  uint64_t missing = 0;
  size_t total = 0;
  client::quorumctl::TarSink sink;
  sink.begin = [&](const std::string& name, uint64_t size) {
    CHECK(!name.empty() && name[0] != '.' && !absl::StrContains(name, '/'));
    CHECK(names.insert(name).second);
    CHECK_EQ(std::exchange(missing, size), 0u);
    files.emplace_back(name, "");
    return absl::OkStatus();
  };
  sink.add = [&](absl::string_view bytes) {
    missing -= bytes.size();
    total += bytes.size();
    CHECK_LE(total, tar.size());
    files.back().second.append(bytes);
    return absl::OkStatus();
  };
  text::StringSource source(tar, piece_bytes);
  if (absl::Status status = ReadTar(source, sink); !status.ok()) return status;
  CHECK_EQ(missing, 0u);
  return files;
}

Rewritten RewriteTar(absl::string_view input) {
  // The zeros are added, because most mutations would otherwise only shorten the end marker.
  const std::string tar = WithTarChecksums(std::string(input)) + std::string(kBlockBytes, '\0');
  const absl::StatusOr<TarFiles> files = Unpack(tar, 4096);
  if (!files.ok()) return Refused(files.status());
  CHECK(Unpack(tar, 37) == files);
  std::string packed = Pack(*files);
  CHECK(Unpack(packed, 4096) == files);
  CHECK(!Unpack(packed.substr(0, input.size() * 31 % packed.size()), 4096).ok());
  return packed;
}

// libarchive has no coverage instrumentation, so the fuzzer would not find this header itself.
Rewritten RewritePaxHeader(absl::string_view input) {
  constexpr size_t kTypeAt = 156;
  std::string tar = Pack({{"header", std::string(input)}, {"manifest", "text"}});
  tar[kTypeAt] = 'x';
  if (!RewriteTar(tar).has_value()) return std::nullopt;
  return std::string(input);
}

}  // namespace

std::vector<Parser> Parsers() {
  const TarFiles files = {
      {"2-0.part1", std::string(600, 'r')}, {"2-0.records", ""}, {"manifest", "text\n"}};
  return {
      {"tar", RewriteTar, {Pack(files)}},
      {"pax",
       RewritePaxHeader,
       {"20 path=2-0.records\n9 size=4\n", "30 comment=written by any tar\n"}},
  };
}

}  // namespace quorum::fuzz

// libarchive leaks a short string when it rejects a pax header. quorumctl exits after that error.
extern "C" const char* __lsan_default_suppressions() { return "leak:archive_string_ensure\n"; }
