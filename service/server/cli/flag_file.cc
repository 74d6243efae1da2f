#include "service/server/cli/flag_file.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/text/line_reader.h"
#include "base/text/shown.h"

namespace quorum::server {
namespace {

using absl::string_view;

constexpr char kBlanks[] = " \t\v\f";

// "-1" and "- " are parts of a value.
bool BeginsWithFlag(string_view text) {
  if (!absl::ConsumePrefix(&text, "-")) return false;
  absl::ConsumePrefix(&text, "-");
  return !text.empty() && absl::ascii_isalpha(static_cast<unsigned char>(text.front()));
}

// Whether a value ends before `rest`: at the end, or at blanks before a comment or another flag.
bool EndsValue(string_view rest) {
  const string_view next = absl::StripLeadingAsciiWhitespace(rest);
  if (next.empty()) return true;
  return next.size() < rest.size() && (next.front() == '#' || BeginsWithFlag(next));
}

// Takes a value in quotes, if the quotes enclose all of it.
std::optional<std::string> TakeQuoted(string_view* rest) {
  if (rest->empty() || (rest->front() != '"' && rest->front() != '\'')) return std::nullopt;
  const char quote = rest->front();
  std::string value;
  size_t at = 1;
  for (; at < rest->size() && (*rest)[at] != quote; ++at) {
    const bool escape = quote == '"' && (*rest)[at] == '\\' && at + 1 < rest->size() &&
                        absl::StrContains("\"\\", (*rest)[at + 1]);
    if (escape) ++at;
    value.push_back((*rest)[at]);
  }
  if (at == rest->size() || !EndsValue(rest->substr(at + 1))) return std::nullopt;
  rest->remove_prefix(at + 1);
  return value;
}

string_view TakeUnquoted(string_view* rest) {
  size_t end = 0;
  do {
    end =
        std::min(rest->find_first_of(kBlanks, rest->find_first_not_of(kBlanks, end)), rest->size());
  } while (!EndsValue(rest->substr(end)));
  const string_view value = rest->substr(0, end);
  rest->remove_prefix(end);
  return value;
}

// Finds marks that a shell would act on, or that an editor has added. `quote` is 0 without quotes.
std::string DoubtAbout(string_view value, char quote) {
  if (quote == '\'') return "";
  if (value.find_first_of("$`") != string_view::npos || absl::StartsWith(value, "~")) {
    return "a flag file does not expand $, ` or ~";
  }
  if (text::IsUtf8(value) && !text::IsPrintableUtf8(value)) return "it has an invisible character";
  if (quote == '"') return "";
  for (const string_view mark : {"\"", "'", "“", "”", "„", "‘", "’"}) {
    if (absl::StrContains(value, mark)) return "it has a quote that is not one of a plain pair";
  }
  for (const string_view mark :
       {"\\", ";", " //", " /*", " -- ", " ^", " &", " |", " <", ">", " –", " —"}) {
    if (absl::StrContains(value, mark)) {
      return absl::StrCat("a flag file gives ", absl::StripAsciiWhitespace(mark), " no meaning");
    }
  }
  return "";
}

// `rest` begins with a flag.
Setting TakeSetting(string_view* rest) {
  const size_t name_size = std::min(rest->find_first_of("= \t\v\f"), rest->size());
  Setting setting = SplitSetting(rest->substr(0, name_size));
  rest->remove_prefix(name_size);
  if (EndsValue(*rest)) return setting;
  *rest = absl::StripLeadingAsciiWhitespace(*rest);
  if (absl::ConsumePrefix(rest, "=") && EndsValue(*rest)) {
    setting.value = "";
    return setting;
  }
  *rest = absl::StripLeadingAsciiWhitespace(*rest);
  const char first = rest->front();
  setting.value = TakeQuoted(rest);
  const bool quoted = setting.value.has_value();
  if (!quoted) setting.value = std::string(TakeUnquoted(rest));
  setting.doubt = DoubtAbout(*setting.value, quoted ? first : '\0');
  return setting;
}

// Joins the lines that a backslash continues, and splits the result into settings.
class SettingCollector {
 public:
  // `line` has no blanks at its ends.
  absl::Status Add(string_view line, int64_t number) {
    if (absl::StartsWith(line, "#")) return absl::OkStatus();
    // A line that begins with a flag stands for itself, so that errors name its own number.
    if (line.empty() || BeginsWithFlag(line)) Flush();
    if (line.empty() || line == "\\") return absl::OkStatus();
    if (pending_.empty()) {
      if (!BeginsWithFlag(line)) {
        return absl::InvalidArgumentError(absl::StrCat("line ", number, " is not a flag such as ",
                                                       "--name=value: ", text::Shown(line)));
      }
      pending_line_ = number;
    }
    const bool continued = absl::ConsumeSuffix(&line, "\\");
    absl::StrAppend(&pending_, line);
    if (pending_.size() > kFlagLineBytesMax) {
      return absl::OutOfRangeError(absl::StrCat("line ", pending_line_, " is longer than ",
                                                kFlagLineBytesMax,
                                                " bytes with its continuations"));
    }
    if (!continued) Flush();
    return absl::OkStatus();
  }

  size_t size() const { return settings_.size(); }

  std::vector<Setting> Finish() {
    Flush();
    return std::move(settings_);
  }

 private:
  void Flush() {
    // After a value comes nothing, a comment or a flag.
    for (string_view rest = pending_; BeginsWithFlag(rest);
         rest = absl::StripLeadingAsciiWhitespace(rest)) {
      settings_.push_back(TakeSetting(&rest));
      settings_.back().line = pending_line_;
    }
    pending_.clear();
  }

  std::string pending_;
  int64_t pending_line_ = 0;
  std::vector<Setting> settings_;
};

}  // namespace

Setting SplitSetting(string_view word) {
  if (!absl::ConsumePrefix(&word, "--")) absl::ConsumePrefix(&word, "-");
  const size_t equals = word.find('=');
  Setting setting;
  setting.name = std::string(word.substr(0, equals));
  std::replace(setting.name.begin(), setting.name.end(), '-', '_');
  if (equals != string_view::npos) setting.value = std::string(word.substr(equals + 1));
  return setting;
}

absl::StatusOr<std::vector<Setting>> ParseFlagFile(text::ByteSource& source) {
  text::LineReader reader(source, {kFlagLineBytesMax});
  SettingCollector collector;
  size_t bytes = 0;
  while (!reader.ended()) {
    const std::optional<text::Line> line = reader.Next();
    if (!line.has_value()) continue;
    bytes += line->raw.size() + (line->terminated ? 1 : 0);
    if (bytes > kFlagFileBytesMax) {
      return absl::OutOfRangeError(
          absl::StrCat("line ", line->number, " exceeds the limit of 1 MiB for the file"));
    }
    const string_view whole = absl::StripAsciiWhitespace(line->text);
    // Some editors end a line with a carriage return alone.
    for (const string_view part : absl::StrSplit(whole, '\r')) {
      const absl::Status added = collector.Add(absl::StripAsciiWhitespace(part), line->number);
      if (!added.ok()) return added;
    }
    if (collector.size() > kFlagFileSettingsMax) {
      return absl::OutOfRangeError(absl::StrCat("line ", line->number, " exceeds the limit of ",
                                                kFlagFileSettingsMax, " flags"));
    }
  }
  if (!reader.status().ok()) return reader.status();
  return collector.Finish();
}

}  // namespace quorum::server
