// Each line of the JSON log is one object, for any message and for any end of the process.

#include "service/server/process/log_format.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_split.h"
#include "base/check.h"
#include "service/server/process/exit.h"
#include "service/server/process/log_output.h"

namespace quorum::server {
namespace {

nlohmann::json ParsedLine(absl::string_view line) {
  EXPECT_EQ(line.find('\n'), line.size() - 1) << line;
  nlohmann::json parsed = nlohmann::json::parse(line.begin(), line.end(), nullptr, false);
  EXPECT_TRUE(parsed.is_object()) << line;
  return parsed;
}

nlohmann::json LineOfMessage(const std::string& message) {
  return ParsedLine(JsonLine({0, "INFO", "a.cc:1", message, ""}));
}

TEST(LogFormatTest, ALineHasTimeLevelSourceAndMessage) {
  EXPECT_EQ(JsonLine({1'700'000'000'007, "WARNING", "a.cc:1", "two\n\"lines\"", ""}),
            R"({"time":"2023-11-14T22:13:20.007Z","level":"WARNING","source":"a.cc:1",)"
            R"("message":"two\n\"lines\""})"
            "\n");
}

TEST(LogFormatTest, TextStaysTextAndOtherBytesAreEscaped) {
  for (int byte = 0; byte < 0x80; ++byte) {
    const std::string message = "ä" + std::string(1, static_cast<char>(byte));
    EXPECT_EQ(LineOfMessage(message)["message"], message);
  }
  EXPECT_EQ(LineOfMessage("a\xff\xc3")["message"], "a\\xff\\xc3");
  EXPECT_EQ(LineOfMessage("\xed\xa0\x80")["message"], "\\xed\\xa0\\x80");
}

TEST(LogFormatTest, AnAuditLineKeepsItsObject) {
  const nlohmann::json line = LineOfMessage(R"(AUDIT {"principal":"cn:a\nb","time":1})");
  EXPECT_EQ(line["message"], "AUDIT");
  EXPECT_EQ(line["audit"]["principal"], "cn:a\nb");
  EXPECT_TRUE(line["time"].is_string());
  for (const char* broken : {"AUDIT {\"cut", "AUDIT 7", "AUDIT {\"a\":\"\xff\"}", "an AUDIT {}"}) {
    EXPECT_FALSE(LineOfMessage(broken).contains("audit")) << broken;
  }
}

TEST(LogFormatTest, ALineOfATraceFitsItsBuffer) {
  char buffer[kTraceLineBytesMax];
  EXPECT_EQ(ParsedLine(JsonTraceLine("\"a\\\t\xff\n", buffer))["message"], "\"a\\??");
  for (const char* start : {"", "a"}) {
    const absl::string_view line = JsonTraceLine(start + std::string(5000, '"'), buffer);
    EXPECT_LE(line.size(), kTraceLineBytesMax);
    ParsedLine(line);
  }
}

MATCHER_P(IsJsonLogWith, pattern, "") {
  for (const absl::string_view line : absl::StrSplit(arg, '\n', absl::SkipEmpty())) {
    if (!nlohmann::json::accept(line.begin(), line.end())) return false;
  }
  return testing::Value(arg, testing::ContainsRegex(pattern));
}

void BeginJsonLog() {
  if (!google::IsGoogleLoggingInitialized()) google::InitGoogleLogging("log_format_test");
  InstallAssertionExit();
  InstallCrashTrace();
  InstallJsonLog();
}

TEST(JsonLogDeathTest, AFailedCheckLeavesOnlyJson) {
  const auto fail = [](bool queued) {
    BeginJsonLog();
    if (queued) new LogOutput(STDERR_FILENO);
    CHECK(false) << "the reason";
  };
  for (const bool queued : {false, true}) {
    EXPECT_EXIT(fail(queued), testing::ExitedWithCode(5),
                IsJsonLogWith(
                    "^[^\n]*the reason[^\n]*\n([^\n]*0x[^\n]*\n)+[^\n]*\"reason\":\"ASSERTION\""));
  }
}

TEST(JsonLogDeathTest, ACrashLeavesOnlyJson) {
  const auto crash = [] {
    BeginJsonLog();
    LOG(WARNING) << "a \xff line";
    raise(SIGSEGV);
  };
  EXPECT_EXIT(crash(), testing::KilledBySignal(SIGSEGV), IsJsonLogWith(" line(.|\n)*SIGSEGV"));
}

TEST(JsonLogDeathTest, AFailedStoreLeavesOnlyJson) {
  const auto fail = [] {
    BeginJsonLog();
    EndOfStore(DamageError(storage::kIoError, "A \xff path."));
  };
  EXPECT_EXIT(fail(), testing::ExitedWithCode(4), IsJsonLogWith("\"reason\":\"IO_ERROR\""));
}

}  // namespace
}  // namespace quorum::server
