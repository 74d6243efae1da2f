// VoterService: the service for elections. It decodes each request, posts it to the shard of its
// lane, and sends the shard's answer.
//
// Thread: gRPC's. Short answers are sent on the threads of the shards, long ones on a thread of
// this service.

#pragma once

#include <cstddef>
#include <memory>

#include "quorum/v1/voter.pb.h"
#include "service/rpc/address_book.h"
#include "service/rpc/dispatch/service.h"
#include "service/shard/api/shard_api.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/runtime/poller_scheduler.h"

namespace quorum::transport {

class VoterService : public Service {
 public:
  // The objects behind the references must outlive the gRPC server. `memory_max` is the value of
  // --memory-max.
  VoterService(Receiver self, shard::ShardDirectory& shards, AddressBook& addresses,
               size_t memory_max = kMemoryMaxDefault);

 private:
  void UpdateVoter(const ServedCall<v1::UpdateVoterRequest, v1::UpdateVoterResponse>& call);
  // For the requests that the shard of a lane answers.
  template <typename Request, typename Response>
  void Serve(const ServedCall<Request, Response>& call);

  const Receiver self_;
  shard::ShardDirectory& shards_;
  AddressBook& addresses_;
  const std::unique_ptr<Workers> workers_ = PollerScheduler().StartWorkers(1);
};

}  // namespace quorum::transport
