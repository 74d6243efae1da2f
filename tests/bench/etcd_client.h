// Callers for etcd, which use its own gRPC API. They probe it after its leader was killed, in the
// same way as Quorum is probed.
//
// Thread: as Caller; the other functions block.

#pragma once

#include <grpcpp/channel.h>

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "base/time.h"
#include "tests/bench/caller.h"

namespace quorum::bench {

// Waits until a member leads, and returns the index of its address. Ends the process after 60 s
// without one.
size_t WaitForEtcdLeader(const Clock& clock, const std::vector<std::string>& addresses);

// Makes a caller of Put.
std::unique_ptr<Caller> MakeEtcdCaller(const std::shared_ptr<grpc::Channel>& channel,
                                       Duration time_max);

}  // namespace quorum::bench
