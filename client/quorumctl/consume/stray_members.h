// Finds stray members: those that have joined Lead on a consumer group's topic under a name that is
// no input of the group. Lead keeps only members of one name apart, so a stray member may handle
// the same records as the others, and overwrite their positions.
//
// One group may have several inputs. So a name counts as an input if it is that of another topic,
// or if the group has a position under it, because ACLs may hide the topic.
//
// Thread: any. Nothing here prints.

#pragma once

#include <string>
#include <vector>

#include "client/admin.h"
#include "client/error.h"
#include "client/quorumctl/consume/group_calls.h"

namespace quorum::client::quorumctl {

// The names under which stray members have joined. `owners` is any DescribeOwners of `group`.
Result<std::vector<std::string>> FindStrayNames(const GroupCalls& calls, const Topic& group,
                                                const std::string& input, const v1::Owners& owners);

// Says what is wrong with the members of this name, and what to do.
struct StrayText {
  std::string why;
  std::string advice;
};
StrayText DescribeStrays(const std::string& name, const Topic& group, const std::string& input);

}  // namespace quorum::client::quorumctl
