// Serves UploadSnapshot: reads the messages of the client, and passes each on to the leader
// (upload_piece.h).
//
//   header -> ask the leader for its position -> [ data -> store ]* -> answer
//
// Back-pressure: the next message is read only after the leader has stored the last one, so one
// message at a time is in memory. A client that sends nothing for ClientLimits::wait_max loses its
// call, and earlier if appends need its memory. It loses no stored byte.
//
// Thread: gRPC's and the workers'.

#pragma once

#include <grpcpp/server_context.h>
#include <grpcpp/support/server_callback.h>

#include <cstddef>

#include "quorum/v1/log.pb.h"
#include "service/transport/entrance/request_parser.h"
#include "service/transport/log/restore_checks.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

// The most data in one message.
inline constexpr size_t kUploadPieceBytesMax = size_t{1} << 20;

// Returns the reactor for gRPC. The other arguments live until that reactor is done.
grpc::ServerReadReactor<grpc::ByteBuffer>* ServeUpload(ClientParts& parts, RestoreChecks& checks,
                                                       grpc::CallbackServerContext& context,
                                                       const RequestParser& parser,
                                                       v1::UploadSnapshotResponse* response);

}  // namespace quorum::transport
