// The handlers of the read RPCs: Read (one page of a partition), Tail (a streaming read of a
// partition) and TailMany (many Tails multiplexed on one stream).
//
// Thread: a poller.

#pragma once

#include <functional>

#include "quorum/v1/log.pb.h"
#include "service/frontend/read/partition_tail.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_service.h"
#include "service/rpc/dispatch/request_reader.h"
#include "service/rpc/server_call.h"

namespace quorum::frontend {

// range_read.cc
void ServeRead(ReadParts& shared, const ClientCall<v1::ReadRequest, v1::ReadResponse>& served);
// The same for a part of this node, with the node's own rights. `done` runs on a worker, in turn
// with the bulk work of other topics, unless the read has failed. The request must have `topic_id`.
void ReadPage(ReadParts& shared, CallOptions options, v1::ReadRequest request,
              std::function<void(const grpc::Status&, const v1::ReadResponse&)> done);
// tail_stream.cc
void ServeTail(ReadParts& shared, const v1::TailRequest& request, const CallOptions& options);
// tail_many.cc
void ServeTailMany(ReadParts& shared, ServerCall& call, const RequestReader& reader);

}  // namespace quorum::frontend
