#include "base/text/line_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/text/byte_source.h"
#include "tests/base/text/string_source.h"

namespace quorum::text {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// The literal with its zero bytes.
template <size_t kSize>
std::string WithZeros(const char (&literal)[kSize]) {
  return std::string(literal, kSize - 1);
}

// The texts of the lines, and then the failure if there is one.
std::vector<std::string> LinesFrom(ByteSource& source, LineReader::Options options = {}) {
  LineReader reader(source, options);
  std::vector<std::string> lines;
  while (const std::optional<Line> line = reader.Next()) {
    lines.emplace_back(line->text);
    EXPECT_EQ(line->number, static_cast<int64_t>(lines.size()));
  }
  EXPECT_TRUE(reader.ended());
  if (!reader.status().ok()) lines.push_back(reader.status().ToString());
  return lines;
}

std::vector<std::string> LinesIn(absl::string_view bytes, LineReader::Options options = {}) {
  StringSource source(bytes);
  return LinesFrom(source, options);
}

std::string Widened(std::u16string_view text, size_t width, bool big_endian) {
  std::string bytes;
  for (const uint32_t unit : text) {
    for (size_t i = 0; i < width; ++i) {
      bytes += static_cast<char>(unit >> (8 * (big_endian ? width - 1 - i : i)));
    }
  }
  return bytes;
}

TEST(LineReaderTest, Lines_DoNotDependOnThePieces) {
  const std::string bytes = WithZeros("\xEF\xBB\xBF one \r\n\n\r\nt\rw\0\xFF\nlast");
  for (size_t piece = 1; piece <= bytes.size(); ++piece) {
    StringSource source(bytes, piece);
    EXPECT_THAT(LinesFrom(source), ElementsAre(" one ", "", "", WithZeros("t\rw\0\xFF"), "last"))
        << piece;
  }
  EXPECT_THAT(LinesIn(""), ElementsAre());
  EXPECT_THAT(LinesIn("\n"), ElementsAre(""));
}

TEST(LineReaderTest, Line_TellsWhatWasRemoved) {
  StringSource source("\xEF\xBB\xBFx\r\ny\r");
  LineReader reader(source, {});
  const Line first = reader.Next().value();
  EXPECT_EQ(first.raw, "\xEF\xBB\xBFx\r");
  EXPECT_TRUE(first.marked && first.crlf && first.terminated);
  const Line last = reader.Next().value();
  EXPECT_EQ(last.text, "y");
  EXPECT_FALSE(last.marked || last.terminated);
  EXPECT_THAT(LinesIn("x\ny\r"), ElementsAre("x", "y\r"));
}

TEST(LineReaderTest, LongLine_EndsTheInput) {
  EXPECT_THAT(LinesIn("123\n1234\n1\n", {3}),
              ElementsAre("123", "OUT_OF_RANGE: line 2 is longer than 3 bytes"));
}

TEST(LineReaderTest, EndlessLine_IsRefused) {
  const auto zeros = DescriptorSource::Open("/dev/zero");
  ASSERT_TRUE(zeros.ok());
  EXPECT_THAT(LinesFrom(**zeros), ElementsAre(HasSubstr("line 1 is longer than 1048576 bytes")));
}

TEST(LineReaderTest, MarkedWideText_IsRefusedBeforeItsFirstLine) {
  for (const size_t width : {size_t{2}, size_t{4}}) {
    for (const bool big_endian : {false, true}) {
      const std::string advice = "iconv -f UTF-" + std::to_string(8 * width) + " -t UTF-8";
      for (const char16_t* text : {u"", u"a=1\r\nb=2\r\n", u"no line feed", u"\u4E0A\u4E0A\n"}) {
        const std::string bytes = Widened(std::u16string(u"\uFEFF") + text, width, big_endian);
        StringSource source(bytes, 1);
        EXPECT_THAT(LinesFrom(source), ElementsAre(HasSubstr(advice)));
      }
    }
  }
  EXPECT_THAT(LinesIn(WithZeros("\xFF\xFE\n\0"), {100, /*binary=*/true}),
              ElementsAre("\xFF\xFE", WithZeros("\0")));
}

TEST(LineReaderTest, InputWithoutAMark_CountsAsBytes) {
  for (const std::string& line : {WithZeros("x\0y\0z\0"), WithZeros("\xFF"), WithZeros("\0\0\xFE"),
                                  WithZeros("\0\1\2\3"), WithZeros("caf\xE9")}) {
    EXPECT_THAT(LinesIn(line), ElementsAre(line));
    EXPECT_THAT(LinesIn(line + "\n\xFF\xFE\n"), ElementsAre(line, "\xFF\xFE"));
  }
}

TEST(LineReaderTest, FailedRead_IsNoEnd) {
  const auto folder = DescriptorSource::Open("/");
  ASSERT_TRUE(folder.ok());
  EXPECT_THAT(LinesFrom(**folder), ElementsAre("UNAVAILABLE: Is a directory"));
  DescriptorSource closed(-1);
  EXPECT_THAT(LinesFrom(closed), ElementsAre("UNAVAILABLE: Bad file descriptor"));
  EXPECT_EQ(DescriptorSource::Open("/no/such/file").status().message(),
            "No such file or directory");
}

TEST(LineReaderTest, DescriptorThatIsNoFile_CountsAsClosed) {
  const int events = eventfd(0, 0);
  DescriptorSource source(events);
  LineReader reader(source, {});
  EXPECT_FALSE(reader.Next(absl::ZeroDuration()).has_value());
  EXPECT_EQ(reader.status().message(), "Bad file descriptor");
  close(events);
}

TEST(LineReaderTest, Pipe_PausesAndWakesWithoutLosingAPartOfALine) {
  std::array<int, 2> ends = {};
  ASSERT_EQ(pipe(ends.data()), 0);
  DescriptorSource source(ends[0]);
  LineReader reader(source, {});
  ASSERT_EQ(write(ends[1], "one\ntw", 6), 6);
  EXPECT_EQ(reader.Next().value().text, "one");
  EXPECT_FALSE(reader.Next(absl::ZeroDuration()).has_value());
  source.Wake();
  EXPECT_FALSE(reader.Next().has_value());
  EXPECT_FALSE(reader.ended());
  ASSERT_EQ(write(ends[1], "o\n", 2), 2);
  close(ends[1]);
  EXPECT_EQ(reader.Next().value().text, "two");
  EXPECT_FALSE(reader.Next().has_value());
  EXPECT_TRUE(reader.ended() && reader.status().ok());
  close(ends[0]);
}

TEST(LineReaderTest, Stream_IsReadToItsEnd) {
  const std::string long_line(3 * ByteSource::kPieceBytesMax, 'x');
  std::istringstream stream(long_line + "\nend");
  StreamSource source(stream);
  EXPECT_THAT(LinesFrom(source), ElementsAre(long_line, "end"));
}

}  // namespace
}  // namespace quorum::text
