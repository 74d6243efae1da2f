#include "base/text/shown.h"

#include <string>

#include "gtest/gtest.h"

namespace quorum::text {
namespace {

TEST(Escaped, Text_StaysAsItIs) { EXPECT_EQ(Escaped("a \"é\" €😀\u00a0"), "a \"é\" €😀\u00a0"); }

TEST(Escaped, ControlsAndOtherBytes_AreEscaped) {
  EXPECT_EQ(Escaped(std::string("\\\n\r\t\x1b\x7f\0", 7)), R"(\\\n\r\t\x1b\x7f\x00)");
  EXPECT_EQ(Escaped("caf\xe9 \xc2\x9b \xe2\x82"), R"(caf\xe9 \xc2\x9b \xe2\x82)");
}

TEST(Shown, InvisibleCharacters_BecomeVisible) {
  EXPECT_EQ(Shown("\ufeffx\u00a0é\r"), "\\ufeffx\\u00a0é\\r");
}

TEST(Shown, LongText_IsCutBetweenCharacters) {
  const std::string fits(kShownBytesMax, 'x');
  EXPECT_EQ(Shown(fits), fits);
  EXPECT_EQ(Shown(fits + "y"), fits + "...");
  EXPECT_EQ(Shown(fits.substr(1) + "€€"), fits.substr(1) + "€...");
}

TEST(IsUtf8, RefusesEachKindOfMalformedSequence) {
  for (const std::string& text : {
           std::string(),
           std::string("plain\0text", 10),
           std::string("\xc2\x80"),
           std::string("\xdf\xbf"),
           std::string("\xe0\xa0\x80"),
           std::string("\xed\x9f\xbf"),
           std::string("\xef\xbf\xbf"),
           std::string("\xf0\x90\x80\x80"),
           std::string("\xf4\x8f\xbf\xbf"),
       }) {
    EXPECT_TRUE(IsUtf8(text)) << testing::PrintToString(text);
  }
  for (const std::string& text : {
           "\x80",              // A continuation without a beginning.
           "\xc1\xbf",          // Overlong.
           "\xe0\x9f\xbf",      // Overlong.
           "\xf0\x8f\xbf\xbf",  // Overlong.
           "\xed\xa0\x80",      // A surrogate.
           "\xf4\x90\x80\x80",  // Above U+10FFFF.
           "\xf5\x80\x80\x80",
           "\xff",
           "a\xc2",  // Cut short.
           "\xe1\x80",
           "\xc2z",
       }) {
    EXPECT_FALSE(IsUtf8(text)) << testing::PrintToString(text);
  }
}

TEST(IsPrintableUtf8, RefusesControlsAndInvisibleCharacters) {
  EXPECT_TRUE(IsPrintableUtf8("Zürich 1\\東京"));
  for (const char* bad : {"a\t", "a\x7f", "\xc2\x85", "\ufeffx", "a\u200b", "caf\xe9"}) {
    EXPECT_FALSE(IsPrintableUtf8(bad)) << Shown(bad);
  }
}

}  // namespace
}  // namespace quorum::text
