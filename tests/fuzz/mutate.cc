#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/wire.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

constexpr char kDigits[] = "0123456789";
// Bytes that mean something to a parser of text.
constexpr absl::string_view kTokens[] = {"\n",       "\r\n",
                                         "\r",       "\t",
                                         " ",        "\"",
                                         "'",        "\\",
                                         "#",        "=",
                                         ",",        ":",
                                         "-",        ".",
                                         "{",        "}",
                                         "[",        "]",
                                         "null",     "\\u0000",
                                         "\\ud800",  "\xef\xbb\xbf",
                                         "\xff\xfe", "\xc3\xa9",
                                         "\xc3",     {"\0", 1}};

// A neighbour of `value`, or of a limit.
uint64_t NumberNear(uint64_t value, Prng* prng) {
  constexpr int kLimitBits[] = {0, 7, 8, 16, 31, 32, 53, 62, 63};
  if (prng->Below(3) > 0) {
    const size_t limit = prng->Below(std::size(kLimitBits) + 1);
    value = limit == std::size(kLimitBits) ? 0 : uint64_t{1} << kLimitBits[limit];
  }
  return value + prng->Below(5) - 2;
}

void AddField(const wire::Field& field, std::string* out) {
  switch (field.type) {
    case wire::Type::kVarint:
      return wire::AddVarint(field.number, field.value, out);
    case wire::Type::kFixed64:
      return wire::AddFixed64(field.number, field.value, out);
    case wire::Type::kLengthDelimited:
      return wire::AddBytes(field.number, field.content, out);
    case wire::Type::kFixed32:
      return wire::AddFixed32(field.number, static_cast<uint32_t>(field.value), out);
  }
}

std::string MutateFields(std::vector<wire::Field> fields, Prng* prng) {
  const auto chosen = fields.begin() + static_cast<ptrdiff_t>(prng->Below(fields.size()));
  const wire::Field other = fields[prng->Below(fields.size())];
  std::string content;
  const uint64_t change = prng->Below(12);
  if (change == 0) {
    fields.erase(chosen);
  } else if (change == 1) {
    fields.insert(chosen, other);
  } else if (change == 2) {
    chosen->number = 1 + static_cast<uint32_t>(prng->Below(16));
  } else if (chosen->type == wire::Type::kLengthDelimited) {
    content = Mutate(chosen->content, prng);
    chosen->content = content;
  } else {
    chosen->value = NumberNear(chosen->value, prng);
  }
  std::string out;
  for (const wire::Field& field : fields) AddField(field, &out);
  return out;
}

std::string MutateBytes(std::string bytes, Prng* prng) {
  const size_t at = prng->Below(bytes.size() + 1);
  const size_t size = 1 + prng->Below(12);
  const size_t digit = std::min(bytes.find_first_of(kDigits, at), bytes.size());
  const size_t line = at == 0 ? 0 : bytes.rfind('\n', at - 1) + 1;
  const size_t line_size = std::min(bytes.find('\n', line), bytes.size()) + 1 - line;
  switch (prng->Below(9)) {
    case 0:
      return bytes.erase(at, size);
    case 1:
      return bytes.insert(prng->Below(bytes.size() + 1), bytes.substr(at, size));
    case 2:
      return bytes.replace(at, 1, 1, static_cast<char>(prng->Next()));
    case 3:
      return bytes.replace(at, size, size, prng->Below(2) == 0 ? '\0' : '\xff');
    case 4:
      return bytes.insert(at, std::string(kTokens[prng->Below(std::size(kTokens))]));
    case 5:
      return bytes.erase(line, line_size);
    case 6:
      return bytes.insert(line, bytes.substr(line, line_size));
    default:
      return bytes.replace(digit, bytes.find_first_not_of(kDigits, digit) - digit,
                           absl::StrCat(NumberNear(prng->Below(100), prng)));
  }
}

}  // namespace

std::string Mutate(absl::string_view input, Prng* prng) {
  std::vector<wire::Field> fields;
  wire::Reader reader(input);
  wire::Field field;
  while (reader.Next(&field)) fields.push_back(field);
  if (!reader.ok() || fields.empty() || prng->Below(16) == 0) {
    return MutateBytes(std::string(input), prng);
  }
  return MutateFields(std::move(fields), prng);
}

}  // namespace quorum::fuzz
