#include "client/quorumctl/cluster/status_rows.h"

#include <algorithm>
#include <array>
#include <map>
#include <tuple>
#include <utility>

#include "base/cluster/majority.h"

namespace quorum::client::quorumctl {
namespace {

// The number of partitions in one answer. It keeps the answer well below the largest message.
constexpr size_t kPartitionsPerCall = 2'000;

// The topics in groups; one call asks for each group.
Result<std::vector<std::vector<std::string>>> Questions(const Admin& admin,
                                                        const std::optional<std::string>& only,
                                                        const CallOptions& call) {
  std::vector<std::vector<std::string>> questions;
  if (only.has_value()) {
    questions.push_back({*only});
    return questions;
  }
  const auto listed = admin.ListTopics(/*internal=*/true, call);
  if (!listed.ok()) return listed.error();
  size_t room = 0;
  for (const Topic& topic : listed.value()) {
    if (questions.empty() || topic.partition_count() > room) {
      questions.emplace_back();
      room = kPartitionsPerCall;
    }
    questions.back().push_back(topic.name());
    room -= std::min<size_t>(room, topic.partition_count());
  }
  return questions;
}

StatusRow RowOf(const std::string& topic, PartitionQuorum quorum) {
  StatusRow row;
  row.partition = {topic, quorum.partition()};
  VoterCount count{static_cast<size_t>(quorum.current_voters_size()),
                   static_cast<size_t>(quorum.target_replicas_size())};
  bool all_heard = quorum.has_log_end_offset() && count.voters > 0;
  int64_t lag = 0;
  for (const auto& voter : quorum.current_voters()) {
    if (IsSound(voter)) ++count.sound;
    all_heard = all_heard && (IsSound(voter) || !WeaknessOf(voter.soundness()).empty());
    lag = std::max(lag, quorum.log_end_offset() - voter.log_end_offset());
  }
  if (all_heard) row.lag = lag;
  if (quorum.has_error() || !quorum.has_leader_id()) {
    row.state = StatusRow::State::kLeaderless;
  } else if (count.HasNoSpareVoter()) {
    row.state = StatusRow::State::kAtLastMajority;
  } else if (count.IsUnderReplicated()) {
    row.state = StatusRow::State::kShortOfVoters;
  } else if (quorum.restoring()) {
    row.state = StatusRow::State::kRestoring;
  } else if (!quorum.alarm().empty()) {
    row.state = StatusRow::State::kAlarm;
  } else if (quorum.moving()) {
    row.state = StatusRow::State::kMoving;
  } else if (!all_heard || lag > kLagMax) {
    row.state = StatusRow::State::kBehind;
  }
  row.quorum = std::move(quorum);
  return row;
}

}  // namespace

std::string WeaknessOf(v1::Soundness soundness) {
  if (soundness == v1::SOUNDNESS_NO_ROOM) return "(no-room)";
  if (soundness == v1::SOUNDNESS_FILES_LOST) return "(files-lost)";
  if (soundness == v1::SOUNDNESS_ROLLED_BACK) return "(rolled-back)";
  if (soundness == v1::SOUNDNESS_STALLED) return "(stalled)";
  if (soundness == v1::SOUNDNESS_BEHIND) return "(behind)";
  if (soundness == v1::SOUNDNESS_UNREACHABLE) return "(unreachable)";
  return "";
}

bool IsSound(const v1::DescribeQuorumResponse::ReplicaState& voter) {
  return voter.soundness() == v1::SOUNDNESS_SOUND;
}

Result<std::vector<StatusRow>> ReadRows(const Admin& admin, const std::optional<std::string>& topic,
                                        const CallOptions& call) {
  const auto questions = Questions(admin, topic, call);
  if (!questions.ok()) return questions.error();
  std::vector<StatusRow> rows;
  for (const std::vector<std::string>& topics : questions.value()) {
    auto quorums = admin.DescribeQuorums(topics, View::kLeader, call);
    if (!quorums.ok()) return quorums.error();
    for (TopicQuorums& answered : quorums.value()) {
      const std::optional<Error> error = EntryErrorOf(answered);
      // The topic was deleted in the meantime, which is not a problem.
      const bool gone = !topic.has_value() && error.has_value() &&
                        error->reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION;
      if (error.has_value() && !gone) return *error;
      AddRows(std::move(answered), &rows);
    }
  }
  SortRows(&rows);
  return rows;
}

std::optional<Error> AddAssignments(const Admin& admin, const CallOptions& call, size_t topics_max,
                                    std::vector<StatusRow>* rows) {
  std::map<std::string, Topic> topics;
  for (StatusRow& row : *rows) {
    if (row.state != StatusRow::State::kLeaderless) continue;
    if (topics.size() == topics_max && topics.count(row.partition.topic) == 0) continue;
    const auto [topic, is_new] = topics.try_emplace(row.partition.topic);
    if (is_new) {
      const Result<Topic> described = admin.DescribeTopic(row.partition.topic, call);
      if (!described.ok()) return described.error();
      topic->second = described.value();
    }
    const auto index = static_cast<int>(row.partition.index);
    if (index >= topic->second.partitions_size()) continue;
    *row.quorum.mutable_target_replicas() = topic->second.partitions(index).replicas();
  }
  return std::nullopt;
}

void AddRows(TopicQuorums topic, std::vector<StatusRow>* rows) {
  for (PartitionQuorum& quorum : *topic.mutable_partitions()) {
    rows->push_back(RowOf(topic.topic(), std::move(quorum)));
  }
}

void AddLeaders(std::vector<StatusRow> second, std::vector<StatusRow>* rows) {
  std::map<PartitionName, StatusRow*> led;
  for (StatusRow& row : second) {
    if (row.state != StatusRow::State::kLeaderless) led[row.partition] = &row;
  }
  for (StatusRow& row : *rows) {
    const auto found = led.find(row.partition);
    if (row.state == StatusRow::State::kLeaderless && found != led.end()) {
      row = std::move(*found->second);
    }
  }
  SortRows(rows);
}

void TopicSize::AddTo(Json* topic) const {
  if (!bytes.has_value()) return;
  (*topic)["sizeBytes"] = absl::StrCat(*bytes);
  (*topic)["sizeEstimated"] = estimated;
}

std::map<std::string, TopicSize> SizesOf(const std::vector<StatusRow>& rows) {
  std::map<std::string, TopicSize> sizes;
  for (const StatusRow& row : rows) {
    TopicSize& size = sizes.try_emplace(row.partition.topic, TopicSize{0}).first->second;
    if (!row.quorum.has_log_bytes()) size.bytes.reset();
    if (!size.bytes.has_value()) continue;
    *size.bytes += static_cast<uint64_t>(row.quorum.log_bytes()) + row.quorum.image().size();
    size.estimated |= row.quorum.log_bytes_estimated();
  }
  return sizes;
}

void SortRows(std::vector<StatusRow>* rows) {
  std::sort(rows->begin(), rows->end(), [](const StatusRow& a, const StatusRow& b) {
    return std::tie(a.state, a.partition) < std::tie(b.state, b.partition);
  });
}

std::string StateName(const StatusRow& row) {
  constexpr std::array kNames = {"leaderless", "last-majority", "short-of-voters", "restoring",
                                 "alarm",      "moving",        "behind",          "well"};
  static_assert(kNames.size() == static_cast<size_t>(StatusRow::State::kWell) + 1);
  return kNames.at(static_cast<size_t>(row.state));
}

}  // namespace quorum::client::quorumctl
