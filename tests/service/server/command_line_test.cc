// Flags as people type them, and flag files of nodes that earlier releases have formatted.

#include "service/server/cli/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/server/cli/flags.h"
#include "service/server/cli/verb_configs.h"
#include "service/server/cli/verbs.h"
#include "storage/directory/data_directory.h"

namespace quorum::server {
namespace {

class CommandLineTest : public testing::Test {
 protected:
  CommandLineTest() { std::filesystem::create_directories(folder_); }
  ~CommandLineTest() override { std::filesystem::remove_all(folder_); }

  // Loads the configuration of the verb from default flags. Returns the message of a refusal.
  std::string Load(const std::string& verb, const std::vector<std::string>& flags) {
    flags_ = Flags();
    std::vector<std::string> words = {verb, "--data-dir=" + data_, "--cluster-id=c", "--join"};
    words.insert(words.end(), flags.begin(), flags.end());
    const std::optional<FatalError> error = LoadWords(words);
    return error.has_value() ? error->message : "";
  }

  std::optional<FatalError> LoadWords(const std::vector<std::string>& words) {
    ASSIGN_OR_RETURN(line_, ParseCommandLine(words, &flags_));
    if (line_.verb == "format") {
      ASSIGN_OR_RETURN(std::ignore, LoadFormatConfig(flags_));
    } else {
      ASSIGN_OR_RETURN(serve_, LoadServeConfig(flags_));
    }
    return std::nullopt;
  }

  std::string LoadFile(const std::string& verb, const std::string& bytes) {
    std::ofstream(folder_ + "/flags") << bytes;
    return Load(verb, {"--flagfile", folder_ + "/flags"});
  }

  // Takes any id, as the releases did.
  static void FormatAs(const std::string& data_dir, const std::string& cluster_id) {
    FormatConfig config;
    config.data_dir = data_dir;
    config.request.cluster_id = cluster_id;
    config.request.lanes = 1;
    ASSERT_FALSE(RunFormat(config).has_value());
  }

  static auto Has(const std::string& part) { return testing::HasSubstr(part); }

  const std::string folder_ = testing::TempDir() + "/command_line";
  const std::string data_ = folder_ + "/data";
  CommandLine line_;
  Flags flags_;
  ServeConfig serve_;
};

TEST_F(CommandLineTest, BytesAndTimesTakeUnits) {
  ASSERT_EQ(
      Load("serve", {"--cache-bytes=32MiB", "--memory-max=1GB", "--scrub-rate=1Mi/s",
                     "--fetch-timeout-ms=3s", "--scrub-period-ms=1w", "--record-bytes-max=0x1000"}),
      "");
  EXPECT_EQ(serve_.shard.cache_bytes_max, size_t{32} << 20);
  EXPECT_EQ(serve_.limits.memory_max, 1'000'000'000U);
  EXPECT_EQ(serve_.shard.snapshots.scrub_rate, 1U << 20);
  EXPECT_EQ(serve_.shard.raft.fetch_timeout, std::chrono::seconds(3));
  EXPECT_EQ(serve_.shard.snapshots.scrub_period, std::chrono::hours(7 * 24));
  EXPECT_EQ(serve_.limits.record_bytes_max, 4096U);
}

TEST_F(CommandLineTest, ARefusalNamesTheMistake) {
  EXPECT_THAT(Load("serve", {"--cache-bytes=2s"}), Has("KiB, MiB"));
  EXPECT_THAT(Load("serve", {"--cache-bytes=1KiB"}), Has("1024 bytes is out of range"));
  EXPECT_THAT(Load("serve", {"--shards=1k"}), Has("does not take"));
  EXPECT_THAT(Load("serve", {"--bootstrap=http://a:1"}), Has("without a scheme"));
  EXPECT_THAT(Load("serve", {"--bootstrap=a:1 b:2"}), Has("a comma is missing"));
  EXPECT_THAT(Load("serve", {"--http-address=::1:80"}), Has("needs brackets"));
  EXPECT_THAT(Load("serve", {"--rack=a\x1b"}), Has(R"("a\x1b")"));
  EXPECT_THAT(LoadFile("serve", "\n--shards=x"), Has("/flags, line 2: --shards"));
  EXPECT_THAT(LoadFile("serve", "--flagfile=other"), Has("line 1: A flag file cannot name"));
}

TEST_F(CommandLineTest, KeywordsIgnoreCaseAndListsIgnoreBlanks) {
  line_ =
      ParseCommandLine({"Dump", "NODE", "Plan", "--format=JSON", "--data-dir=d"}, &flags_).value();
  EXPECT_EQ(line_.verb, "dump");
  EXPECT_THAT(line_.arguments, testing::ElementsAre("node", "Plan"));
  EXPECT_EQ(LoadDumpConfig(flags_, "node").value().format, storage::DumpFormat::kJson);
  const std::string id = "00000000-0000-0000-0000-00000000000";
  EXPECT_EQ(Load("format", {"--nojoin", "--node-id=1",
                            absl::StrCat("--initial-voters=1@a:1:", id, "1 , 2@b:1:", id, "2")}),
            "");
}

TEST_F(CommandLineTest, ANewClusterIdIsPrintable) {
  for (const std::string id : {"m\xfcnchen", "a\x1b[0m", "a\r"}) {
    EXPECT_THAT(Load("format", {"--cluster-id=" + id}), Has("printable UTF-8"));
    EXPECT_EQ(Load("format", {"--cluster-id=" + id, "--unprintable-cluster-id"}), "");
  }
  EXPECT_EQ(Load("format", {"--cluster-id=münchen 2"}), "");
  FormatAs(data_, "a\r");
  EXPECT_EQ(Load("format", {"--cluster-id=a\r"}), "");
  EXPECT_EQ(Load("serve", {"--cluster-id=a\r"}), "");
}

TEST_F(CommandLineTest, ANodeOfThisVersionReadsItsFileAsAShellWould) {
  FormatAs(data_, "prod");
  ASSERT_EQ(LoadFile("serve", "--cluster-id='prod' --node-id=2 # east"), "");
  EXPECT_EQ(serve_.cluster_id, "prod");
  EXPECT_EQ(serve_.node, NodeId(2));
  EXPECT_THAT(line_.warnings, testing::IsEmpty());
}

TEST_F(CommandLineTest, SingleQuotesNameAnyIdThatAReleaseHasStored) {
  for (const std::string id : {"prod # east", "\"prod\"", " prod", "prod --node-id=2", "prod \\"}) {
    std::filesystem::remove_all(data_);
    FormatAs(data_, id);
    ASSERT_EQ(LoadFile("serve", "--cluster-id='" + id + "'"), "");
    EXPECT_EQ(serve_.cluster_id, id);
    EXPECT_THAT(line_.warnings, testing::IsEmpty());
  }
}

TEST_F(CommandLineTest, OnlySingleQuotesMakeACommentAPartOfAFolder) {
  const std::string odd = data_ + " # ssd";
  ASSERT_EQ(LoadFile("serve", "--data-dir=" + odd), "");
  EXPECT_EQ(serve_.data_dir, data_);
  ASSERT_EQ(LoadFile("serve", "--data-dir='" + odd + "'"), "");
  EXPECT_EQ(serve_.data_dir, odd);
}

TEST_F(CommandLineTest, ADoubtfulValueStopsOnlyANewNode) {
  EXPECT_THAT(LoadFile("format", "\n--rack=$ZONE"), Has("line 2: The value $ZONE of --rack"));
  FormatAs(data_, "c");
  ASSERT_EQ(LoadFile("serve", "\n--rack=$ZONE"), "");
  EXPECT_EQ(serve_.controller.rack, "$ZONE");
  EXPECT_THAT(line_.warnings, testing::ElementsAre(Has("does not expand")));
}

}  // namespace
}  // namespace quorum::server
