// The texts of Consume: the position in a group's topic, an ack, and a resume token. An ack and a
// token carry all that any other node needs to go on.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorum::frontend {

// The start of a Tail. `topic_id` and `last_epoch` are 0 if they are unknown.
struct GroupPosition {
  uint64_t topic_id = 0;
  int64_t offset = 0;
  int64_t last_epoch = 0;

  // Whether a group at this position has no need of `other`. Topic ids only rise.
  bool Covers(const GroupPosition& other) const {
    return topic_id == 0 || topic_id == other.topic_id ? offset >= other.offset
                                                       : topic_id > other.topic_id;
  }
};

// The fields of a TailRequest in protobuf's JSON: {"topicId":"7","offset":"797","lastEpoch":"3"}.
std::string FormatPosition(const GroupPosition& position);
// Ignores other fields. The error says why the value is no position.
std::expected<GroupPosition, std::string> ParsePosition(const std::string& value);

// As in LeadResponse.Grant.
struct ConsumerGrant {
  uint32_t partition = 0;
  int64_t token = 0;
  int64_t leader_epoch = 0;
  int64_t producer_id = 0;
  int32_t producer_epoch = 0;

  bool operator==(const ConsumerGrant&) const = default;
};

// One batch.
struct Ack {
  uint64_t group_id = 0;
  ConsumerGrant grant;
  int64_t first_offset = 0;
  GroupPosition next;
  // The stored offset when the batch was cut.
  int64_t base_offset = 0;
};

struct Resume {
  struct Claim {
    ConsumerGrant grant;
    // With `until_end`: the partition has had its problem.
    bool is_set_aside = false;
  };
  static constexpr int64_t kUnknownEnd = INT64_MAX;

  int64_t instance = 0;
  uint64_t group_id = 0;
  // These three are those of the first stream.
  uint64_t topic_id = 0;
  uint32_t partition_count = 0;
  int64_t began_ms = 0;
  // With `until_end`, one for each of those partitions. Otherwise empty.
  std::vector<int64_t> ends = {};
  std::vector<Claim> claims = {};
};

// The parsers accept any text. They return nothing unless it belongs to this topic and group.
class ConsumeTokens {
 public:
  ConsumeTokens(absl::string_view topic, absl::string_view group);

  std::string Format(const Ack& ack) const;
  std::string Format(const Resume& resume) const;
  std::optional<Ack> ParseAck(absl::string_view text) const;
  std::optional<Resume> ParseResume(absl::string_view text) const;

 private:
  std::string ack_kind_;
  std::string resume_kind_;
};

}  // namespace quorum::frontend
