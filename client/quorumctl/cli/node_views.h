// NodeViews: queries nodes individually for their local state: applied metadata, certificates and
// the caller's permissions. With --direct, only the bootstrap addresses may be called.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/admin.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

// The node's address for clients, or with `peer` that for other nodes. Empty if it has none.
std::string AddressOf(const ClusterDescription::Node& node, bool peer);

// Waits up to 2 s until each live node has applied the metadata log below `position`, and warns of
// those that have not. With --direct it does nothing.
void AwaitNodes(const ClusterDescription& cluster, int64_t position, const Session& session);

// Warns if the caller or a live node has a certificate in the last fifth of its lifetime. With
// --direct it asks only one node, and without TLS none.
void WarnOfExpiringCertificates(const ClusterDescription& cluster, const Session& session);

// The DescribeNode responses that live nodes send within a second. With --direct it asks only one
// node.
std::vector<v1::DescribeNodeResponse> ReportsOfNodes(const ClusterDescription& cluster,
                                                     const Session& session);

// False only if the caller is known to see all topics.
bool MayHideTopics(const Session& session);

// The topics without internal ones, for a command that must cover them all. It is a denial if the
// caller's ACL entries hide some.
Result<std::vector<Topic>> ListEveryTopic(const Session& session);

}  // namespace quorum::client::quorumctl
