// The members of a group and their partitions, as the group coordinator knows them, for
// DescribeOwners, WatchOwners and metrics.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "service/lead/values.h"

namespace quorum::lead {

// All lists are sorted.
struct Owners {
  struct Member {
    std::string id;
    std::string address;
    std::vector<Holding> partitions;
    std::vector<uint32_t> standby;
    bool disconnected = false;
    bool leaving = false;
  };
  std::vector<Member> members;
  std::vector<uint32_t> unowned;
  // All groups of the topic that have members.
  std::vector<std::string> groups;
};

// Sums over the groups that have members.
struct GroupCounts {
  size_t groups = 0;
  size_t members = 0;
  size_t owned = 0;
  size_t unowned = 0;
};

}  // namespace quorum::lead
