#include "service/frontend/keys/table/key_topic.h"

#include <cstddef>
#include <expected>
#include <numeric>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "base/plant.h"
#include "service/frontend/read/list_offsets.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/leader_watermark.h"
#include "service/frontend/routing/partition_read.h"
#include "service/frontend/routing/routed_call.h"

namespace quorum::frontend {
namespace {

// Each one costs a watch a tail, and a place in each token.
constexpr size_t kPrefixPartitionsMax = 256;

std::optional<CallError> CheckKeyTopic(const KeyTopic& topic, const AskedTopic& asked) {
  const ClientParts& parts = topic.parts;
  if (topic.view == nullptr) return UnknownTopic(parts, asked.name);
  if (auto error = CheckTopicId(topic.options, *topic.view, asked.id)) return error;
  if (asked.partition.value_or(0) >= topic.view->partitions.size()) {
    return UnknownPartition(asked.name, asked.partition.value_or(0),
                            topic.options.catalog_current || topic.view->internal);
  }
  if (topic.view->policy.kind == CleanupPolicy::Kind::kCompact) return std::nullopt;
  return CallError(v1::ERROR_REASON_WRONG_CLEANUP_POLICY,
                   absl::StrCat(asked.service, " needs a topic with cleanup.policy=compact, and ",
                                asked.name, " has none: ", kCreateKeyTopic,
                                "; TTLs and locks need --leases, or also key.leases=true"));
}

// Whether newer metadata could change the result of the call.
bool MayBeOutdated(const ClientParts& parts, const AskedTopic& asked) {
  const auto view = parts.catalog.FindTopic(asked.name);
  return view == nullptr ||
         IsAheadOfCatalog(parts, asked.name, asked.partition.value_or(0), asked.id) ||
         (asked.needs_all && !asked.partition.has_value() && !view->policy.hashes_keys());
}

// Whether all keys with this prefix have one first component. `acme` also matches `acme2/db`.
bool IsInOnePartition(const CleanupPolicy& policy, absl::string_view prefix) {
  return policy.partitioner == KeyPartitioner::kPrefix &&
         (FirstComponent(prefix).size() < prefix.size() ||
          (Planted(Plant::kOpenComponentHasOnePartition) && !prefix.empty()));
}

}  // namespace

std::expected<FoundPartition, CallError> KeyTopic::PlaceOf(absl::string_view key) const {
  const auto count = static_cast<uint32_t>(view->partitions.size());
  if (!partition.has_value() && count > 1 && !view->policy.hashes_keys()) {
    return std::unexpected(InvalidField(
        "partition",
        absl::StrCat("is required, because the topic has ", count,
                     " partitions and no key.partitioner: name one (in quorumctl, as in ",
                     view->name, ":0). A topic with a partitioner needs none: ", kCreateKeyTopic)));
  }
  const uint32_t index = partition.value_or(PartitionOfKey(view->policy.partitioner, key, count));
  auto found = LookUp(parts, options, view->name, index, view->id);
  if (!found) return found;
  if (auto error = CheckKeyPlace(*found, "partition", key))
    return std::unexpected(*std::move(error));
  return found;
}

std::expected<std::vector<uint32_t>, CallError> KeyTopic::PartitionsOf(
    const KeyFilter& filter) const {
  if (filter.exact || (!partition.has_value() && IsInOnePartition(view->policy, filter.text))) {
    const auto found = PlaceOf(filter.text);
    if (!found) return std::unexpected(found.error());
    return std::vector<uint32_t>{found->id.index};
  }
  if (partition.has_value()) return std::vector<uint32_t>{*partition};
  if (view->partitions.size() > kPrefixPartitionsMax) {
    return std::unexpected(
        InvalidField("partition", absl::StrCat("is required, because the topic has more than ",
                                               kPrefixPartitionsMax, " partitions")));
  }
  std::vector<uint32_t> all(view->partitions.size());
  std::iota(all.begin(), all.end(), 0);
  return all;
}

void FindKeyTopic(ClientParts& parts, const CallOptions& options, const AskedTopic& asked,
                  std::function<void(const KeyTopic&)> found,
                  std::function<void(const CallError&)> failed) {
  if (asked.name.empty()) return failed(InvalidField("topic", "is required"));
  const auto check = [&parts, asked, found = std::move(found),
                      failed = std::move(failed)](const CallOptions& resolved) {
    // Checked first, because `parts` may be destroyed soon after a call was cancelled.
    if (resolved.cancelled()) return failed(RoutedCall::Cancelled());
    const KeyTopic topic{parts, resolved, parts.catalog.FindTopic(asked.name), asked.partition};
    const std::optional<CallError> error = CheckKeyTopic(topic, asked);
    if (error.has_value()) {
      failed(*error);
    } else {
      found(topic);
    }
  };
  const auto known = [&parts, asked] { return parts.catalog.FindTopic(asked.name) != nullptr; };
  AwaitCatalog(parts, options, known, [&parts, options, asked, check] {
    if (options.cancelled() || !MayBeOutdated(parts, asked)) return check(options);
    AwaitCurrentCatalog(parts, options, check, CatalogWait::kBrief);
  });
}

void AskLeaderWatermarks(ClientParts& parts, const KeyTopic& topic,
                         const std::vector<uint32_t>& partitions,
                         std::function<void(const grpc::Status&, std::vector<Offset>)> done) {
  const controller::TopicView& view = *topic.view;
  if (partitions.size() == 1) {
    return AskLeaderWatermark(
        parts, topic.options, view.name, {view.id, partitions[0]},
        [done](const grpc::Status& status, Offset watermark) { done(status, {watermark}); });
  }
  AskLeaderOffsets(parts, topic, partitions, std::nullopt,
                   [done](const grpc::Status& status, const auto& answer) {
                     std::vector<Offset> watermarks;
                     for (const auto& entry : answer.partitions())
                       watermarks.emplace_back(entry.latest_offset());
                     done(status, std::move(watermarks));
                   });
}

void AskLeaderOffsets(
    ClientParts& parts, const KeyTopic& topic, const std::vector<uint32_t>& partitions,
    std::optional<int64_t> timestamp_ms,
    std::function<void(const grpc::Status&, const v1::ListOffsetsResponse::Topic&)> done) {
  const controller::TopicView& view = *topic.view;
  const auto call = std::make_shared<std::pair<v1::ListOffsetsRequest, v1::ListOffsetsResponse>>();
  call->first.set_linearizable(true);
  if (timestamp_ms.has_value()) call->first.set_timestamp_ms(*timestamp_ms);
  v1::ListOffsetsRequest::Topic* asked = call->first.add_topics();
  asked->set_topic(view.name);
  asked->set_topic_id(view.id.value());
  asked->mutable_partitions()->Add(partitions.begin(), partitions.end());
  CallOptions own = topic.options;
  own.caller = nullptr;
  own.may_forward = true;
  own.forwarded = false;
  ReadPartitions<ListOffsetsTraits>(parts, call->first, own, &call->second, [call, done] {
    const v1::ListOffsetsResponse::Topic& answer = call->second.topics(0);
    if (answer.has_error()) return done(StatusOf(answer.error()), {});
    for (const v1::ListOffsetsResponse::Partition& entry : answer.partitions()) {
      if (entry.has_error()) return done(StatusOf(entry.error()), {});
    }
    done(grpc::Status::OK, answer);
  });
}

}  // namespace quorum::frontend
