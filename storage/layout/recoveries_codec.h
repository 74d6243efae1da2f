// The node record `recoveries`: the message Recoveries of storage.proto, as a value of
// value_codec.h.
//
// Thread: pure functions.

#pragma once

#include "base/generation.h"
#include "storage/layout/image.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

void EncodeRecoveries(const RecoveryReport& recoveries, OperationSink* sink);

// The report is empty if the store has no such record.
FatalOr<RecoveryReport> ReadRecoveries(const Image& image);

}  // namespace quorum::storage
