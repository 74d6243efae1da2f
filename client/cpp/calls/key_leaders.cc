#include "client/cpp/calls/key_leaders.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "client/cpp/calls/calls.h"
#include "client/partitioner.h"

namespace quorum::client {

std::string KeyLeaders::Hint(const CalledKey& called) {
  if (!core_.pool.has_several_nodes()) return "";
  if (topics_.size() >= kTopicsMax && topics_.count(called.topic) == 0) {
    topics_.erase(topics_.begin());
  }
  const MonoTime now = core_.loop.Now();
  Topic& topic = topics_[called.topic];
  topic.calls = std::min(topic.calls + 1, kCallsPerDescription);
  if (topic.calls == kCallsPerDescription && now >= topic.describe_after) {
    topic.describe_after = kNever;
    // Posted, because a call that fails at once would replace `topic`.
    core_.loop.Post([this, name = called.topic] { Describe(name); });
  }
  if (topic.partition_count == 0) return "";
  const auto leader = topic.leaders.find(called.partition.value_or(
      PartitionUnder(topic.partitioner, called.key, topic.partition_count)));
  if (leader == topic.leaders.end()) return "";
  const std::string& address = leader->second;
  const auto doubt = doubted_until_.find(address);
  if (doubt != doubted_until_.end() && now < doubt->second) return "";
  return core_.cache.Admits(address, now) && core_.pool.IsReady(address) ? address : "";
}

void KeyLeaders::Doubt(const std::string& address) {
  doubted_until_[address] = core_.loop.Now() + kHintPause;
}

// A failure is not reported, because the calls work without a description.
void KeyLeaders::Describe(const std::string& name) {
  CallSettings settings;
  settings.options.timeout = core_.options.attempt_timeout;
  settings.may_repeat = [] { return false; };
  v1::DescribeTopicRequest request;
  request.set_name(name);
  auto steps = StepsOf<v1::DescribeTopicRequest, v1::DescribeTopicResponse>(
      [this, name](const Result<v1::DescribeTopicResponse>& described) {
        const auto topic = topics_.find(name);
        if (topic != topics_.end()) topic->second = TopicOf(described);
      });
  std::make_shared<UnaryCall<v1::DescribeTopicRequest, v1::DescribeTopicResponse>>(
      core_, std::move(settings), std::move(request), std::move(steps))
      ->Start();
}

KeyLeaders::Topic KeyLeaders::TopicOf(const Result<v1::DescribeTopicResponse>& described) const {
  Topic topic;
  topic.describe_after = core_.loop.Now() + (described.ok() ? kDescriptionInterval : kHintPause);
  if (!described.ok()) return topic;
  const v1::TopicDescription& description = described.value().topic();
  topic.partitioner = PartitionerOf(description);
  topic.partition_count = description.partition_count();
  for (const auto& partition : description.partitions()) {
    std::string address = core_.pool.AddressOf(partition.leader_id());
    if (!address.empty()) topic.leaders[partition.partition()] = std::move(address);
  }
  return topic;
}

}  // namespace quorum::client
