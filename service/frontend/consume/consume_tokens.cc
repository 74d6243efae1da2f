#include "service/frontend/consume/consume_tokens.h"

#include <google/protobuf/util/json_util.h>

#include <cstddef>
#include <span>

#include "absl/strings/str_cat.h"
#include "base/ids.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/number_token.h"

namespace quorum::frontend {
namespace {

constexpr size_t kGrantNumbers = 5;
constexpr size_t kAckNumbers = kGrantNumbers + 6;
constexpr size_t kResumeHeadNumbers = 6;

void AddGrant(const ConsumerGrant& grant, std::vector<int64_t>* numbers) {
  numbers->insert(numbers->end(), {grant.partition, grant.token, grant.leader_epoch,
                                   grant.producer_id, grant.producer_epoch});
}

ConsumerGrant GrantIn(std::span<const int64_t> n) {
  return {static_cast<uint32_t>(n[0]), n[1], n[2], n[3], static_cast<int32_t>(n[4] & INT32_MAX)};
}

bool IsInRange(const GroupPosition& position) {
  return position.offset >= 0 && position.offset < kOffsetLimit.value() &&
         position.last_epoch >= 0 && position.last_epoch < kEpochLimit.value();
}

}  // namespace

std::string FormatPosition(const GroupPosition& position) {
  std::string json = "{";
  if (position.topic_id > 0) absl::StrAppend(&json, R"("topicId":")", position.topic_id, R"(",)");
  absl::StrAppend(&json, R"("offset":")", position.offset, "\"");
  if (position.last_epoch > 0)
    absl::StrAppend(&json, R"(,"lastEpoch":")", position.last_epoch, "\"");
  return json + "}";
}

std::expected<GroupPosition, std::string> ParsePosition(const std::string& value) {
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  v1::TailRequest start;
  if (!google::protobuf::util::JsonStringToMessage(value, &start, options).ok()) {
    return std::unexpected(
        "it is no JSON object with whole numbers in topicId, offset and lastEpoch");
  }
  if (!start.has_offset()) return std::unexpected("it has no offset");
  const GroupPosition position{start.topic_id(), start.offset(), start.last_epoch()};
  if (IsInRange(position)) return position;
  return std::unexpected("offset and lastEpoch must be from 0 to 2^62 - 1");
}

ConsumeTokens::ConsumeTokens(absl::string_view topic, absl::string_view group)
    : ack_kind_(TokenKindOf("a", absl::StrCat(topic, " ", group))),
      resume_kind_(TokenKindOf("c", absl::StrCat(topic, " ", group))) {}

std::string ConsumeTokens::Format(const Ack& ack) const {
  std::vector<int64_t> numbers{static_cast<int64_t>(ack.group_id),
                               ack.first_offset,
                               static_cast<int64_t>(ack.next.topic_id),
                               ack.next.offset,
                               ack.next.last_epoch,
                               ack.base_offset};
  AddGrant(ack.grant, &numbers);
  return FormatNumbers(ack_kind_, numbers);
}

std::optional<Ack> ConsumeTokens::ParseAck(absl::string_view text) const {
  const auto numbers = ParseNumbers(text, ack_kind_, kAckNumbers);
  if (!numbers.has_value()) return std::nullopt;
  const std::span<const int64_t> n = *numbers;
  const Ack ack{static_cast<uint64_t>(n[0]),
                GrantIn(n.subspan(6)),
                n[1],
                {static_cast<uint64_t>(n[2]), n[3], n[4]},
                n[5]};
  return IsInRange(ack.next) ? std::optional(ack) : std::nullopt;
}

std::string ConsumeTokens::Format(const Resume& resume) const {
  std::vector<int64_t> numbers{resume.instance,
                               static_cast<int64_t>(resume.group_id),
                               static_cast<int64_t>(resume.topic_id),
                               resume.partition_count,
                               resume.began_ms,
                               static_cast<int64_t>(resume.claims.size())};
  for (const Resume::Claim& claim : resume.claims) {
    AddGrant(claim.grant, &numbers);
    numbers.push_back(claim.is_set_aside ? 1 : 0);
  }
  numbers.insert(numbers.end(), resume.ends.begin(), resume.ends.end());
  return FormatNumbers(resume_kind_, numbers);
}

std::optional<Resume> ConsumeTokens::ParseResume(absl::string_view text) const {
  const auto numbers = ParseNumbers(text, resume_kind_, kResumeHeadNumbers);
  if (!numbers.has_value()) return std::nullopt;
  std::span<const int64_t> n = *numbers;
  Resume resume{n[0], static_cast<uint64_t>(n[1]), static_cast<uint64_t>(n[2]),
                static_cast<uint32_t>(n[3]), n[4]};
  int64_t claims = n[5];
  for (n = n.subspan(kResumeHeadNumbers); claims > 0; --claims, n = n.subspan(kGrantNumbers + 1)) {
    if (n.size() <= kGrantNumbers) return std::nullopt;
    resume.claims.push_back({GrantIn(n), n[kGrantNumbers] != 0});
  }
  if (!n.empty() && n.size() != resume.partition_count) return std::nullopt;
  resume.ends.assign(n.begin(), n.end());
  return resume;
}

}  // namespace quorum::frontend
