// ObserverService: the service for replication and discovery. Followers and observers replicate
// with Fetch. Programs that only read may call it too, without an envelope. The answers of Fetch
// are written as bytes, without parsing their records (fetch_answer_codec.h).
//
// Thread: gRPC's; answers are sent from the shard threads and the controller's.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <cstddef>
#include <memory>

#include "base/time.h"
#include "quorum/v1/observer.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/rpc/address_book.h"
#include "service/rpc/dispatch/service.h"
#include "service/rpc/leader_hints.h"
#include "service/shard/api/shard_api.h"
#include "service/transport/peers/dial_back.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/peers/voter_margin.h"
#include "service/transport/runtime/poller_scheduler.h"

namespace quorum::transport {

class ObserverService : public Service {
 public:
  struct Parts {
    shard::ShardDirectory& shards;
    const controller::CatalogView& catalog;
    controller::ControllerApi& controller;
    const LeaderHints& hints;
    const Clock& clock;
    AddressBook& addresses;
  };

  // The objects that `parts` refer to must outlive the gRPC server. `incarnation` is that of this
  // process. `memory_max` is the value of --memory-max.
  ObserverService(Receiver self, Incarnation incarnation, const Parts& parts,
                  size_t memory_max = kMemoryMaxDefault);

 private:
  // Only a stream can carry several responses to one request.
  template <bool kOnStream>
  void Fetch(const ServedCall<v1::FetchRequest, grpc::ByteBuffer>& call);
  void FetchSnapshot(const ServedCall<v1::FetchSnapshotRequest, v1::FetchSnapshotResponse>& call);
  void Metadata(const ServedCall<v1::MetadataRequest, v1::MetadataResponse>& call);
  void DiscoverBrokers(
      const ServedCall<v1::DiscoverBrokersRequest, v1::DiscoverBrokersResponse>& call);
  void RegisterBroker(
      const ServedCall<v1::RegisterBrokerRequest, v1::RegisterBrokerResponse>& call);

  const Receiver self_;
  const Incarnation incarnation_;
  const Parts parts_;
  DialBackServer dial_backs_{self_.cluster_id, parts_.addresses};
  const std::unique_ptr<Workers> workers_ = PollerScheduler().StartWorkers(1);
  // Copies the pieces of snapshots and lists topics, so that no shard, poller or Fetch waits.
  const std::unique_ptr<Workers> slow_workers_ = PollerScheduler().StartWorkers(1);
};

}  // namespace quorum::transport
