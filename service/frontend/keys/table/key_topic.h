// The first steps of each call of KeyService: finding its topic, its partitions, and their
// ReadIndex.
//
// Thread: any.

#pragma once

#include <grpcpp/support/status.h>

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/format_level.h"
#include "quorum/v1/log.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/keys/table/key_tokens.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/topic_ids.h"

namespace quorum::frontend {

struct AskedTopic {
  std::string name;
  std::optional<TopicId> id;
  std::optional<uint32_t> partition;
  // The call covers all partitions, so it must not miss one that was added before it.
  bool needs_all = false;
  // For errors.
  const char* service = "KeyService";
};

template <typename Request>
AskedTopic TopicAskedBy(const Request& request, bool needs_all = false) {
  AskedTopic asked{request.topic(), TopicIdIn(request), std::nullopt, needs_all};
  if (request.has_partition()) asked.partition = request.partition();
  return asked;
}

struct KeyTopic {
  const ClientParts& parts;
  // For all further steps of the call.
  CallOptions options;
  std::shared_ptr<const controller::TopicView> view;
  // The one that the request names.
  std::optional<uint32_t> partition;

  std::expected<FoundPartition, CallError> PlaceOf(absl::string_view key) const;
  // The partitions that may have these keys, in order.
  std::expected<std::vector<uint32_t>, CallError> PartitionsOf(const KeyFilter& filter) const;
};

// Calls `found` for a compacted topic in a cluster that has the feature, and otherwise `failed`.
void FindKeyTopic(ClientParts& parts, const CallOptions& options, const AskedTopic& asked,
                  std::function<void(const KeyTopic&)> found,
                  std::function<void(const CallError&)> failed);

// A linearizable ListOffsets with the node's own rights. With OK, no entry has an error.
void AskLeaderOffsets(
    ClientParts& parts, const KeyTopic& topic, const std::vector<uint32_t>& partitions,
    std::optional<int64_t> timestamp_ms,
    std::function<void(const grpc::Status&, const v1::ListOffsetsResponse::Topic&)> done);
// AskLeaderWatermark for several partitions, with one call for each leader.
void AskLeaderWatermarks(ClientParts& parts, const KeyTopic& topic,
                         const std::vector<uint32_t>& partitions,
                         std::function<void(const grpc::Status&, std::vector<Offset>)> done);

}  // namespace quorum::frontend
