// Brings one piece of an upload to the leader of its partition.
//
// Each piece is routed by itself, and is forwarded as an upload of a single message. So a node that
// forwards holds no stream to the leader. A piece may be repeated, because the leader ignores bytes
// that it has.
//
// Thread: any. `done` runs exactly once, perhaps on the thread of a shard.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>

#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/write/restore_checks.h"

namespace quorum::frontend {

// The response is valid only if the status is OK.
using PieceDone = std::function<void(const grpc::Status&, const v1::UploadSnapshotResponse&)>;

// The header of `piece` has been checked, and has a size and a digest. Its position is that of the
// data, which lies inside the image.
void UploadPiece(ClientParts& parts, RestoreChecks& checks, const CallOptions& options,
                 v1::UploadSnapshotRequest piece, PieceDone done);

}  // namespace quorum::frontend
