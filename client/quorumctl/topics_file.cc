#include "client/quorumctl/topics_file.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/topic_settings.h"
#include "service/base/cleanup_policy.h"
#include "service/base/format_level.h"
#include "service/base/text/line_reader.h"
#include "service/base/text/shown.h"
#include "service/base/topics/topic_config.h"
#include "service/base/topics/topic_name.h"

namespace quorum::client::quorumctl {
namespace {

// Not ordered_json, which needs quadratic time for an object with many members.
using FileJson = nlohmann::json;

template <typename... Parts>
absl::Status TopicsFault(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

// Finds the faults that FileJson::parse hides: the place of a syntax error, and a repeated member.
class SyntaxCheck : public nlohmann::json_sax<FileJson> {
 public:
  explicit SyntaxCheck(const std::string& text) : text_(text) {}

  const absl::Status& status() const { return status_; }

  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool number_float(number_float_t, const string_t&) override { return true; }
  bool string(string_t&) override { return true; }
  bool binary(binary_t&) override { return true; }
  bool start_object(size_t) override { return Open(); }
  bool start_array(size_t) override { return Open(); }
  bool end_object() override { return Close(); }
  bool end_array() override { return Close(); }

  bool key(string_t& name) override {
    if (!open_.back().insert(name).second) {
      status_ = TopicsFault("an object has the member \"", text::Shown(name), "\" twice");
    }
    return status_.ok();
  }

  bool parse_error(size_t position, const std::string&, const FileJson::exception&) override {
    // The position counts from 1, and lies behind the text if that ends too early.
    const absl::string_view text = text_;
    const absl::string_view before = text.substr(0, std::min(position, text.size()) - 1);
    const size_t begin = before.rfind('\n') + 1;
    status_ =
        TopicsFault("it is not JSON at line ", std::count(before.begin(), before.end(), '\n') + 1,
                    ", column ", before.size() - begin + 1, ": ",
                    text::Shown(text.substr(begin, text.find('\n', begin) - begin)));
    return false;
  }

 private:
  static constexpr size_t kDepthMax = 16;

  bool Open() {
    open_.emplace_back();
    if (open_.size() > kDepthMax) status_ = TopicsFault("it nests deeper than a list of topics");
    return status_.ok();
  }
  bool Close() {
    open_.pop_back();
    return true;
  }

  const std::string& text_;
  // The members of each object that has not ended.
  std::vector<std::set<std::string>> open_;
  absl::Status status_;
};

absl::StatusOr<FileJson> ReadJsonFile(text::ByteSource& source) {
  text::LineReader reader(source, {kTopicsFileBytesMax});
  std::string text;
  while (!reader.ended()) {
    const std::optional<text::Line> line = reader.Next();
    if (!line.has_value()) continue;
    // The parser would take a zero byte for the end of the text.
    if (line->text.find('\0') != absl::string_view::npos) {
      return TopicsFault("line ", line->number, " has a zero byte");
    }
    absl::StrAppend(&text, line->text, "\n");
    if (text.size() > kTopicsFileBytesMax) return TopicsFault("it is larger than 4 MiB");
  }
  if (!reader.status().ok()) return reader.status();
  if (text.find_first_not_of(" \t\r\n") == std::string::npos) return TopicsFault("it is empty");
  SyntaxCheck check(text);
  if (!FileJson::sax_parse(text, &check)) return check.status();
  return FileJson::parse(text, nullptr, /*allow_exceptions=*/false);
}

// Helm writes a large whole number with an exponent.
std::string PlainText(const FileJson& value) {
  if (value.is_string()) return value.get<std::string>();
  if (value.is_number_float()) {
    const double number = value.get<double>();
    if (std::abs(number) < 0x1p53 && number == std::floor(number)) {
      return absl::StrCat(static_cast<int64_t>(number));
    }
  }
  return value.dump();
}

absl::Status ReadTopicCount(const std::string& name, const FileJson& value, uint32_t max,
                            std::optional<uint32_t>* count) {
  const double number = value.is_number() ? value.get<double>() : 0;
  if (number < 1 || number > max || number != std::floor(number)) {
    return TopicsFault(name, " must be a whole number in [1, ", max, "], not ",
                       text::Shown(value.dump()));
  }
  *count = static_cast<uint32_t>(number);
  return absl::OkStatus();
}

absl::Status ReadTopicSettings(const FileJson& object, TopicConfig* config) {
  if (!object.is_object()) return TopicsFault("config must be an object of settings");
  for (const auto& [name, value] : object.items()) {
    if (value.is_null()) continue;
    if (!value.is_string() && !value.is_number()) {
      return TopicsFault("the setting ", text::Shown(name), " must be a string or a number");
    }
    (*config)[name] = SettingValue(name, PlainText(value));
  }
  // Without cleanup.policy, the policy of the present topic counts, which is not known yet.
  absl::Status status;
  for (const auto kind : {CleanupPolicy::Kind::kCompact, CleanupPolicy::Kind::kDelete}) {
    status = topics::ParseTopicConfig(*config, {kind}).status();
    if (status.ok()) return status;
  }
  const std::string units = UnitAdvice(*config);
  return TopicsFault(status.message(), units.empty() ? "" : "; ", units);
}

absl::Status ReadTopicEntry(const FileJson& entry, TopicSpec* spec) {
  const auto name = entry.find("name");
  if (name == entry.end() || !name->is_string()) {
    return TopicsFault("it must be an object whose \"name\" is a string");
  }
  spec->name = name->get<std::string>();
  if (const std::string fault = topics::FindTopicNameFault(spec->name); !fault.empty()) {
    return TopicsFault(fault);
  }
  for (const auto& [member, value] : entry.items()) {
    absl::Status status;
    if (member == "partitions") {
      if (!value.is_null()) status = ReadTopicCount(member, value, 10000, &spec->partitions);
    } else if (member == "replicas") {
      if (!value.is_null()) status = ReadTopicCount(member, value, 1000, &spec->replicas);
    } else if (member == "config") {
      if (!value.is_null()) status = ReadTopicSettings(value, &spec->config);
    } else if (member != "name") {
      status = TopicsFault("\"", text::Shown(member),
                           "\" is not known; a topic has name, partitions, replicas and config");
    }
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status CheckFixedCounts(const TopicSpec& wanted, const Topic& present) {
  if (wanted.partitions.value_or(present.partition_count()) != present.partition_count()) {
    return TopicsFault("it has ", present.partition_count(), " partitions and not ",
                       *wanted.partitions, ", and that number cannot change");
  }
  // A topic keeps the count of its creation when `quorum alter` changes its assignments.
  const uint32_t replicas = wanted.replicas.value_or(present.replica_count());
  if (replicas == present.replica_count()) return absl::OkStatus();
  for (const Topic::Partition& partition : present.partitions()) {
    if (static_cast<uint32_t>(partition.replicas_size()) == replicas) continue;
    return TopicsFault("partition ", partition.partition(), " has ", partition.replicas_size(),
                       " replicas and not ", replicas,
                       ", and only quorumctl quorum alter changes that");
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<TopicSpec>> ReadTopicsFile(text::ByteSource& source) {
  const absl::StatusOr<FileJson> file = ReadJsonFile(source);
  if (!file.ok()) return file.status();
  const auto list = file->find("topics");
  if (list == file->end() || file->size() != 1 || !(list->is_array() || list->is_null())) {
    return TopicsFault("it must be an object whose only member is the list \"topics\"");
  }
  std::vector<TopicSpec> specs;
  std::set<std::string> names;
  for (const FileJson& entry : *list) {
    TopicSpec& spec = specs.emplace_back();
    absl::Status status = ReadTopicEntry(entry, &spec);
    if (status.ok() && !names.insert(spec.name).second) {
      status = TopicsFault("an earlier topic has the same name");
    }
    if (status.ok()) continue;
    return TopicsFault("topic ", specs.size(),
                       spec.name.empty() ? "" : " (" + text::Shown(spec.name) + ")", ": ",
                       status.message());
  }
  return specs;
}

absl::StatusOr<TopicStep> PlanTopicStep(const TopicSpec& wanted,
                                        const std::optional<Topic>& present,
                                        uint32_t format_level) {
  CleanupPolicy before;
  if (present.has_value()) {
    if (absl::Status status = CheckFixedCounts(wanted, *present); !status.ok()) return status;
    // A newer node may name settings that this program does not know. The file cannot list those.
    for (const auto& setting : TopicConfig(present->config().begin(), present->config().end())) {
      before =
          topics::ParseTopicConfig({setting}, before, /*segment_bytes_min=*/1).value_or(before);
    }
  }
  const absl::StatusOr<CleanupPolicy> after = topics::ParseTopicConfig(wanted.config, before);
  if (!after.ok()) return after.status();
  if (*after == before) return present.has_value() ? TopicStep::kKeep : TopicStep::kCreate;
  if (present.has_value()) {
    if (absl::Status status = topics::CheckPolicyChange(before, *after); !status.ok())
      return status;
  }
  const bool lag = after->compaction_lag_ms.has_value();
  if (!LevelAllows(format_level, lag ? Feature::kCompactionLag : Feature::kTopicSettings)) {
    return TopicsFault("its settings need a higher format level than ", format_level,
                       "; run quorumctl cluster upgrade");
  }
  return present.has_value() ? TopicStep::kAlter : TopicStep::kCreate;
}

}  // namespace quorum::client::quorumctl
