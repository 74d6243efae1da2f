#include "service/base/text/shown.h"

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
  for (const char* good : {"", "\x1b", "\xc2\x80", "\xe0\xa0\x80", "\xf4\x8f\xbf\xbf"}) {
    EXPECT_TRUE(IsUtf8(good)) << Escaped(good);
  }
  for (const char* bad : {"\x80", "\xc1\xbf", "\xc3", "\xc3(", "\xe0\x9f\xbf", "\xed\xa0\x80",
                          "\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "\xff"}) {
    EXPECT_FALSE(IsUtf8(bad)) << Escaped(bad);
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
