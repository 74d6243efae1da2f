#include "service/transport/clients/topic_ids.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "service/transport/clients/leader_watermark.h"
#include "service/transport/common/run_after.h"

namespace quorum::transport {

namespace {

constexpr Duration kPause = std::chrono::milliseconds(10);
// A catalog without a quorum must not use up the time of the other entries of a call.
constexpr Duration kWaitMax = std::chrono::seconds(3);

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

void AwaitPosition(ClientParts& parts, const CallOptions& options, Offset position,
                   const std::function<void(bool)>& done) {
  if (options.cancelled()) return done(false);
  if (parts.catalog.Position() >= position) return done(true);
  if (parts.clock.Now() + kPause >= options.deadline) return done(false);
  RunAfter(kPause,
           [&parts, options, position, done] { AwaitPosition(parts, options, position, done); });
}

}  // namespace

bool IsAheadOfCatalog(const ClientParts& parts, const std::string& topic,
                      std::optional<TopicId> wanted) {
  if (!wanted.has_value()) return false;
  const auto view = parts.catalog.FindTopic(topic);
  return view != nullptr && view->id < *wanted;
}

void AwaitCurrentCatalog(ClientParts& parts, const CallOptions& options,
                         std::function<void(const CallOptions&)> run) {
  if (options.forwarded) return run(options);
  CallOptions shorter = options;
  shorter.deadline = std::min(options.deadline, parts.clock.Now() + kWaitMax);
  // The timer takes the call off the thread of a shard, on which the leader may have answered.
  const auto done = [options, run = std::move(run)](bool current) {
    CallOptions settled = options;
    settled.catalog_current = current;
    RunAfter(Duration::zero(), [run, settled] { run(settled); });
  };
  AskLeaderWatermark(parts, shorter, "__metadata", kMetadataPartition,
                     [&parts, shorter, done](const grpc::Status& status, Offset end) {
                       if (!status.ok()) return done(false);
                       AwaitPosition(parts, shorter, end, done);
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
