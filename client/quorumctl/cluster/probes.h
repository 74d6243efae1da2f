// Probes: read and set the stop notices of single nodes. A stop notice announces that a node is
// about to stop, so that two do not stop together. The client library is not used, because it would
// fail over to another node.
//
// An advertised address may lead to another cluster, for example behind a tunnel. Its node counts
// as down and gets no stop notice.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <string>

#include "client/admin.h"
#include "client/quorumctl/cli/sockets.h"
#include "client/quorumctl/cluster/stop_verdict.h"

namespace quorum::client::quorumctl {

// Asks all nodes at the same time for their stop notices (service/server/health/stop_notice.h).
// Leaves out `self` and the drained nodes. With `direct` it uses the peer ports, because the caller
// is then usually a node, which has no ACL role on a client port.
PeerStopView AskPeers(const ClusterDescription& cluster, int32_t self,
                      const ClientOptions& options);

// Returns an empty report unless that node answers at the address.
v1::DescribeNodeResponse ReportOfNode(const std::string& address, int32_t node,
                                      const ClientOptions& options);

// Sets the stop notice of the node whose HTTP port is `http`. `stage` is none, wanted or begun.
enum class NoticeResult { kYes, kUnsupported, kDenied, kRefused, kSilent };
NoticeResult SetStopNotice(const std::string& http, const std::string& stage);
// The same with the SetStopNotice RPC, which a secured node checks against its ACLs.
NoticeResult CallStopNotice(const ClusterDescription& cluster, const std::string& address,
                            int32_t node, const std::string& stage, const ClientOptions& options);

}  // namespace quorum::client::quorumctl
