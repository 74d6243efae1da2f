#include "client/quorumctl/consume/group_search.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "client/admin.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/cpp/read/tail_cursor.h"
#include "client/kv.h"
#include "client/read.h"

namespace quorum::client::quorumctl {
namespace {

constexpr int64_t kSampleRecords = 16;
// Pages may hold only the control records of grants.
constexpr int kSamplePagesMax = 8;

// The topics that the caller may read, by name.
using ReadableTopics = std::map<std::string, const Topic*>;

// Each denied call is a line in the audit log, and many of them raise an alert.
bool MayReadTopic(const Result<v1::DescribeCallerResponse>& caller, const std::string& topic) {
  if (!caller.ok() || caller.value().access_mode() != "enforce") return true;
  if (caller.value().principal() == "node" || !caller.value().has_catalog_position()) return true;
  for (const v1::AccessGrant& grant : caller.value().grants()) {
    if (grant.role() == v1::ACCESS_ROLE_ADMIN) return true;
    if (grant.role() != v1::ACCESS_ROLE_READ && grant.role() != v1::ACCESS_ROLE_MANAGE) continue;
    absl::string_view name = grant.topic();
    if (absl::ConsumeSuffix(&name, "*") ? absl::StartsWith(topic, name) : name == topic) {
      return true;
    }
  }
  return false;
}

// A position with a topic id counts under any key, because its input may have been deleted.
bool IsPositionRecord(const v1::Record& record, const ReadableTopics& topics) {
  const bool names_topic = topics.count(record.key()) > 0;
  if (!names_topic && !absl::StartsWith(record.value(), "{\"topicId\":")) return false;
  return GroupPosition::Parse(record.value()).ok();
}

enum class PartitionSample { kEmpty, kPositions, kOtherData };

Result<PartitionSample> SamplePartition(const GroupCalls& calls, const PartitionName& partition,
                                        const ReadableTopics& topics) {
  ReadSpec spec{partition};
  spec.max_records = kSampleRecords;
  spec.linearizable = true;
  int64_t seen = 0;
  bool has_values = false;
  for (int pages = 0; pages < kSamplePagesMax && seen < kSampleRecords; ++pages) {
    Result<v1::ReadResponse> page = ReadLog(calls.client(), spec, calls.Call());
    if (!page.ok()) return page.error();
    for (v1::RecordBatch& batch : *page.value().mutable_batches()) {
      for (const TailRecord& record : TakeRecords(&batch)) {
        if (IsPositionRecord(record.record, topics)) return PartitionSample::kPositions;
        has_values = has_values || record.record.has_value();
        ++seen;
      }
    }
    if (!ContinueAfter(page.value(), &spec)) break;
  }
  return has_values ? PartitionSample::kOtherData : PartitionSample::kEmpty;
}

// The topic or its input is denied, or was deleted meanwhile.
bool IsOutOfSight(const Error& error) {
  return error.reason == v1::ERROR_REASON_ACCESS_DENIED ||
         error.reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION;
}

// The first partition that has values decides.
Result<PartitionSample> SampleTopic(const GroupCalls& calls, const Topic& topic,
                                    const ReadableTopics& topics) {
  for (uint32_t index = 0; index < topic.partition_count(); ++index) {
    Result<PartitionSample> sample = SamplePartition(calls, {topic.name(), index}, topics);
    if (!sample.ok() || sample.value() != PartitionSample::kEmpty) return sample;
  }
  return PartitionSample::kEmpty;
}

// A topic that may be a group.
struct Candidate {
  const Topic* topic = nullptr;
  PartitionSample sample = PartitionSample::kOtherData;
  // The topics that it may consume.
  std::set<std::string> names = {};
  std::vector<GroupLag> groups = {};
  std::optional<Error> error = {};
};

// An input may have a position in only one partition, so this lists them all.
void AddStoredNames(GroupCalls& calls, std::vector<Candidate>* candidates) {
  std::vector<std::pair<Candidate*, uint32_t>> places;
  for (Candidate& one : *candidates) {
    if (one.sample != PartitionSample::kPositions) continue;
    for (uint32_t i = 0; i < one.topic->partition_count(); ++i) places.emplace_back(&one, i);
  }
  std::vector<std::optional<Result<std::vector<KeyEntry>>>> listed(places.size());
  calls.ForEach(places.size(), [&](size_t at) {
    const auto [group, index] = places[at];
    const KV positions(calls.client(), group->topic->name(), KVOptions{calls.Call(), index});
    listed[at] = positions.List("", {/*keys_only=*/true});
  });
  for (size_t at = 0; at < places.size(); ++at) {
    Candidate* const group = places[at].first;
    const Result<std::vector<KeyEntry>>& entries = *listed[at];
    if (entries.ok()) {
      for (const KeyEntry& entry : entries.value()) group->names.insert(entry.key);
    } else {
      group->error = entries.error();
    }
  }
}

// The inputs of the running members that a snapshot of keys may have stopped.
Result<std::set<std::string>> InputsOfMembers(const GroupCalls& calls, const Topic& group,
                                              const ReadableTopics& topics) {
  const Result<v1::Owners> owners =
      Admin(calls.client()).DescribeOwners(group.name(), "", calls.Call());
  if (!owners.ok()) return owners.error();
  std::set<std::string> names;
  for (const std::string& name : owners.value().groups()) {
    // Any other member has a position, or is a leader whose name happens to be that of a topic.
    const auto known = topics.find(name);
    if (known == topics.end() || !IsCompacted(*known->second)) continue;
    if (!FindInputFault(*known->second, group.name()).has_value()) names.insert(name);
  }
  return names;
}

// Adds a GroupLag for each of the candidate's names that is `wanted`, or for all if that is empty.
void AddInputs(const GroupCalls& calls, const ReadableTopics& topics, const std::string& wanted,
               Candidate* candidate) {
  const Topic& group = *candidate->topic;
  for (const std::string& name : candidate->names) {
    if (!wanted.empty() && name != wanted) continue;
    if (topics.count(name) == 0 || name == group.name()) continue;
    const Result<Topic> input = Admin(calls.client()).DescribeTopic(name, calls.Call());
    if (input.ok()) {
      candidate->groups.push_back({input.value(), group});
    } else if (!IsOutOfSight(input.error())) {
      candidate->error = input.error();
      return;
    }
  }
}

}  // namespace

FoundGroups FindGroups(GroupCalls& calls, const std::string& input, const std::string& group) {
  FoundGroups found;
  const Admin admin(calls.client());
  const Result<std::vector<Topic>> listed = admin.ListTopics(/*internal=*/false, calls.Call());
  if (!listed.ok()) {
    found.failures.push_back({"", listed.error()});
    return found;
  }
  const Result<v1::DescribeCallerResponse> caller = admin.DescribeCaller(calls.Call());
  ReadableTopics topics;
  std::vector<Candidate> candidates;
  std::set<std::string> unreadable;
  for (const Topic& topic : listed.value()) {
    const bool is_wanted = group.empty() || topic.name() == group;
    const bool is_candidate = is_wanted && !FindGroupFault(topic).has_value();
    if (MayReadTopic(caller, topic.name())) {
      topics[topic.name()] = &topic;
      if (is_candidate) candidates.push_back({&topic});
    } else if (is_candidate) {
      ++found.unreadable_count;
    } else {
      unreadable.insert(topic.name());
    }
  }
  calls.ForEach(candidates.size(), [&](size_t at) {
    Candidate& one = candidates[at];
    Result<PartitionSample> sample = PartitionSample::kPositions;
    if (group.empty()) sample = SampleTopic(calls, *one.topic, topics);
    if (!sample.ok()) {
      one.error = sample.error();
    } else if (sample.value() != PartitionSample::kOtherData) {
      one.sample = sample.value();
      const Result<std::set<std::string>> names = InputsOfMembers(calls, *one.topic, topics);
      if (names.ok()) {
        one.names = names.value();
      } else {
        one.error = names.error();
      }
    }
  });
  AddStoredNames(calls, &candidates);
  calls.ForEach(candidates.size(),
                [&](size_t at) { AddInputs(calls, topics, input, &candidates[at]); });
  for (Candidate& one : candidates) {
    for (const std::string& name : one.names) found.unreadable_count += unreadable.erase(name);
    for (GroupLag& lag : one.groups) found.groups.push_back(std::move(lag));
    if (!one.error.has_value() || IsOutOfSight(*one.error)) continue;
    found.failures.push_back({one.topic->name(), *one.error});
  }
  return found;
}

}  // namespace quorum::client::quorumctl
