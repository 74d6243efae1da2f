#include "base/text/checked_output.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <ostream>
#include <string>

#include "gtest/gtest.h"

namespace quorum::text {
namespace {

TEST(CheckedOutput, MoreThanItsBuffer_ArrivesWhole) {
  std::FILE* file = std::tmpfile();
  std::string expected;
  CheckedOutput output(fileno(file));
  std::ostream out(&output);
  for (int i = 0; i < 50'000; ++i) {
    out << i << '\xff';
    expected += std::to_string(i) + '\xff';
  }
  EXPECT_TRUE(output.Finish().ok());
  std::string written(expected.size() + 1, '\0');
  written.resize(static_cast<size_t>(pread(fileno(file), written.data(), written.size(), 0)));
  EXPECT_EQ(written, expected);
  std::fclose(file);
}

TEST(CheckedOutput, FullDisk_IsAFailureWithItsReason) {
  const int full = open("/dev/full", O_WRONLY);
  CheckedOutput output(full);
  std::ostream out(&output);
  out << "short";
  EXPECT_EQ(output.Finish().message(), "cannot write the output: No space left on device");
  close(full);
  EXPECT_FALSE(out << "more");
  EXPECT_FALSE(output.Finish().ok());
  EXPECT_EQ(output.error(), ENOSPC);
  EXPECT_FALSE(output.reader_left());
}

TEST(CheckedOutput, ClosedPipe_EndsTheStreamWithoutAFailure) {
  const auto before = std::signal(SIGPIPE, SIG_IGN);
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);
  close(ends[0]);
  CheckedOutput output(ends[1]);
  std::ostream out(&output);
  EXPECT_FALSE(out << "line" << std::flush);
  EXPECT_TRUE(output.reader_left());
  EXPECT_TRUE(output.Finish().ok());
  close(ends[1]);
  std::signal(SIGPIPE, before);
}

}  // namespace
}  // namespace quorum::text
