// LogService: applications append and read with it. Each call is validated, its partition is looked
// up in this node's catalog, and it is executed here or forwarded to another node.
//
// The requests of Append and AppendBatch are large, so they are read only when there is memory for
// them (budgeted_call.h).
//
// Thread: gRPC's; answers are sent from the shard threads, the workers' and gRPC's.

#pragma once

#include "quorum/v1/log.grpc.pb.h"
#include "service/transport/log/restore_checks.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

// gRPC hands Append, AppendBatch and Tail over as bytes, and the other requests as parsed messages.
using LogServiceBase =
    v1::LogService::WithRawCallbackMethod_Append<v1::LogService::WithRawCallbackMethod_AppendBatch<
        v1::LogService::WithRawCallbackMethod_Tail<v1::LogService::WithCallbackMethod_ListOffsets<
            v1::LogService::WithCallbackMethod_InitProducer<v1::LogService::WithCallbackMethod_Read<
                v1::LogService::WithCallbackMethod_UploadSnapshot<v1::LogService::Service>>>>>>>;

class LogService : public LogServiceBase {
 public:
  // `parts` must outlive the gRPC server.
  explicit LogService(ClientParts& parts);

  grpc::ServerWriteReactor<grpc::ByteBuffer>* Tail(grpc::CallbackServerContext* context,
                                                   const grpc::ByteBuffer* request) override;
  grpc::ServerUnaryReactor* ListOffsets(grpc::CallbackServerContext* context,
                                        const v1::ListOffsetsRequest* request,
                                        v1::ListOffsetsResponse* response) override;
  grpc::ServerUnaryReactor* InitProducer(grpc::CallbackServerContext* context,
                                         const v1::InitProducerRequest* request,
                                         v1::InitProducerResponse* response) override;
  grpc::ServerUnaryReactor* Read(grpc::CallbackServerContext* context,
                                 const v1::ReadRequest* request,
                                 v1::ReadResponse* response) override;
  grpc::ServerReadReactor<v1::UploadSnapshotRequest>* UploadSnapshot(
      grpc::CallbackServerContext* context, v1::UploadSnapshotResponse* response) override;

 private:
  ClientParts& parts_;
  RestoreChecks restore_checks_{parts_.limits.memory_max / 8};
};

}  // namespace quorum::transport
