#include "base/backup/manifest.h"

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/digest.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace quorum::client::quorumctl {

namespace {

BackupManifest ManifestWithParts(size_t parts) {
  BackupPartition complete{Offset(104), Epoch(2), {913, 100}, DigestOf("new")};
  complete.earlier.assign(parts, {70, 8, DigestOf("old")});
  const BackupPartition begun{Offset(977), Epoch(3), {512, 60, 17, Offset(62), "\n\xFF", Epoch(3)}};
  return {"demo", {{"orders", 2, 3, {{"cleanup.policy", "compact"}}, {complete, begun}}}, true};
}

// Applies the edit to a sound manifest, and seals it again.
std::string EditedManifest(const std::string& from, const std::string& to) {
  const std::string good = FormatManifest(ManifestWithParts(1));
  const std::string body = absl::StrReplaceAll(good.substr(0, good.rfind("sha256=")), {{from, to}});
  return absl::StrCat(body, "sha256=", DigestOf(body).ToHex(), "\n");
}

// The manifest as it is written again, or the reason for its refusal.
std::string ManifestOutcome(const std::string& text) {
  const auto manifest = ParseManifest(text);
  return manifest.ok() ? FormatManifest(*manifest) : std::string(manifest.status().message());
}

TEST(ManifestTest, Version2IsWritten_AndVersion1IsRead) {
  for (const size_t parts : {size_t{0}, size_t{1}, kEarlierPartsMax}) {
    const std::string text = FormatManifest(ManifestWithParts(parts));
    EXPECT_THAT(text, ::testing::HasSubstr("version=2 "));
    EXPECT_EQ(ManifestOutcome(text), text);
  }
  const std::string good = FormatManifest(ManifestWithParts(0));
  const std::string body =
      absl::StrReplaceAll(good.substr(0, good.rfind("sha256=")), {{"version=2", "version=1"}});
  EXPECT_EQ(ManifestOutcome(absl::StrCat(body, "sha256=", DigestOf(body).ToHex(), "\n")), good);
}

TEST(ManifestTest, TheDigestOfTheAccessFileIsOptional) {
  BackupManifest manifest = ManifestWithParts(0);
  EXPECT_FALSE(ParseManifest(FormatManifest(manifest))->access.has_value());
  manifest.access = DigestOf("{}");
  EXPECT_TRUE(ParseManifest(FormatManifest(manifest))->access == manifest.access);
}

TEST(ManifestTest, LineEndsAndMarksOfEditorsDoNotCount) {
  const std::string good = FormatManifest(ManifestWithParts(1));
  const std::string crlf = absl::StrReplaceAll(good, {{"\n", "\r\n"}});
  for (const std::string& text :
       {crlf, "\xEF\xBB\xBF" + crlf, crlf + "\r\n \r\n", good.substr(0, good.size() - 1),
        absl::StrReplaceAll(good, {{"\n", "\r\r\n"}})}) {
    EXPECT_EQ(ManifestOutcome(text), good);
  }
}

TEST(ManifestTest, AnyChangedOrMissingByteIsRefused) {
  const std::string good = FormatManifest(ManifestWithParts(1));
  for (size_t position = 0; position + 1 < good.size(); ++position) {
    std::string changed = good;
    changed[position] ^= 1;
    EXPECT_FALSE(ParseManifest(changed).ok()) << position;
    EXPECT_FALSE(ParseManifest(good.substr(0, position)).ok()) << position;
  }
}

TEST(ManifestTest, RefusalsNameTheirReason) {
  std::string fields = "config";
  for (int number = 0; number < 32; ++number) absl::StrAppend(&fields, " f", number, "=1");
  const std::string second_topic = "token=0aff\ntopic name=other id=2 replicas=1";
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"", "not the manifest"},
      {"\xFF\xFEq", "UTF-16"},
      {EditedManifest("version=2", "version=21"), "newer"},
      {FormatManifest(ManifestWithParts(1)).append(kManifestBytesMax, ' '), "64 MiB"},
      {EditedManifest("orders", std::string(kManifestLineBytesMax, 'x')), "line 2 has more than"},
      {EditedManifest("\nconfig", "\n\nconfig"), "line 3 is empty"},
      {EditedManifest("config", fields), "line 3: it has more than 32 fields"},
      {EditedManifest("orders", "\x1b[2J"), "line 2: it is not printable"},
      {EditedManifest("id=2", "id=2 id=3"), "line 2: it has a field twice"},
      {EditedManifest("config", "quorum-backup"), "line 3: its first word"},
      {EditedManifest("config", "earlier"), "line 3: it belongs to no partition"},
      {EditedManifest("token=0aff", "token=0az"), "line 6: a field"},
      {EditedManifest("token=0aff", second_topic), "line 7: an earlier topic"},
      {FormatManifest(ManifestWithParts(kEarlierPartsMax + 1)), "more than 1000 earlier parts"},
      {FormatManifest({"demo"}), "names no topic"},
  };
  for (const auto& [text, why] : cases) {
    EXPECT_THAT(ManifestOutcome(text), ::testing::HasSubstr(why));
  }
}

}  // namespace

}  // namespace quorum::client::quorumctl
