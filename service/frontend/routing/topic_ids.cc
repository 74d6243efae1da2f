#include "service/frontend/routing/topic_ids.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/frontend/routing/partition_lookup.h"

namespace quorum::frontend {

std::optional<CallError> CheckTopicId(const CallOptions& options,
                                      const controller::TopicView& topic,
                                      std::optional<TopicId> wanted) {
  if (wanted.value_or(topic.id) == topic.id) return std::nullopt;
  if (topic.id < *wanted && !options.catalog_current) {
    return RetrySoon(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                     absl::StrCat("this node does not know the topic ", topic.name,
                                  " under the id ", wanted->value(),
                                  ", but its metadata may be stale: retry, or use another node"))
        .With("topic", topic.name);
  }
  return CallError(v1::ERROR_REASON_TOPIC_REPLACED,
                   absl::StrCat("the topic ", topic.name, " has the id ", topic.id.value(),
                                ", not ", wanted->value(),
                                ", so it was created again or restored: discard the offsets and "
                                "producers of the old topic"))
      .With("topic", topic.name)
      .With("topic_id", absl::StrCat(topic.id.value()));
}

bool IsAheadOfCatalog(const ClientParts& parts, const std::string& topic, uint32_t partition,
                      std::optional<TopicId> wanted) {
  const auto view = parts.catalog.FindTopic(topic);
  if (view == nullptr) return false;
  if (wanted.value_or(view->id) != view->id) return view->id < *wanted;
  return partition >= view->partitions.size() && !view->internal;
}

// A node that is still loading the catalog denies nothing (UnknownTopic).
bool MustConfirmAbsence(const ClientParts& parts, const CallOptions& options,
                        const std::string& topic) {
  return parts.catalog.FindTopic(topic) == nullptr && !topic.empty() && !options.resolved &&
         parts.catalog.CaughtUp() && !Planted(Plant::kLaggingCatalogDeniesTopic);
}

void ResolveTopic(ClientParts& parts, const CallOptions& options, const std::string& topic,
                  uint32_t partition, std::optional<TopicId> wanted,
                  std::function<void(const CallOptions&)> run) {
  const auto known = [&parts, topic] { return parts.catalog.FindTopic(topic) != nullptr; };
  AwaitCatalog(parts, options, known,
               [&parts, options, topic, partition, wanted, run = std::move(run)] {
                 // Checked first, because `parts` may be destroyed soon after a call was cancelled.
                 if (options.cancelled()) return run(options);
                 if (MustConfirmAbsence(parts, options, topic)) {
                   return AwaitCurrentCatalog(parts, options, run, CatalogWait::kBrief);
                 }
                 if (!IsAheadOfCatalog(parts, topic, partition, wanted)) return run(options);
                 AwaitCurrentCatalog(parts, options, run);
               });
}

}  // namespace quorum::frontend
