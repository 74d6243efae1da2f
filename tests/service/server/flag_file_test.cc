#include "service/server/cli/flag_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/base/text/string_source.h"

namespace quorum::server {
namespace {

absl::StatusOr<std::vector<Setting>> FlagFileOf(const std::string& bytes) {
  text::StringSource source(bytes);
  return ParseFlagFile(source);
}

// Each setting as name[value], with a ? if it is doubtful.
std::string Listed(const std::vector<Setting>& settings) {
  std::string list;
  for (const Setting& setting : settings) {
    absl::StrAppend(&list, list.empty() ? "" : " ", setting.name,
                    setting.value.has_value() ? "[" + *setting.value + "]" : "",
                    setting.doubt.empty() ? "" : "?");
  }
  return list;
}

std::string SettingsIn(const std::string& bytes) {
  const absl::StatusOr<std::vector<Setting>> file = FlagFileOf(bytes);
  return file.ok() ? Listed(*file) : std::string(file.status().message());
}

TEST(FlagFileTest, EachHabitOfEditorsAndShellsGivesTheSameFlags) {
  for (const char* bytes : {
           "--rack=west\n--node-id=4\n--join\n",
           "--rack=west\n--node-id=4\n--join",
           "\xef\xbb\xbf--rack=west\r\n--node-id=4\r\n--join\r\n\r\n",
           "# old\r--rack=west\r--node-id=4\r--join\r",
           "#!/bin/sh\n\n\t--rack=west  \n  # it's \xfc \\\n-node_id=4\n--join",
           "--rack=west  # the \"old\" one --x=1\n--node-id=4\t#\n--join # later",
           "--rack=\"west\" # a\n--node-id='4' --join",
           "--rack=west --node-id=4\t--join",
           "--rack= west\n--node-id = 4\n--join",
           "--rack west --node-id \"4\" --join",
           "--rack=west \\\n  --node-id=4\\\n  # a remark\n  --join \\\n",
           "--rack=we\\\r\n  st --node-id \\\n 4\n--join",
       }) {
    EXPECT_EQ(SettingsIn(bytes), "rack[west] node_id[4] join") << bytes;
  }
}

TEST(FlagFileTest, AValueKeepsEverythingElse) {
  EXPECT_EQ(SettingsIn("--a=one  two - 3 -4\n--b=x#1\n--c=#2\n--d=-e\n--f=g=h\n--i=zürich"),
            "a[one  two - 3 -4] b[x#1] c[#2] d[-e] f[g=h] i[zürich]");
  EXPECT_EQ(SettingsIn(R"(--a=" x # --y " --b='$z\' --c="\"\\\n")"),
            R"(a[ x # --y ] b[$z\] c["\\n])");
  EXPECT_EQ(SettingsIn("--a=\n--b= # none\n--c=\"\" --d= --e"), "a[] b[] c[] d[] e");
}

TEST(FlagFileTest, SyntaxThatOnlyAShellKnowsIsDoubted) {
  for (const std::string value :
       {"$NAME", "${NAME}", "`hostname`", "~/data", "\"a", "'a'b", "a;", "a\\ b", "“a”", "a // b",
        "a /* b */", "a -- b", "a ^", "a &", "a 2>log", "a\u00a0"}) {
    EXPECT_EQ(SettingsIn("--x=" + value), "x[" + value + "]?");
  }
  EXPECT_EQ(SettingsIn("--x=\"$NAME\""), "x[$NAME]?");
}

TEST(FlagFileTest, ASettingKnowsItsLine) {
  const std::vector<Setting> file = FlagFileOf("# a\n--a=1,\\\n2 \\\n--b").value();
  EXPECT_EQ(file.at(0).line, 2);
  EXPECT_EQ(file.at(1).line, 4);
}

TEST(FlagFileTest, OtherTextIsRefusedWithItsLine) {
  EXPECT_EQ(SettingsIn("--a=1\nb=\x1b[2J"),
            R"(line 2 is not a flag such as --name=value: b=\x1b[2J)");
  EXPECT_THAT(SettingsIn(std::string("\xff\xfe-\0-\0a\0\n\0", 10)), testing::HasSubstr("UTF-16"));
}

TEST(FlagFileTest, EachLimitNamesTheLine) {
  const auto times = [](size_t count, const std::string& part) {
    std::string all;
    while (count-- > 0) all += part;
    return all;
  };
  EXPECT_EQ(SettingsIn(std::string(kFlagFileBytesMax, '\n')), "");
  EXPECT_THAT(SettingsIn(std::string(kFlagFileBytesMax + 1, '\n')), testing::HasSubstr("1 MiB"));
  EXPECT_THAT(SettingsIn("\n--a=" + std::string(kFlagLineBytesMax, 'x')),
              testing::StartsWith("line 2 is longer"));
  EXPECT_THAT(SettingsIn("--a=" + times(70, std::string(1000, 'x') + "\\\n")),
              testing::StartsWith("line 1 is longer"));
  EXPECT_TRUE(FlagFileOf(times(kFlagFileSettingsMax, "-a\n")).ok());
  EXPECT_THAT(SettingsIn(times(kFlagFileSettingsMax, "-a -b\n")),
              testing::StartsWith("line 5001 "));
}

}  // namespace
}  // namespace quorum::server
