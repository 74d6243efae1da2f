// A log that nobody reads must not block the process. Later it must say how many lines are missing.

#include "service/server/process/log_output.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

class LogOutputTest : public testing::Test {
 protected:
  static void SetUpTestSuite() { google::InitGoogleLogging("log_output_test"); }

  LogOutputTest() {
    signal(SIGPIPE, SIG_IGN);
    EXPECT_EQ(pipe2(ends_, O_CLOEXEC), 0);
    EXPECT_EQ(fcntl(ends_[0], F_SETFL, O_NONBLOCK), 0);
  }
  ~LogOutputTest() override {
    close(ends_[0]);
    close(ends_[1]);
  }

  // Reads the text that is in the pipe.
  std::string Read() {
    std::string text;
    char page[4096];
    for (ssize_t size = read(ends_[0], page, sizeof(page)); size > 0;
         size = read(ends_[0], page, sizeof(page))) {
      text.append(page, static_cast<size_t>(size));
    }
    return text;
  }

  // Reads until `text` has come. The writer may need several turns for that.
  std::string ReadUntil(const std::string& text) {
    std::string all;
    for (int turn = 0; turn < 100 && !absl::StrContains(all, text); ++turn) {
      all += Read();
      FlushLog();
    }
    return all + Read();
  }

  int ends_[2] = {-1, -1};
};

TEST_F(LogOutputTest, ALineComesWithItsPrefixAndOnce) {
  const LogOutput log(ends_[1]);
  LOG(INFO) << "hello";
  FlushLog();
  const std::string text = Read();
  EXPECT_TRUE(absl::StartsWith(text, "I")) << text;
  EXPECT_TRUE(absl::EndsWith(text, "] hello\n")) << text;
  EXPECT_TRUE(absl::StrContains(text, " log_output_test.cc:")) << text;
}

// The sum of the numbers in all lines that report dropped lines.
uint64_t DroppedAsTold(const std::string& text) {
  constexpr char kTold[] = " log lines were dropped";
  uint64_t sum = 0;
  for (size_t end = text.find(kTold); end != std::string::npos; end = text.find(kTold, end + 1)) {
    const size_t start = text.rfind(' ', end - 1) + 1;
    uint64_t count = 0;
    EXPECT_TRUE(absl::SimpleAtoi(text.substr(start, end - start), &count));
    sum += count;
  }
  return sum;
}

TEST_F(LogOutputTest, AFullPipeBlocksNoThreadAndDroppedLinesAreCounted) {
  const uint64_t dropped_before = DroppedLogLines();
  const LogOutput log(ends_[1], 100'000);
  // Five times as much as the pipe and the queue hold. Without the queue, this loop would wait for
  // a reader forever.
  constexpr int kLines = 1'000;
  for (int i = 0; i < kLines; ++i) LOG(INFO) << "<" << std::string(1'000, 'x') << ">";
  std::string text = ReadUntil("never");
  LOG(INFO) << "there is room again";
  text += ReadUntil("there is room again");
  const uint64_t dropped = DroppedLogLines() - dropped_before;
  EXPECT_GT(dropped, 0u);
  EXPECT_EQ(DroppedAsTold(text), dropped);
  EXPECT_EQ(static_cast<uint64_t>(std::count(text.begin(), text.end(), '<')) + dropped,
            uint64_t{kLines});
}

TEST_F(LogOutputTest, AWriteToAFullPipeIsGivenUp) {
  const std::string much(1 << 20, 'x');
  const size_t written = WriteBounded(ends_[1], much.data(), much.size());
  EXPECT_GT(written, 0u);
  EXPECT_LT(written, much.size());
}

TEST_F(LogOutputTest, AClosedPipeBlocksNoThread) {
  const LogOutput log(ends_[1]);
  close(ends_[0]);
  LOG(INFO) << "lost";
  FlushLog();
  ends_[0] = -1;
}

// Runs in a process of its own. The test reads its standard error.
TEST(LogOutputDeathTest, AFatalLineIsWritten) {
  const auto fail = [] {
    google::InitGoogleLogging("log_output_test");
    InstallAssertionExit();
    const LogOutput log(STDERR_FILENO, LogOutput::kQueuedBytesMax, &BoundEndOfAssertion);
    LOG(INFO) << "the line before";
    LOG(FATAL) << "the reason";
  };
  EXPECT_EXIT(fail(), testing::ExitedWithCode(kExitAssertion),
              "the line before(.|\n)*the reason(.|\n)*FATAL reason=ASSERTION");
}

TEST(LogOutputDeathTest, AnAssertionEndsTheProcessEvenIfNobodyReads) {
  const auto fail = [] {
    google::InitGoogleLogging("log_output_test");
    InstallAssertionExit();
    int ends[2];
    ASSERT_EQ(pipe(ends), 0);
    ASSERT_NE(dup2(ends[1], STDERR_FILENO), -1);
    const std::string much(1 << 20, 'x');
    (void)WriteBounded(STDERR_FILENO, much.data(), much.size());
    const LogOutput log(STDERR_FILENO, LogOutput::kQueuedBytesMax, &BoundEndOfAssertion);
    LOG(FATAL) << "nobody will read this";
  };
  EXPECT_EXIT(fail(), testing::ExitedWithCode(kExitAssertion), "");
}

}  // namespace
}  // namespace quorum::server
