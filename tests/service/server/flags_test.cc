// All flags: which values they accept and refuse, and which combinations.

#include "service/server/cli/flags.h"

#include <gflags/gflags.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "service/rpc/wire_limits.h"
#include "service/server/cli/command_line.h"
#include "service/server/cli/verb_configs.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

constexpr char kDirectory[] = "3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01";

class FlagsTest : public testing::Test {
 protected:
  // Stores the value in `kept`. Returns the reason of the error, which is empty if there is none.
  template <typename T>
  static std::string Keep(const FatalOr<T>& outcome, T* kept) {
    if (outcome.has_value()) *kept = *outcome;
    EXPECT_TRUE(outcome.has_value() || outcome.error().exit_code == kExitBadConfig);
    return outcome.has_value() ? "" : outcome.error().reason;
  }

  // The reason why the words are refused; empty if they are accepted.
  std::string Parse(const std::vector<std::string>& words) {
    return Keep(ParseCommandLine(words, &flags_), &line_);
  }

  std::string Serve(std::vector<std::string> words) {
    words.insert(words.end(), {"--data-dir=d", "--cluster-id=c", "--node-id=1"});
    const std::string refused = Parse(words);
    return refused.empty() ? Keep(LoadServeConfig(flags_), &serve_) : refused;
  }

  std::string Format(std::vector<std::string> words) {
    words.insert(words.end(), {"format", "--data-dir=d", "--cluster-id=c", "--node-id=1"});
    const std::string refused = Parse(words);
    return refused.empty() ? Keep(LoadFormatConfig(flags_), &format_) : refused;
  }

  std::string WriteFile(const std::string& text) {
    const std::string path = absl::StrCat(getenv("TEST_TMPDIR"), "/flags");
    std::ofstream(path) << text;
    return path;
  }

  // For the flags of glog.
  gflags::FlagSaver saver_;
  CommandLine line_;
  Flags flags_;
  ServeConfig serve_;
  FormatConfig format_;
};

TEST_F(FlagsTest, ServeIsTheDefaultVerb) {
  EXPECT_EQ(Parse({"--node-id=3"}), "");
  EXPECT_EQ(line_.verb, "serve");
  EXPECT_EQ(Parse({"dump", "--node-id=3", "log"}), "");
  EXPECT_EQ(line_.verb, "dump");
  EXPECT_EQ(line_.arguments, std::vector<std::string>{"log"});
}

TEST_F(FlagsTest, EachWayToWriteAFlagIsTheSame) {
  const std::vector<std::vector<std::string>> ways = {
      {"--node-id=7"}, {"--node_id=7"}, {"-node-id=7"}, {"--node-id", "7"}};
  for (const auto& way : ways) {
    flags_ = Flags();
    ASSERT_EQ(Serve(way), "");
    // Serve adds another --node-id after this one, and the last one counts.
    EXPECT_EQ(serve_.node, NodeId(1));
    ASSERT_EQ(Parse(way), "");
    serve_ = LoadServeConfig(flags_).value();
    EXPECT_EQ(serve_.node, NodeId(7)) << way.front();
  }
}

TEST_F(FlagsTest, ABoolNeedsNoValue) {
  ASSERT_EQ(Parse({"--check-config"}), "");
  EXPECT_TRUE(flags_.check_config);
  ASSERT_EQ(Parse({"--nocheck-config"}), "");
  EXPECT_FALSE(flags_.check_config);
  EXPECT_EQ(Parse({"--check-config=perhaps"}), kBadFlag);
}

TEST_F(FlagsTest, AMalformedCommandLineIsUsage) {
  EXPECT_EQ(Parse({"--no-such-flag=1"}), kUsage);
  EXPECT_EQ(Parse({"--nonode-id"}), kUsage);
  EXPECT_EQ(Parse({"--node-id"}), kUsage);
  EXPECT_EQ(Parse({"--flagfile=/does/not/exist"}), kUsage);
  EXPECT_EQ(Parse({"--flagfile=/"}), kUsage) << "a directory can be opened, but not read";
}

// If a node ignored this flag, its operator would have no log.
TEST_F(FlagsTest, ServeDoesNotLogToFiles) {
  EXPECT_EQ(Serve({"--log-dir=/var/log"}), kBadFlag);
  EXPECT_EQ(Serve({"--log-dir="}), "");
}

TEST_F(FlagsTest, FlagsOfTheFlagLibraryAreUnknown) {
  for (const std::string name : {"fromenv", "tryfromenv", "undefok", "helpfull", "helpon"}) {
    EXPECT_EQ(Parse({"--" + name + "=x"}), kUsage) << name;
  }
}

TEST_F(FlagsTest, HelpAndVersionEndTheParsing) {
  ASSERT_EQ(Parse({"serve", "--help", "--no-such-flag"}), "");
  EXPECT_TRUE(line_.help);
  ASSERT_EQ(Parse({"--version", "--no-such-flag"}), "");
  EXPECT_TRUE(line_.version);
}

TEST_F(FlagsTest, AFlagFileSetsFlags) {
  const std::string path =
      WriteFile("# The node.\n--data-dir=here\n\n  --node-id=4\n--cluster_id=one two\n");
  ASSERT_EQ(Parse({"--flagfile=" + path}), "");
  serve_ = LoadServeConfig(flags_).value();
  EXPECT_EQ(serve_.data_dir, "here");
  EXPECT_EQ(serve_.node, NodeId(4));
  EXPECT_EQ(serve_.cluster_id, "one two");
}

TEST_F(FlagsTest, AFlagFileIsJudgedLikeTheCommandLine) {
  EXPECT_EQ(Parse({"--flagfile=" + WriteFile("--node-id=-1\n")}), kBadFlag);
  EXPECT_EQ(Parse({"--flagfile=" + WriteFile("--node-id\n")}), kUsage);
  EXPECT_EQ(Parse({"--flagfile=" + WriteFile("node-id=1\n")}), kUsage);
  EXPECT_EQ(Parse({"--flagfile=" + WriteFile("--flagfile=other\n")}), kUsage);
}

TEST_F(FlagsTest, TheLastSettingCounts) {
  ASSERT_EQ(Serve({"--fetch-timeout-ms=3000", "--fetch-timeout-ms=4000"}), "");
  EXPECT_EQ(serve_.shard.raft.fetch_timeout, std::chrono::seconds(4));
}

TEST_F(FlagsTest, IdentityIsRequired) {
  EXPECT_FALSE(LoadServeConfig(flags_).has_value());
  ASSERT_EQ(Parse({"--data-dir=d"}), "");
  const auto refused = LoadServeConfig(flags_);
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().reason, kBadFlag);
  EXPECT_TRUE(absl::StrContains(refused.error().message, "--cluster-id"))
      << refused.error().message;
}

TEST_F(FlagsTest, OnlyAFounderNeedsANodeId) {
  ASSERT_EQ(Parse({"--data-dir=d", "--cluster-id=c", "--join"}), "");
  EXPECT_TRUE(LoadServeConfig(flags_).has_value());
  EXPECT_EQ(LoadFormatConfig(flags_).value().request.node, NodeId(0));
  ASSERT_EQ(Parse({"--nojoin", absl::StrCat("--initial-voters=1@h:1:", kDirectory)}), "");
  const auto refused = LoadFormatConfig(flags_);
  ASSERT_FALSE(refused.has_value());
  EXPECT_TRUE(absl::StrContains(refused.error().message, "--node-id")) << refused.error().message;
}

TEST_F(FlagsTest, TheListenAddressIsAdvertisedUnlessItIsAWildcard) {
  ASSERT_EQ(Serve({"--listen-address=10.0.0.1:7000"}), "");
  EXPECT_EQ(serve_.advertised_address, "10.0.0.1:7000");
  EXPECT_EQ(Serve({"--listen-address=0.0.0.0:7000"}), kBadConfig);
  EXPECT_EQ(Serve({"--listen-address=[::]:7000"}), kBadConfig);
  EXPECT_EQ(Serve({"--listen-address=0.0.0.0:7000", "--advertised-address=pod-0:7000"}), "");
  EXPECT_EQ(serve_.advertised_address, "pod-0:7000");
}

TEST_F(FlagsTest, TimesThatContradictEachOtherAreRefused) {
  EXPECT_EQ(Serve({"--election-timeout-ms=2000", "--fetch-timeout-ms=2000"}), kBadConfig);
  EXPECT_EQ(Serve({"--election-timeout-ms=1000", "--fetch-max-wait-ms=1000"}), kBadConfig);
}

TEST_F(FlagsTest, TheWatermarkCanBeToldAtOnce) {
  ASSERT_EQ(Serve({}), "");
  EXPECT_EQ(serve_.shard.raft.watermark_delay, std::chrono::milliseconds(5));
  ASSERT_EQ(Serve({"--watermark-delay-ms=0"}), "");
  EXPECT_EQ(serve_.shard.raft.watermark_delay, std::chrono::milliseconds(0));
  EXPECT_EQ(Parse({"--watermark-delay-ms=-1"}), kBadFlag);
}

TEST_F(FlagsTest, AStuckDiskEndsTheProcessAfterAMinuteOrAsConfigured) {
  ASSERT_EQ(Serve({}), "");
  EXPECT_EQ(serve_.disk_stuck_exit_after, std::chrono::seconds(60));
  ASSERT_EQ(Serve({"--disk-stuck-exit-after-ms=2001"}), "");
  EXPECT_EQ(serve_.disk_stuck_exit_after, std::chrono::milliseconds(2001));
  EXPECT_EQ(Serve({"--fetch-timeout-ms=600000"}), "") << "the two time-outs are independent";
}

TEST_F(FlagsTest, TheDiskKeepsRoomForTheWriteAheadLog) {
  ASSERT_EQ(Serve({}), "");
  EXPECT_EQ(serve_.disk_free_min, uint64_t{512} << 20);
  EXPECT_EQ(Serve({"--disk-free-min-bytes=268435455"}), kBadFlag);
  ASSERT_EQ(Serve({"--disk-free-min-bytes=268435456"}), "");
  EXPECT_EQ(serve_.disk_free_min, uint64_t{256} << 20);
  EXPECT_EQ(Serve({"--disk-free-min-bytes=268435456", "--unsynced-bytes-max=67108865"}), kBadConfig)
      << "data on its way could fill the disk";
}

TEST_F(FlagsTest, TheDefaultOfTheFreeSpaceFollowsTheUnsyncedBytes) {
  ASSERT_EQ(Serve({"--unsynced-bytes-max=1048576"}), "");
  EXPECT_EQ(serve_.disk_free_min, uint64_t{512} << 20);
  ASSERT_EQ(Serve({"--unsynced-bytes-max=268435456"}), "");
  EXPECT_EQ(serve_.disk_free_min, uint64_t{1} << 30);
}

TEST_F(FlagsTest, ARecordFitsIntoABatch) {
  EXPECT_EQ(Serve({"--record-bytes-max=2048", "--batch-bytes-max=1024"}), kBadConfig);
  EXPECT_EQ(Serve({"--record-bytes-max=2048", "--batch-bytes-max=2048"}), "");
}

TEST_F(FlagsTest, CallsOfClientsHaveAPartOfTheMemory) {
  ASSERT_EQ(Serve({}), "");
  EXPECT_GE(serve_.limits.memory_max, size_t{64} << 20);
  ASSERT_EQ(Serve({"--memory-max=100000000"}), "");
  EXPECT_EQ(serve_.limits.memory_max, 100'000'000u);
  EXPECT_EQ(Serve({"--memory-max=67108863"}), kBadConfig);
}

// A Fetch can exceed its limit by one batch. 1 MiB is for the fields around the records.
TEST_F(FlagsTest, AFetchFitsIntoAMessageBetweenNodes) {
  constexpr int64_t kBatchBytesMax = 8 << 20;
  EXPECT_EQ(Serve({absl::StrCat("--batch-bytes-max=", kBatchBytesMax)}), "");
  EXPECT_NE(Serve({absl::StrCat("--batch-bytes-max=", kBatchBytesMax + 1)}), "");
  constexpr int64_t kFits = kPeerMessageBytesMax - kBatchBytesMax - (1 << 20);
  EXPECT_EQ(Serve({absl::StrCat("--fetch-bytes-max=", kFits)}), "");
  EXPECT_EQ(Serve({absl::StrCat("--fetch-bytes-max=", kFits + 1)}), kBadFlag);
}

TEST_F(FlagsTest, AFounderTakesItsDirectoryFromTheVoters) {
  ASSERT_EQ(Format({absl::StrCat("--initial-voters=1@h:7101:", kDirectory)}), "");
  EXPECT_EQ(format_.request.directory, *DirectoryId::Parse(kDirectory));
  EXPECT_TRUE(format_.request.directory_given);
  ASSERT_TRUE(format_.request.initial_voters.has_value());
  EXPECT_EQ(format_.request.initial_voters->begin()->endpoint, "h:7101");
}

TEST_F(FlagsTest, FormatFoundsOrJoins) {
  const std::string voters = absl::StrCat("--initial-voters=1@h:7101:", kDirectory);
  EXPECT_EQ(Format({}), kBadFlag);
  EXPECT_EQ(Format({"--join", voters}), kBadFlag);
  EXPECT_EQ(Format({"--nojoin", absl::StrCat("--initial-voters=2@h:7101:", kDirectory)}),
            kBadConfig);
}

TEST_F(FlagsTest, VotersThatCannotBeReadAreExplained) {
  const std::string good = absl::StrCat("1@h:1:", kDirectory);
  const auto explanation = [this](const std::string& voters) {
    EXPECT_EQ(Format({"--initial-voters=" + voters}), kBadFlag) << voters;
    return LoadFormatConfig(flags_).error_or(FatalError()).message;
  };
  for (const std::string& bad : {std::string("1@h:1"), absl::StrCat("0@h:1:", kDirectory),
                                 absl::StrCat("1@0.0.0.0:1:", kDirectory)}) {
    EXPECT_TRUE(absl::StrContains(explanation(absl::StrCat(good, ",", bad)),
                                  absl::StrCat("\"", bad, "\" is not ID@HOST:PORT:DIRECTORY")));
  }
  EXPECT_TRUE(
      absl::StrContains(explanation(absl::StrCat(good, ",", good)), "a node id occurs twice"));
}

TEST_F(FlagsTest, AJoinerNeedsNoDirectoryId) {
  ASSERT_EQ(Format({"--join"}), "");
  EXPECT_TRUE(format_.request.directory.IsZero());
  EXPECT_FALSE(format_.request.initial_voters.has_value());
}

TEST_F(FlagsTest, OnlyDevTakesPortZero) {
  ASSERT_EQ(Parse({"dev", "--listen-address=host:0", "--http-address=host:0"}), "");
  EXPECT_TRUE(LoadDevConfig(flags_).has_value());
  EXPECT_EQ(Serve({"--http-address=host:1"}), kBadFlag);
  EXPECT_EQ(Serve({"--listen-address=host:2", "--http-address=host:0"}), kBadFlag);
}

TEST_F(FlagsTest, GivenFlagsWinOverTheDefaultsOfDev) {
  ASSERT_EQ(Parse({"dev", "--shards=3", "--disk-free-min-bytes=1GiB"}), "");
  serve_ = LoadDevConfig(flags_).value();
  EXPECT_EQ(serve_.shards, 3u);
  EXPECT_EQ(serve_.disk_free_min, uint64_t{1} << 30);
}

TEST_F(FlagsTest, DevJoinsNoCluster) {
  for (const char* flag : {"--cluster-id=c", "--node-id=2", "--bootstrap=a:1", "--join"}) {
    flags_ = Flags();
    ASSERT_EQ(Parse({"dev", flag}), "");
    EXPECT_FALSE(LoadDevConfig(flags_).has_value()) << flag;
  }
}

TEST_F(FlagsTest, TheAdvertisedAddressGetsItsBrackets) {
  ASSERT_EQ(Serve({"--listen-address=[::]:7101", "--advertised-address=fd00::5:7101"}), "");
  EXPECT_EQ(serve_.advertised_address, "[fd00::5]:7101");
  EXPECT_EQ(Serve({"--advertised-address=:::7101"}), kBadConfig);
}

TEST_F(FlagsTest, OnlyTheFounderAppliesTheFoundingRule) {
  std::optional<FounderConfig> founder;
  ASSERT_EQ(Format({"--founder=2@b:7101", "--found-with=a:7201,c:7201", "--founding-mark=m",
                    "--kube-api=https://fd00::1:6443"}),
            "");
  EXPECT_FALSE(format_.request.initial_voters.has_value());
  founder = LoadFounderConfig(flags_).value();
  EXPECT_FALSE(founder.has_value());
  ASSERT_EQ(Format({"--founder=1@a:7101"}), "");
  founder = LoadFounderConfig(flags_).value();
  ASSERT_TRUE(founder.has_value());
  EXPECT_EQ(founder->address, "a:7101");
  EXPECT_EQ(founder->required_peers.size(), 2u);
  EXPECT_EQ(founder->mark->apiserver.ToString(), "[fd00::1]:6443");
}

TEST_F(FlagsTest, FlagsOfTheFoundingRuleAreNeverIgnored) {
  const std::string directory = absl::StrCat("--directory-id=", kDirectory);
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{"--founder=1@a:1", "--join"},
                                             {"--founder=1@a:1", directory},
                                             {"--founder=2@a:1", "--founding-mark=m"},
                                             {"--founder=1@a:1", "--kube-api=https://a"},
                                             {"--founder=1@a:1", "--found-with="},
                                             {"--founder=1@a:1", "--bootstrap=a:1,b:1"},
                                             {"--join", "--found-with=a:1"}}) {
    flags_ = Flags();
    EXPECT_TRUE(Format(words) == kBadFlag || !LoadFounderConfig(flags_).has_value()) << words[1];
  }
}

TEST_F(FlagsTest, DumpOfALogNeedsAPartition) {
  ASSERT_EQ(Parse({"dump", "log", "--data-dir=d"}), "");
  EXPECT_FALSE(LoadDumpConfig(flags_, "log").has_value());
  EXPECT_TRUE(LoadDumpConfig(flags_, "node").has_value());
  EXPECT_TRUE(LoadDumpConfig(flags_, "quorum-state").has_value());
  EXPECT_FALSE(LoadDumpConfig(flags_, "snapshot").has_value());
  ASSERT_EQ(Parse({"dump", "log", "--partition=17:3", "--from-offset=5"}), "");
  const DumpConfig dump = LoadDumpConfig(flags_, "log").value();
  EXPECT_EQ(dump.partition, (PartitionId{TopicId(17), 3}));
  EXPECT_EQ(dump.from, Offset(5));
}

TEST_F(FlagsTest, HelpNamesEachFlagWithItsDefault) {
  EXPECT_TRUE(absl::StrContains(HelpText("dump"), "\n  quorum-state  a line for each replica"));
  const std::string help = HelpText();
  EXPECT_TRUE(absl::StrContains(help, "--election-timeout-ms (int64, default 1000)")) << help;
  EXPECT_TRUE(absl::StrContains(help, "Range [20, 600000]."));
  EXPECT_FALSE(absl::StrContains(help, "--logtostderr"));
}

TEST_F(FlagsTest, TheHelpOfAVerbHasOnlyItsFlags) {
  const auto shows = [](const char* verb, const char* flag) {
    return absl::StrContains(HelpText(verb), absl::StrCat("\n  ", flag, " ("));
  };
  EXPECT_TRUE(shows("verify", "--data-dir"));
  EXPECT_FALSE(shows("verify", "--election-timeout-ms"));
  EXPECT_TRUE(shows("format", "--initial-voters"));
  EXPECT_FALSE(shows("serve", "--initial-voters"));
  EXPECT_TRUE(shows("serve", "--election-timeout-ms"));
  EXPECT_EQ(Parse({"verify", "--election-timeout-ms=500"}), "");
}

TEST_F(FlagsTest, TheHelpFitsIntoAHundredColumns) {
  for (const absl::string_view line : absl::StrSplit(HelpText(), '\n')) {
    EXPECT_LE(line.size(), 100) << line;
  }
}

// The help of every number states a range, and exactly this range must be accepted.
TEST_F(FlagsTest, EachNumberIsCheckedAgainstTheRangeInItsHelp) {
  Flags defaults;
  int checked = 0;
  for (const Flag& flag : AllFlags(&defaults)) {
    if (flag.type != "int64") continue;
    long long low = 0;
    long long high = 0;
    const size_t range = flag.help.find("Range [");
    ASSERT_NE(range, std::string::npos) << flag.name;
    ASSERT_EQ(sscanf(flag.help.c_str() + range, "Range [%lld, %lld].", &low, &high), 2);
    for (const long long good : {low, high}) {
      EXPECT_EQ(Parse({absl::StrCat("--", flag.name, "=", good)}), "") << flag.name << good;
    }
    for (const long long bad : {low - 1, high + 1}) {
      EXPECT_EQ(Parse({absl::StrCat("--", flag.name, "=", bad)}), kBadFlag) << flag.name << bad;
    }
    EXPECT_EQ(Parse({absl::StrCat("--", flag.name, "=many")}), kBadFlag) << flag.name;
    EXPECT_EQ(Parse({absl::StrCat("--", flag.name, "=")}), kBadFlag) << flag.name;
    ++checked;
  }
  EXPECT_GT(checked, 15);
}

// The default comes from the field, and the range from the row.
TEST_F(FlagsTest, EachFlagTakesItsOwnDefaultAndHasOneRow) {
  Flags defaults;
  std::set<std::string> names;
  for (const Flag& flag : AllFlags(&defaults)) {
    EXPECT_TRUE(names.insert(flag.name).second) << flag.name;
    EXPECT_EQ(flag.set(flag.initial), flag.initial) << flag.name;
  }
}

TEST_F(FlagsTest, BugReportsShowEachFlagInItsNormalForm) {
  ASSERT_EQ(Serve({"--cache-bytes=2MiB", "--seed=0x10", "--grow-windows=YES"}), "");
  EXPECT_EQ(serve_.flags.at("cache-bytes"), "2097152");
  EXPECT_EQ(serve_.flags.at("seed"), "16");
  EXPECT_EQ(serve_.flags.at("grow-windows"), "true");
  EXPECT_EQ(serve_.flags.at("shards"), "0");
}

struct TextCase {
  const char* flag;
  const char* value;
};

class BadTextTest : public FlagsTest, public testing::WithParamInterface<TextCase> {};

TEST_P(BadTextTest, IsRefused) {
  EXPECT_EQ(Parse({absl::StrCat("--", GetParam().flag, "=", GetParam().value)}), kBadFlag);
}

INSTANTIATE_TEST_SUITE_P(
    Texts, BadTextTest,
    testing::Values(TextCase{"listen-address", ""}, TextCase{"listen-address", "7101"},
                    TextCase{"listen-address", ":7101"}, TextCase{"advertised-address", "host:0"},
                    TextCase{"listen-address", "host:65536"}, TextCase{"listen-address", "host:+1"},
                    TextCase{"listen-address", "ho st:1"}, TextCase{"listen-address", "::1:7101"},
                    TextCase{"http-address", "host"}, TextCase{"advertised-address", "host:"},
                    TextCase{"bootstrap", "a:1,b"}, TextCase{"bootstrap", "a:1,,b:2"},
                    TextCase{"directory-id", "3f2a41bd"},
                    TextCase{"directory-id", "00000000-0000-0000-0000-000000000000"},
                    TextCase{"partition", "orders:0"}, TextCase{"partition", "0:0"},
                    TextCase{"founder", "a:1"}, TextCase{"founder", "0@a:1"},
                    TextCase{"founder", "1@[::]:1"}, TextCase{"found-with", "a"},
                    TextCase{"also-ask", "a:1,"}, TextCase{"founding-mark", "a/../b"},
                    TextCase{"founding-mark", "Mark"}, TextCase{"kube-api", "http://a:1"},
                    TextCase{"kube-api", "https://:443"}, TextCase{"partition", "1"},
                    TextCase{"format", "xml"}));

TEST_F(FlagsTest, ThePlacementOfReplicasHasRanges) {
  for (const char* bad :
       {"--rack=two words", "--metadata-voters=0", "--metadata-voters=16", "--moves-max=0",
        "--move-after-ms=-1", "--balance-after-ms=-1", "--leader-return-after-ms=-1"}) {
    EXPECT_EQ(Serve({bad}), "BAD_FLAG") << bad;
  }
  EXPECT_EQ(Serve({"--rack=" + std::string(256, 'r')}), "BAD_FLAG");
  ASSERT_EQ(Serve({"--rack=eu-1a", "--metadata-voters=5", "--moves-max=7", "--move-after-ms=0",
                   "--balance-after-ms=2", "--leader-return-after-ms=3"}),
            "");
  EXPECT_EQ(serve_.controller.rack, "eu-1a");
  EXPECT_EQ(serve_.controller.metadata_voters, 5u);
  EXPECT_EQ(serve_.controller.moves_max, 7u);
  EXPECT_EQ(serve_.controller.move_after, Duration::zero());
  EXPECT_EQ(serve_.controller.balance_after, std::chrono::milliseconds(2));
  EXPECT_EQ(serve_.controller.leader_return_after, std::chrono::milliseconds(3));
}

TEST_F(FlagsTest, TheBudgetsOfSnapshotsAndOfTheScrubHaveRanges) {
  ASSERT_EQ(Serve({}), "");
  EXPECT_EQ(serve_.shard.snapshots.scrub_period, std::chrono::hours(24));
  for (const char* bad :
       {"--snapshot-rate=0", "--snapshot-memory=1048575", "--fold-memory=64KiB",
        "--scrub-period-ms=-1", "--scrub-rate=65535", "--metadata-segment-bytes=1023"}) {
    EXPECT_EQ(Serve({bad}), "BAD_FLAG") << bad;
  }
  ASSERT_EQ(Serve({"--snapshot-memory=2000000", "--fold-memory=3000000", "--scrub-period-ms=0",
                   "--scrub-rate=70000"}),
            "");
  EXPECT_EQ(serve_.shard.snapshots.memory, 2'000'000u);
  EXPECT_EQ(serve_.images.fold_memory, 3'000'000u);
  EXPECT_EQ(serve_.shard.snapshots.scrub_period, Duration::zero());
  EXPECT_EQ(serve_.shard.snapshots.scrub_rate, 70'000u);
}

}  // namespace
}  // namespace quorum::server
