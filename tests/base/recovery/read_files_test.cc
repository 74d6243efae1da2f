#include "base/recovery/read_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "base/recovery/recovery_files.h"
#include "tests/base/text/string_source.h"

namespace quorum {
namespace {

using testing::HasSubstr;

std::string EncodedInspection() {
  Inspection inspection;
  inspection.cluster_id = "a cluster";
  inspection.key = {NodeId(1), *DirectoryId::Parse("00000000-0000-0000-0000-000000000001")};
  inspection.replicas.emplace_back().partition = kMetadataPartition;
  return EncodeInspection(inspection);
}

std::vector<std::string> CopiesOf(const std::string& file) {
  const auto ending = [&file](const char* end) { return absl::StrReplaceAll(file, {{"\n", end}}); };
  return {
      file,           ending("\r\n"),    ending("\r\r\n"),      ending(" \n  "),
      ending("\n\n"), "\n" + file + " ", "\xef\xbb\xbf" + file, file.substr(0, file.size() - 1)};
}

std::string RefusalOf(text::ByteSource&& source) {
  return std::string(ReadInspection(source).status().message());
}

// Repeats its bytes without an end.
class EndlessSource : public text::ByteSource {
 public:
  explicit EndlessSource(std::string piece) : piece_(std::move(piece)) {}
  absl::StatusOr<Got> Read(absl::Duration, std::string* bytes) override {
    *bytes += piece_;
    return Got::kBytes;
  }

 private:
  const std::string piece_;
};

TEST(ReadRecoveryFiles, LineEndsAndBlanks_DoNotCount) {
  for (const std::string& copy : CopiesOf(EncodedInspection())) {
    text::StringSource source(copy);
    EXPECT_EQ(EncodeInspection(ReadInspection(source).value()), EncodedInspection());
  }
  RecoveryPlan plan;
  plan.cluster_id = "c";
  for (const std::string& copy : CopiesOf(EncodeRecoveryPlan(plan))) {
    text::StringSource source(copy);
    EXPECT_EQ(ReadRecoveryPlan(source).value().cluster_id, "c");
  }
}

TEST(ReadRecoveryFiles, OtherChanges_AreRefused) {
  const std::string file = EncodedInspection();
  const std::string edited = absl::StrReplaceAll(file, {{" epoch=0", " epoch=1"}});
  EXPECT_THAT(RefusalOf(text::StringSource(edited)), HasSubstr("digest does not match"));
  EXPECT_THAT(RefusalOf(text::StringSource(file.substr(0, file.size() - 2))), HasSubstr("cut"));
  EXPECT_THAT(RefusalOf(text::StringSource(file + file)), HasSubstr("after its digest; line 4"));
  EXPECT_EQ(RefusalOf(text::StringSource("\r\n")), "it is empty");
}

TEST(ReadRecoveryFiles, EndlessInput_IsRefused) {
  EXPECT_THAT(RefusalOf(EndlessSource("\x1b\n")), HasSubstr("line 1 is: \\x1b"));
  EXPECT_THAT(RefusalOf(EndlessSource("inspection version=1\n")), HasSubstr("line 2 is"));
  EXPECT_THAT(RefusalOf(EndlessSource(std::string(4096, 'x'))), HasSubstr("line 1 is longer"));
  EXPECT_THAT(RefusalOf(EndlessSource(std::string(4096, ' ') + "\n")), HasSubstr("128 MiB"));
}

}  // namespace
}  // namespace quorum
