// ObserverService: the service for replication and discovery. Followers and observers replicate
// with Fetch. Programs that only read may call it too, without an envelope. The answers of Fetch
// are written as bytes, without parsing their records (fetch_answer_codec.h).
//
// Thread: gRPC's; answers are sent from the shard threads and the controller's.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <cstddef>

#include "quorum/v1/observer.pb.h"
#include "service/base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/shard/api/shard_api.h"
#include "service/transport/common/address_book.h"
#include "service/transport/common/leader_hints.h"
#include "service/transport/common/workers.h"
#include "service/transport/entrance/service.h"
#include "service/transport/peers/dial_back.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/peers/voter_margin.h"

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
  grpc::ServerUnaryReactor* Fetch(grpc::CallbackServerContext* context,
                                  const v1::FetchRequest* request, grpc::ByteBuffer* response);
  grpc::ServerUnaryReactor* FetchSnapshot(grpc::CallbackServerContext* context,
                                          const v1::FetchSnapshotRequest* request,
                                          v1::FetchSnapshotResponse* response);
  grpc::ServerUnaryReactor* Metadata(grpc::CallbackServerContext* context,
                                     const v1::MetadataRequest* request,
                                     v1::MetadataResponse* response);
  grpc::ServerUnaryReactor* DiscoverBrokers(grpc::CallbackServerContext* context,
                                            const v1::DiscoverBrokersRequest* request,
                                            v1::DiscoverBrokersResponse* response);
  grpc::ServerUnaryReactor* RegisterBroker(grpc::CallbackServerContext* context,
                                           const v1::RegisterBrokerRequest* request,
                                           v1::RegisterBrokerResponse* response);

  const Receiver self_;
  const Incarnation incarnation_;
  const Parts parts_;
  DialBackServer dial_backs_{self_.cluster_id, parts_.addresses};
  Workers workers_{1};
  // Copies the pieces of snapshots, so that neither a shard nor a Fetch waits for that.
  Workers snapshot_workers_{1};
};

}  // namespace quorum::transport
