#include "service/transport/gate/audit_log.h"

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "google/protobuf/util/time_util.h"
#include "quorum/v1/admin.pb.h"
#include "service/access/static_token.h"

namespace quorum::transport {
namespace {

using Json = nlohmann::ordered_json;
using google::protobuf::util::TimeUtil;

// No valid topic or principal is longer.
constexpr size_t kAuditTextBytesMax = 300;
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
  if (entry.validate_only) object["validate_only"] = true;
  return object;
}

std::string TextOfGrant(const v1::AccessGrant& grant) {
  const std::string role = absl::AsciiStrToLower(v1::AccessRole_Name(grant.role()));
  return absl::StrCat(Harmless(grant.principal()), " ", absl::StripPrefix(role, "access_role_"),
                      grant.topic().empty() ? "" : " ", Harmless(grant.topic()));
}

std::string TextOfQuota(const v1::PrincipalQuota& quota) {
  std::string text = Harmless(quota.principal());
  if (quota.has_write_bytes_per_second()) {
    absl::StrAppend(&text, " write_bytes_per_second=", quota.write_bytes_per_second());
  }
  if (quota.has_read_bytes_per_second()) {
    absl::StrAppend(&text, " read_bytes_per_second=", quota.read_bytes_per_second());
  }
  if (quota.has_calls_max()) absl::StrAppend(&text, " calls_max=", quota.calls_max());
  return text;
}

}  // namespace

const char* Name(Decision decision) {
  if (decision == Decision::kAllow) return "allow";
  return decision == Decision::kDeny ? "deny" : "would_deny";
}

std::vector<std::string> DescribeChanges(const v1::AlterAccessRequest& request) {
  std::vector<std::string> changes;
  const auto add = [&changes](const char* verb, const auto& list, const auto& text_of) {
    for (const auto& entry : list) changes.push_back(absl::StrCat(verb, " ", text_of(entry)));
  };
  add("put_grant", request.put_grants(), TextOfGrant);
  add("delete_grant", request.delete_grants(), TextOfGrant);
  add("put_token", request.put_tokens(), [](const v1::StaticToken& token) {
    if (!token.has_expire_time()) return Harmless(token.name());
    return absl::StrCat(Harmless(token.name()), " expires=", token.expire_time().seconds());
  });
  add("delete_token", request.delete_tokens(), Harmless);
  add("put_quota", request.put_quotas(), TextOfQuota);
  add("delete_quota", request.delete_quotas(), Harmless);
  add("put_topic_quota", request.put_topic_quotas(), [](const v1::TopicQuota& quota) {
    return absl::StrCat(Harmless(quota.topic()), " partitions_max=", quota.partitions_max());
  });
  add("delete_topic_quota", request.delete_topic_quotas(), Harmless);
  return changes;
}

void AuditLog::Write(const AuditEntry& entry) const {
  std::vector<Json> parts(1, ObjectOf(entry, node_, clock_.WallTimeMs()));
  const Json common = parts.front();
  size_t bytes = 0;
  for (const std::string& change : entry.changes) {
    const size_t size = Dumped(change).size() + 1;
    if (bytes + size > kAuditChangeBytesMax) {
      parts.push_back(common);
      bytes = 0;
    }
    bytes += size;
    parts.back()["changes"].push_back(change);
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
                                 Name(entry.decision), entry.outcome, entry.role);
  for (const std::string& topic : entry.topics) absl::StrAppend(&key, "\n", topic);
  const MonoTime now = clock_.Now();
  MutexLock lock(&mutex_);
  if (const auto open = windows_.find(key); open != windows_.end()) {
    ++open->second.unwritten;
  } else if (TakeLine(now)) {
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
    if (now >= window.end && window.unwritten > 0 && TakeLine(now)) {
      WriteRefusal(window.entry, std::exchange(window.unwritten, 0));
      window.end = now + kRefusalWindow;
    }
    if (now >= window.end) dropped_ += window.unwritten;
    next = now < window.end ? std::next(next) : windows_.erase(next);
  }
}

bool AuditLog::TakeLine(MonoTime now) {
  if (now >= second_end_) {
    second_end_ = now + std::chrono::seconds(1);
    lines_left_ = kRefusalLinesPerSecond;
  }
  if (lines_left_ == 0) return false;
  --lines_left_;
  return true;
}

void AuditLog::WriteRefusal(const AuditEntry& entry, uint64_t count) {
  Json object = ObjectOf(entry, node_, clock_.WallTimeMs());
  object["count"] = count;
  if (dropped_ > 0) object["dropped"] = std::exchange(dropped_, 0);
  write_line_("AUDIT " + Dumped(object));
}

}  // namespace quorum::transport
