// KeyLeaders: hints of the nodes that lead a client's keys (docs/internals/clients.md, "Calling a
// key's leader"). A call that reaches a follower costs the nodes about twice as much. Any node
// forwards a call, so a hint may be wrong or missing.
//
// The hints stay out of MetadataCache. Its addresses are candidates for all calls and retries, and
// a client behind a proxy would wait for connections to them.
//
// Thread: the event loop's. Bounded by kTopicsMax.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/key_hash.h"
#include "base/time.h"
#include "client/error.h"
#include "quorum/v1/admin.pb.h"

namespace quorum::client {

struct ClientCore;

// The key that a call reads, or the first one that it writes.
struct CalledKey {
  std::string topic;
  // Empty: the topic's partitioner places the key.
  std::optional<uint32_t> partition;
  std::string key;
};

class KeyLeaders {
 public:
  // Both lie between two descriptions of a topic, so that rare calls cause no others.
  static constexpr int kCallsPerDescription = 100;
  static constexpr Duration kDescriptionInterval = std::chrono::seconds(1);
  // The wait after a failed description, and the time for which a node loses its hints.
  static constexpr Duration kHintPause = std::chrono::seconds(10);
  static constexpr size_t kTopicsMax = 1024;

  explicit KeyLeaders(ClientCore& core) : core_(core) {}

  // Counts a call, and returns the address of a ready connection to its leader. Empty: the call
  // goes as if there were no hints.
  std::string Hint(const CalledKey& called);
  // A hinted attempt has failed, so the node may be silent or cut off.
  void Doubt(const std::string& address);

 private:
  struct Topic {
    KeyPartitioner partitioner = KeyPartitioner::kNone;
    uint32_t partition_count = 0;
    // The leaders' addresses. Empty unless the last description has succeeded.
    std::map<uint32_t, std::string> leaders;
    int calls = 0;
    // kNever while a description is under way.
    MonoTime describe_after = MonoTime::min();
  };

  void Describe(const std::string& name);
  Topic TopicOf(const Result<v1::DescribeTopicResponse>& described) const;

  ClientCore& core_;
  std::map<std::string, Topic> topics_;
  std::map<std::string, MonoTime> doubted_until_;
};

}  // namespace quorum::client
