#include "service/frontend/routing/topic_ids.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"

namespace quorum::transport {

namespace {

std::optional<CallError> Compare(const CallOptions& options, const std::string& topic,
                                 TopicId known, TopicId wanted) {
  if (known == wanted) return std::nullopt;
  if (known < wanted && !options.catalog_current) {
    return CallError(
               v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
               absl::StrCat("this node does not know the topic ", topic, " under the id ",
                            wanted.value(),
                            ", but its catalog may be behind: ask again, or ask another node"))
        .With("topic", topic)
        .WithRetryAfter(std::chrono::milliseconds(100));
  }
  return CallError(v1::ERROR_REASON_TOPIC_REPLACED,
                   absl::StrCat("the topic ", topic, " has the id ", known.value(), ", not ",
                                wanted.value(),
                                ", so it was created again or restored: discard the offsets and "
                                "producers of the old topic"))
      .With("topic", topic)
      .With("topic_id", absl::StrCat(known.value()));
}

}  // namespace

bool IsAheadOfCatalog(const ClientParts& parts, const std::string& topic,
                      std::optional<TopicId> wanted) {
  if (!wanted.has_value()) return false;
  const auto view = parts.catalog.FindTopic(topic);
  return view != nullptr && view->id < *wanted;
}

void ResolveTopic(ClientParts& parts, const CallOptions& options, const std::string& topic,
                  std::optional<TopicId> wanted, std::function<void(const CallOptions&)> run) {
  const auto known = [&parts, topic] { return parts.catalog.FindTopic(topic) != nullptr; };
  AwaitCatalog(parts, options, known, [&parts, options, topic, wanted, run = std::move(run)] {
    // Checked first, because `parts` may be destroyed soon after a call was cancelled.
    if (options.cancelled() || !IsAheadOfCatalog(parts, topic, wanted)) return run(options);
    AwaitCurrentCatalog(parts, options, run);
  });
}

std::optional<CallError> CheckTopicId(const CallOptions& options,
                                      const controller::TopicView& topic,
                                      std::optional<TopicId> wanted) {
  if (!wanted.has_value()) return std::nullopt;
  return Compare(options, topic.name, topic.id, *wanted);
}

std::variant<FoundPartition, CallError> WithTopicId(const ClientParts& parts,
                                                    const CallOptions& options,
                                                    const std::string& topic,
                                                    std::optional<TopicId> wanted,
                                                    std::variant<FoundPartition, CallError> found) {
  if (!wanted.has_value()) return found;
  std::optional<CallError> error;
  if (const auto* place = std::get_if<FoundPartition>(&found)) {
    error = Compare(options, topic, place->id.topic, *wanted);
  } else if (const auto view = parts.catalog.FindTopic(topic); view != nullptr) {
    // The new topic may have fewer partitions than the old one.
    error = CheckTopicId(options, *view, wanted);
  }
  if (error.has_value()) return *std::move(error);
  return found;
}

}  // namespace quorum::transport
