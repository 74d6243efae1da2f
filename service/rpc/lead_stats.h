// LeadStats: the metrics of LeadService on one node. That service assigns partitions to writers,
// as a consumer group of Kafka does to readers.
//
// Thread: a plain value.

#pragma once

#include <cstdint>

namespace quorum {

struct LeadStats {
  // The open streams of group members and of clients that watch a group, including those that this
  // node proxies to the group's coordinator.
  uint64_t streams = 0;
  // Sums over the groups that this node coordinates and that have members. `owned` and `unowned`
  // count the partitions with and without an assigned writer.
  uint64_t groups = 0;
  uint64_t members = 0;
  uint64_t owned = 0;
  uint64_t unowned = 0;
  // How often this process has assigned a partition to a member.
  uint64_t grants = 0;
};

}  // namespace quorum
