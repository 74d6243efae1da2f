// The handlers of AdminService that have a file of their own. That file explains them.
//
// Thread: any. A handler finishes its call exactly once, perhaps before it returns.
#pragma once

#include "quorum/v1/admin.pb.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

// alter_quorum.cc
void ServeAlterQuorum(const ClientCall<v1::AlterQuorumRequest, v1::AlterQuorumResponse>& call);
void ServeAddVoter(const ClientCall<v1::AddVoterRequest, v1::AddVoterResponse>& call);
void ServeRemoveVoter(const ClientCall<v1::RemoveVoterRequest, v1::RemoveVoterResponse>& call);
// node_changes.cc
void ServeDrainNode(const ClientCall<v1::DrainNodeRequest, v1::DrainNodeResponse>& call);
void ServeRemoveNode(const ClientCall<v1::RemoveNodeRequest, v1::RemoveNodeResponse>& call);
// quorum_pages.cc
void ServeDescribeQuorum(
    const ClientCall<v1::DescribeQuorumRequest, v1::DescribeQuorumResponse>& call);
// Each in the file of its name.
void ServeAlterAccess(const ClientCall<v1::AlterAccessRequest, v1::AlterAccessResponse>& call);
void ServeDescribeAccess(
    const ClientCall<v1::DescribeAccessRequest, v1::DescribeAccessResponse>& call);
void ServeDescribeCluster(
    const ClientCall<v1::DescribeClusterRequest, v1::DescribeClusterResponse>& call);
void ServeElectLeader(const ClientCall<v1::ElectLeaderRequest, v1::ElectLeaderResponse>& call);
void ServeRefillReplica(
    const ClientCall<v1::RefillReplicaRequest, v1::RefillReplicaResponse>& call);
void ServeTrimTopic(const ClientCall<v1::TrimTopicRequest, v1::TrimTopicResponse>& call);

}  // namespace quorum::frontend
