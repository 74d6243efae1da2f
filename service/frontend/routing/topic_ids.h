// Compares the topic id and the partitions that a client names with this node's catalog.
//
// TOPIC_REPLACED makes a client discard its offsets, so the error must be certain. Ids rise, so an
// id below the one in the catalog is certainly not the present one. A higher id has two
// explanations: this node's catalog is behind, or the id comes from another cluster, as after a
// restore. Only then the node asks the controller for the end of the catalog, and waits until it
// has read that far. A call waits like that once: a RoutedCall by itself, and others in
// ResolveTopic or ResolveTopics.
//
// Clients take UNKNOWN_TOPIC_OR_PARTITION as final too, and a topic can grow. So an index above the
// known partitions waits in the same way. So does an unknown topic, which another client may just
// have created, but only briefly: if the controller does not answer, the node denies the topic.
//
// Thread: any.

#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "base/ids.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

template <typename Message, typename = void>
struct HasTopicId : std::false_type {};
template <typename Message>
struct HasTopicId<Message, std::void_t<decltype(std::declval<Message>().has_topic_id())>>
    : std::true_type {};

// Returns the field `topic_id` of a message, if it has one and that is set.
template <typename Message>
std::optional<TopicId> TopicIdIn(const Message& message) {
  if constexpr (HasTopicId<Message>::value) {
    if (message.has_topic_id()) return TopicId(message.topic_id());
  }
  return std::nullopt;
}

// Whether this node knows the topic under a lower id than `wanted`, or without the partition.
bool IsAheadOfCatalog(const ClientParts& parts, const std::string& topic, uint32_t partition,
                      std::optional<TopicId> wanted);

// Whether this node would deny the topic although it has not asked the controller for this call.
bool MustConfirmAbsence(const ClientParts& parts, const CallOptions& options,
                        const std::string& topic);

// Calls `run` with the options for LookUp, when this node's catalog can judge the partition and
// the topic id, or when the call has no time left.
void ResolveTopic(ClientParts& parts, const CallOptions& options, const std::string& topic,
                  uint32_t partition, std::optional<TopicId> wanted,
                  std::function<void(const CallOptions&)> run);

// The same for a batch, whose entries would otherwise each ask the controller.
template <typename Request, typename Run>
void ResolveTopics(ClientParts& parts, const CallOptions& options, const Request& request,
                   Run run) {
  if (options.resolved) return run(options);
  bool lacks_topic = false;
  for (const auto& topic : request.topics()) {
    lacks_topic = lacks_topic || MustConfirmAbsence(parts, options, topic.topic());
    uint32_t highest = 0;
    for (const auto& entry : topic.partitions()) {
      if constexpr (std::is_same_v<decltype(entry), const uint32_t&>) {
        highest = std::max(highest, entry);
      } else {
        highest = std::max(highest, entry.partition());
      }
    }
    if (!IsAheadOfCatalog(parts, topic.topic(), highest, TopicIdIn(topic))) continue;
    return AwaitCurrentCatalog(parts, options, std::move(run));
  }
  if (lacks_topic) return AwaitCurrentCatalog(parts, options, std::move(run), CatalogWait::kBrief);
  run(options);
}

// Returns TOPIC_REPLACED if the topic certainly has another id than `wanted`, and
// LEADER_NOT_AVAILABLE if this node cannot tell.
std::optional<CallError> CheckTopicId(const CallOptions& options,
                                      const controller::TopicView& topic,
                                      std::optional<TopicId> wanted);

}  // namespace quorum::frontend
