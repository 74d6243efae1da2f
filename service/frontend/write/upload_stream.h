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

#include <cstddef>

#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/write/restore_checks.h"
#include "service/rpc/dispatch/request_reader.h"
#include "service/rpc/server_call.h"

namespace quorum::frontend {

// The most data in one message.
inline constexpr size_t kUploadPieceBytesMax = size_t{1} << 20;

// The arguments live until the call is done.
void ServeUpload(ClientParts& parts, RestoreChecks& checks, ServerCall& context,
                 const RequestReader& reader);

}  // namespace quorum::frontend
