// Learn: updates the cache with what an answer says about nodes and leaders.
//
// Thread: that of the cache.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/cpp/calls/metadata_cache.h"
#include "client/error.h"
#include "quorum/v1/admin.pb.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

// For all answers without an overload below: they say nothing about nodes or leaders.
template <typename Response>
void Learn(const Response&, MetadataCache*) {}

void Learn(const PartitionName& partition, const v1::AppendResponse& response,
           MetadataCache* cache);
void Learn(const v1::ListOffsetsResponse& response, MetadataCache* cache);
void Learn(const v1::DescribeTopicResponse& response, MetadataCache* cache);
void Learn(const v1::DescribeQuorumResponse& response, MetadataCache* cache);
void Learn(const v1::DescribeClusterResponse& response, MetadataCache* cache);

// The address at which clients call the node; empty if the answer lacks it.
std::string AddressIn(const v1::DescribeClusterResponse& response, int32_t node_id);

// The error of the first failed entry in the answer; empty if none failed.
std::optional<Error> EntryError(const v1::ListOffsetsResponse& response);

}  // namespace quorum::client
