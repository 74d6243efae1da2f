// The traits of DescribeQuorum for PartitionRead (partition_read.h). The answer shows the quorum as
// its leader sees it (KIP-595, KIP-836).
//
// Thread: any.

#pragma once

#include "quorum/v1/admin.pb.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::frontend {

struct DescribeQuorumTraits {
  using Request = v1::DescribeQuorumRequest;
  using Response = v1::DescribeQuorumResponse;
  static constexpr bool kForCursors = false;

  static Request Forwarded(const Request& request) {
    Request common;
    common.set_stale_ok(request.stale_ok());
    return common;
  }
  static bool Fill(const ClientParts& parts, const shard::PartitionDescription& own, bool stale,
                   Response::Partition* answer);
  // Adds the addresses of the nodes.
  static void Finish(const ClientParts& parts, Response* response);
};

// Writes the name of a replica in the form that AdminService uses.
template <typename Message>
void EncodeName(const ReplicaKey& key, Message* name) {
  name->set_node_id(key.id.value());
  name->set_directory_id(key.directory.ToString());
}

}  // namespace quorum::frontend
