#include "service/transport/authorizer/audit_log.h"

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <nlohmann/json.hpp>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "base/access/entries.h"
#include "base/access/static_token.h"
#include "google/protobuf/text_format.h"
#include "google/protobuf/util/time_util.h"
#include "google/rpc/code.pb.h"
#include "service/rpc/call_error.h"

namespace quorum::transport {
namespace {

using Json = nlohmann::ordered_json;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::util::TimeUtil;

// No valid topic or principal is longer.
constexpr size_t kAuditTextBytesMax = 300;
// Room for a grant with the longest principal and topic.
constexpr size_t kAuditEntryBytesMax = 700;
// The characters of a static token after its prefix.
constexpr size_t kSecretChars = 43;

// A user may paste a token where a name belongs.
std::string Harmless(absl::string_view text) {
  const size_t at = text.find(access::kStaticTokenPrefix);
  const size_t size = absl::string_view(access::kStaticTokenPrefix).size() + kSecretChars;
  for (size_t i = at; i < kAuditTextBytesMax; i = text.find(access::kStaticTokenPrefix, i + 1)) {
    if (access::IsStaticToken(text.substr(i, size))) return absl::StrCat(text.substr(0, i), "...");
  }
  // The first two parts of a JWT are JSON objects in base64url.
  if (const size_t jwt = text.find("eyJ"); jwt < kAuditTextBytesMax) {
    if (absl::StrContains(text.substr(jwt), ".eyJ"))
      return absl::StrCat(text.substr(0, jwt), "...");
  }
  return std::string(text.substr(0, kAuditTextBytesMax));
}

std::string Dumped(const Json& value) {
  return value.dump(-1, ' ', /*ensure_ascii=*/true, Json::error_handler_t::replace);
}

Json ObjectOf(const AuditEntry& entry, NodeId node, int64_t now_ms) {
  Json object = {{"time", TimeUtil::ToString(TimeUtil::MillisecondsToTimestamp(now_ms))},
                 {"node", node.value()},
                 {"principal", Harmless(entry.principal)},
                 {"address", entry.address},
                 {"method", entry.method}};
  // With escapes, a text that is no valid name can take six times its size.
  size_t bytes = 0;
  for (const std::string& topic : entry.topics) {
    const Json name = Harmless(topic);
    bytes += Dumped(name).size();
    if (bytes > kAuditTopicsMax * kAuditTextBytesMax) break;
    if (!object.contains("topic")) object["topic"] = name;
    if (entry.topics.size() > 1) object["topics"].push_back(name);
  }
  object["decision"] = Name(entry.decision);
  object["outcome"] = entry.outcome;
  if (!entry.role.empty()) object["role"] = entry.role;
  if (!entry.reason.empty()) object["reason"] = Harmless(entry.reason);
  if (entry.validate_only) object["validate_only"] = true;
  return object;
}

bool IsNamed(const FieldDescriptor& field, std::initializer_list<absl::string_view> names) {
  return std::count(names.begin(), names.end(), field.name()) > 0;
}

// `index` is -1 unless the field is a list.
std::string TextOfValue(const Message& holder, const FieldDescriptor& field, int index) {
  const google::protobuf::Reflection& reflection = *holder.GetReflection();
  if (field.type() == FieldDescriptor::TYPE_STRING) {
    return Harmless(index < 0 ? reflection.GetString(holder, &field)
                              : reflection.GetRepeatedString(holder, &field, index));
  }
  std::string text;
  google::protobuf::TextFormat::PrintFieldValueToString(holder, &field, index, &text);
  // ACCESS_ROLE_READ of the field `role` becomes "read".
  absl::AsciiStrToLower(&text);
  const std::string kind = absl::StrCat(field.name(), "_");
  const size_t at = text.find(kind);
  return at == std::string::npos ? text : text.substr(at + kind.size());
}

class MessageDescriber {
 public:
  explicit MessageDescriber(bool only_failed) : only_failed_(only_failed) {}

  // NOLINTNEXTLINE(misc-no-recursion): no schema of a call contains itself.
  void Visit(const Message& message, std::string text) {
    const google::protobuf::Reflection& reflection = *message.GetReflection();
    std::vector<const FieldDescriptor*> fields;
    std::vector<const FieldDescriptor*> inner;
    reflection.ListFields(message, &fields);
    for (const FieldDescriptor* field : fields) {
      // These say how a call travels, and not what it does.
      if (field->type() == FieldDescriptor::TYPE_BYTES ||
          IsNamed(*field, {"timeout", "no_forward", "forwarded_by", "cluster_id", "page_token",
                           "validate_only"})) {
        continue;
      }
      if (field->message_type() == google::rpc::Status::descriptor()) {
        const auto& error =
            static_cast<const google::rpc::Status&>(reflection.GetMessage(message, field));
        return Add(absl::StrCat(text, " ", field->name(), "=", OutcomeOf(error)));
      }
      if (field->message_type() == google::protobuf::Timestamp::descriptor()) {
        const auto& time =
            static_cast<const google::protobuf::Timestamp&>(reflection.GetMessage(message, field));
        absl::StrAppend(&text, " ", field->name() == "expire_time" ? "expires" : field->name(), "=",
                        time.seconds());
      } else if (field->is_repeated() || field->message_type() != nullptr) {
        inner.push_back(field);
      } else if (IsNamed(*field,
                         {"principal", "role", "topic", "name", "partition", "key", "value"})) {
        absl::StrAppend(&text, " ", TextOfValue(message, *field, -1));
      } else {
        absl::StrAppend(&text, " ", field->name(), "=", TextOfValue(message, *field, -1));
      }
    }
    if (inner.empty() && !only_failed_ && !text.empty()) Add(text);
    for (const FieldDescriptor* field : inner) {
      const std::string start = absl::StrCat(text, " ", absl::StripSuffix(field->name(), "s"));
      if (!field->is_repeated()) {
        Visit(reflection.GetMessage(message, field), start);
        continue;
      }
      for (int i = 0; i < reflection.FieldSize(message, field); ++i) {
        if (field->message_type() != nullptr) {
          Visit(reflection.GetRepeatedMessage(message, field, i), start);
        } else if (!only_failed_) {
          Add(absl::StrCat(start, " ", TextOfValue(message, *field, i)));
        }
      }
    }
  }

  std::vector<std::string> Finish() {
    if (left_out_ > 0) texts_.push_back(absl::StrCat("and ", left_out_, " more"));
    return std::move(texts_);
  }

 private:
  // Each text begins with a blank.
  void Add(absl::string_view text) {
    if (texts_.size() < access::kChangeEntriesMax) {
      texts_.emplace_back(text.substr(1, kAuditEntryBytesMax));
    } else {
      ++left_out_;
    }
  }

  const bool only_failed_;
  std::vector<std::string> texts_;
  size_t left_out_ = 0;
};

}  // namespace

const char* Name(Decision decision) {
  if (decision == Decision::kAllow) return "allow";
  return decision == Decision::kDeny ? "deny" : "would_deny";
}

std::vector<std::string> DescribeMessage(const Message& message, bool only_failed) {
  MessageDescriber describer(only_failed);
  describer.Visit(message, "");
  return describer.Finish();
}

std::string OutcomeOf(const google::rpc::Status& status) {
  const std::optional<google::rpc::ErrorInfo> info = ErrorInfoOf(status);
  if (info.has_value()) return info->reason();
  return google::rpc::Code_Name(static_cast<google::rpc::Code>(status.code()));
}

void AuditLog::Write(const AuditEntry& entry) const {
  std::vector<Json> parts(1, ObjectOf(entry, node_, clock_.WallTimeMs()));
  const Json common = parts.front();
  size_t bytes = 0;
  for (const auto& [member, texts] : entry.lists) {
    for (const std::string& text : texts) {
      const size_t size = Dumped(text).size() + 1;
      if (bytes + size > kAuditListBytesMax) {
        parts.push_back(common);
        bytes = 0;
      }
      bytes += size;
      parts.back()[member].push_back(text);
    }
  }
  for (size_t i = 0; i < parts.size(); ++i) {
    if (parts.size() > 1) parts[i]["part"] = absl::StrCat(i + 1, "/", parts.size());
    write_line_("AUDIT " + Dumped(parts[i]));
  }
}

void AuditLog::NoteRefusal(const AuditEntry& entry) {
  // Without the port, so that a caller who connects again for each call is still the same one.
  const absl::string_view host =
      absl::string_view(entry.address).substr(0, entry.address.rfind(':'));
  std::string key = absl::StrCat(entry.principal, "\n", host, "\n", entry.method, "\n",
                                 Name(entry.decision), entry.outcome, entry.role, entry.reason);
  for (const std::string& topic : entry.topics) absl::StrAppend(&key, "\n", topic);
  const MonoTime now = clock_.Now();
  MutexLock lock(&mutex_);
  if (const auto open = windows_.find(key); open != windows_.end()) {
    ++open->second.unwritten;
  } else if (refusal_lines_.Admit(now).has_value()) {
    WriteRefusal(entry, 1);
    windows_.emplace(std::move(key), Window{entry, now + kRefusalWindow});
  } else {
    ++dropped_;
  }
}

void AuditLog::Flush() {
  const MonoTime now = clock_.Now();
  MutexLock lock(&mutex_);
  for (auto next = windows_.begin(); next != windows_.end();) {
    Window& window = next->second;
    if (now >= window.end && window.unwritten > 0 && refusal_lines_.Admit(now).has_value()) {
      WriteRefusal(window.entry, std::exchange(window.unwritten, 0));
      window.end = now + kRefusalWindow;
    }
    if (now >= window.end) dropped_ += window.unwritten;
    next = now < window.end ? std::next(next) : windows_.erase(next);
  }
}

void AuditLog::WriteRefusal(const AuditEntry& entry, uint64_t count) {
  Json object = ObjectOf(entry, node_, clock_.WallTimeMs());
  object["count"] = count;
  if (dropped_ > 0) object["dropped"] = std::exchange(dropped_, 0);
  write_line_("AUDIT " + Dumped(object));
}

}  // namespace quorum::transport
