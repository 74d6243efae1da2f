// Compares the topic id that a client names with the one in this node's catalog.
//
// TOPIC_REPLACED makes a client discard its offsets, so the error must be certain. Ids rise, so an
// id below the one in the catalog is certainly not the present one. A higher id has two
// explanations: this node's catalog is behind, or the id comes from another cluster, as after a
// restore. Only then the node asks the controller for the end of the catalog, and waits until it
// has read that far. A call waits like that once: a RoutedCall by itself, and others in
// ResolveTopic or ResolveTopics.
//
// Thread: any.

#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "service/base/ids.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_error.h"

namespace quorum::transport {

// Returns the field `topic_id` of a message, if it is set.
template <typename Message>
std::optional<TopicId> TopicIdIn(const Message& message) {
  if (!message.has_topic_id()) return std::nullopt;
  return TopicId(message.topic_id());
}

// Whether this node knows the topic under a lower id than `wanted`.
bool IsAheadOfCatalog(const ClientParts& parts, const std::string& topic,
                      std::optional<TopicId> wanted);

// Calls `run` with the options for CheckTopicId, when this node's catalog can judge the topic and
// its id, or when the call has no time left.
void ResolveTopic(ClientParts& parts, const CallOptions& options, const std::string& topic,
                  std::optional<TopicId> wanted, std::function<void(const CallOptions&)> run);

// The same for the ids of a batch, whose entries would otherwise each ask the controller.
template <typename Request, typename Run>
void ResolveTopics(ClientParts& parts, const CallOptions& options, const Request& request,
                   Run run) {
  for (const auto& topic : request.topics()) {
    if (!IsAheadOfCatalog(parts, topic.topic(), TopicIdIn(topic))) continue;
    return AwaitCurrentCatalog(parts, options, std::move(run));
  }
  run(options);
}

// Returns TOPIC_REPLACED if the topic certainly has another id than `wanted`, and
// LEADER_NOT_AVAILABLE if this node cannot tell.
std::optional<CallError> CheckTopicId(const CallOptions& options,
                                      const controller::TopicView& topic,
                                      std::optional<TopicId> wanted);

// Returns `found`, the result of a lookup in `topic`, unless the topic has another id than
// `wanted`.
std::variant<FoundPartition, CallError> WithTopicId(const ClientParts& parts,
                                                    const CallOptions& options,
                                                    const std::string& topic,
                                                    std::optional<TopicId> wanted,
                                                    std::variant<FoundPartition, CallError> found);

}  // namespace quorum::transport
