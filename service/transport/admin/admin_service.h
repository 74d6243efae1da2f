// AdminService: operators manage topics, quorums and the cluster with it. The controller makes the
// changes, the leader of a partition answers questions about it, and this node's catalog answers
// the rest.
//
// Thread: gRPC's; answers are sent from the shard threads, the controller's and gRPC's.

#pragma once

#include "quorum/v1/admin.grpc.pb.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

class AdminService : public v1::AdminService::CallbackService {
 public:
  // `parts` must outlive the gRPC server.
  explicit AdminService(ClientParts& parts) : parts_(parts) {}

  grpc::ServerUnaryReactor* CreateTopic(grpc::CallbackServerContext* context,
                                        const v1::CreateTopicRequest* request,
                                        v1::CreateTopicResponse* response) override;
  grpc::ServerUnaryReactor* DeleteTopic(grpc::CallbackServerContext* context,
                                        const v1::DeleteTopicRequest* request,
                                        v1::DeleteTopicResponse* response) override;
  grpc::ServerUnaryReactor* AlterTopic(grpc::CallbackServerContext* context,
                                       const v1::AlterTopicRequest* request,
                                       v1::AlterTopicResponse* response) override;
  grpc::ServerUnaryReactor* TrimTopic(grpc::CallbackServerContext* context,
                                      const v1::TrimTopicRequest* request,
                                      v1::TrimTopicResponse* response) override;
  grpc::ServerUnaryReactor* ListTopics(grpc::CallbackServerContext* context,
                                       const v1::ListTopicsRequest* request,
                                       v1::ListTopicsResponse* response) override;
  grpc::ServerUnaryReactor* DescribeTopic(grpc::CallbackServerContext* context,
                                          const v1::DescribeTopicRequest* request,
                                          v1::DescribeTopicResponse* response) override;
  grpc::ServerUnaryReactor* DescribeQuorum(grpc::CallbackServerContext* context,
                                           const v1::DescribeQuorumRequest* request,
                                           v1::DescribeQuorumResponse* response) override;
  grpc::ServerUnaryReactor* AlterQuorum(grpc::CallbackServerContext* context,
                                        const v1::AlterQuorumRequest* request,
                                        v1::AlterQuorumResponse* response) override;
  grpc::ServerUnaryReactor* AddVoter(grpc::CallbackServerContext* context,
                                     const v1::AddVoterRequest* request,
                                     v1::AddVoterResponse* response) override;
  grpc::ServerUnaryReactor* RemoveVoter(grpc::CallbackServerContext* context,
                                        const v1::RemoveVoterRequest* request,
                                        v1::RemoveVoterResponse* response) override;
  grpc::ServerUnaryReactor* DrainNode(grpc::CallbackServerContext* context,
                                      const v1::DrainNodeRequest* request,
                                      v1::DrainNodeResponse* response) override;
  grpc::ServerUnaryReactor* RemoveNode(grpc::CallbackServerContext* context,
                                       const v1::RemoveNodeRequest* request,
                                       v1::RemoveNodeResponse* response) override;
  grpc::ServerUnaryReactor* ElectLeader(grpc::CallbackServerContext* context,
                                        const v1::ElectLeaderRequest* request,
                                        v1::ElectLeaderResponse* response) override;
  grpc::ServerUnaryReactor* DescribeCluster(grpc::CallbackServerContext* context,
                                            const v1::DescribeClusterRequest* request,
                                            v1::DescribeClusterResponse* response) override;
  grpc::ServerUnaryReactor* UpgradeCluster(grpc::CallbackServerContext* context,
                                           const v1::UpgradeClusterRequest* request,
                                           v1::UpgradeClusterResponse* response) override;
  grpc::ServerUnaryReactor* RefillReplica(grpc::CallbackServerContext* context,
                                          const v1::RefillReplicaRequest* request,
                                          v1::RefillReplicaResponse* response) override;
  grpc::ServerUnaryReactor* AllocateProducerIds(grpc::CallbackServerContext* context,
                                                const v1::AllocateProducerIdsRequest* request,
                                                v1::AllocateProducerIdsResponse* response) override;

 private:
  ClientParts& parts_;
};

}  // namespace quorum::transport
