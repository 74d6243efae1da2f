// The traits of ListOffsets for PartitionRead (partition_read.h).

#pragma once

#include <algorithm>

#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {

struct ListOffsetsTraits {
  using Request = v1::ListOffsetsRequest;
  using Response = v1::ListOffsetsResponse;
  static constexpr bool kForCursors = true;

  // The request without its topics, as another node gets it.
  static Request Forwarded(const Request& request) {
    Request common;
    common.set_stale_ok(request.stale_ok());
    common.set_linearizable(request.linearizable());
    if (request.has_timestamp_ms()) common.set_timestamp_ms(request.timestamp_ms());
    return common;
  }

  // A new leader does not know the latest offset before it has committed a record in its epoch.
  static bool Fill(const ClientParts& parts, const shard::PartitionDescription& own, bool stale,
                   Response::Partition* answer) {
    if (own.quarantine.has_value() || (stale && own.loading)) return false;
    if (stale && IsOutsider(parts, own)) return false;
    if (!stale && !own.high_watermark.has_value()) return false;
    answer->set_earliest_offset(own.image.end.value());
    answer->set_latest_offset(
        std::max(own.high_watermark.value_or(own.exposed), own.image.end).value());
    if (own.as_of.has_value()) EncodeDuration(*own.as_of, answer->mutable_as_of());
    if (own.hint.epoch > Epoch(0)) answer->set_leader_epoch(own.hint.epoch.value());
    if (own.hint.leader.has_value()) answer->set_leader_id(own.hint.leader->id.value());
    answer->set_stale(stale);
    if (own.complete_since_ms > 0)
      EncodeTime(*own.complete_since_ms, answer->mutable_complete_since());
    return true;
  }

  static void Finish(const ClientParts& /*parts*/, Response* /*response*/) {}
};

}  // namespace quorum::frontend
