// VoterService: the service for elections. It decodes each request, posts it to the shard of its
// lane, and sends the shard's answer.
//
// Thread: gRPC's. Short answers are sent on the threads of the shards, long ones on a thread of
// this service.

#pragma once

#include <utility>

#include "quorum/v1/voter.grpc.pb.h"
#include "service/shard/api/shard_api.h"
#include "service/transport/common/address_book.h"
#include "service/transport/common/workers.h"
#include "service/transport/peers/envelope_codec.h"

namespace quorum::transport {

class VoterService : public v1::VoterService::CallbackService {
 public:
  // The objects behind the references must outlive the gRPC server.
  VoterService(Receiver self, shard::ShardDirectory& shards, AddressBook& addresses)
      : self_(std::move(self)), shards_(shards), addresses_(addresses) {}

  grpc::ServerUnaryReactor* Vote(grpc::CallbackServerContext* context,
                                 const v1::VoteRequest* request,
                                 v1::VoteResponse* response) override;
  grpc::ServerUnaryReactor* BeginQuorumEpoch(grpc::CallbackServerContext* context,
                                             const v1::BeginQuorumEpochRequest* request,
                                             v1::BeginQuorumEpochResponse* response) override;
  grpc::ServerUnaryReactor* EndQuorumEpoch(grpc::CallbackServerContext* context,
                                           const v1::EndQuorumEpochRequest* request,
                                           v1::EndQuorumEpochResponse* response) override;
  grpc::ServerUnaryReactor* UpdateVoter(grpc::CallbackServerContext* context,
                                        const v1::UpdateVoterRequest* request,
                                        v1::UpdateVoterResponse* response) override;

 private:
  template <typename Request, typename Response>
  grpc::ServerUnaryReactor* Serve(grpc::CallbackServerContext* context, const Request& request,
                                  Response* response);

  const Receiver self_;
  shard::ShardDirectory& shards_;
  AddressBook& addresses_;
  Workers workers_{1};
};

}  // namespace quorum::transport
