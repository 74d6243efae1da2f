// FindGroups: finds consumer groups whose names are not known.
//
// No node knows which topics are groups. A group is a compacted topic without a partitioner, and
// has a position under the name of each input. List would make the nodes load the keys of every
// such topic. So the search reads a few records of the first partition that has any, and lists the
// topic only if one of them is a position.
//
// A member stores no position while a snapshot of keys stops it. So the inputs of running members
// count too.
//
// Thread: any. Nothing here prints.

#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "client/error.h"
#include "client/quorumctl/consume/group_calls.h"
#include "client/quorumctl/consume/group_lag.h"

namespace quorum::client::quorumctl {

struct FoundGroups {
  struct Failure {
    // The topic that may be a group; empty if the topics could not be listed.
    std::string topic;
    Error error;
  };

  // Sorted by group, and then by input. They are not measured yet.
  std::vector<GroupLag> groups;
  std::vector<Failure> failures;
  // The topics that are inputs or may be groups, but that the caller may not read.
  size_t unreadable_count = 0;
};

// An empty `input` or `group` stands for any. Topics that the caller may not read are skipped.
FoundGroups FindGroups(GroupCalls& calls, const std::string& input = "",
                       const std::string& group = "");

}  // namespace quorum::client::quorumctl
