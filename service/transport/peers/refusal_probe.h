// ProbeRefusal finds out whether a machine refuses connections to an address. A machine that is up
// refuses them if no process listens there, so a refusal proves that the process has ended.
//
// gRPC does not provide this. Its status has the reason only as text, which may change with each
// version, and after a failure it makes no attempt for a while. So ProbeRefusal opens a TCP
// connection of its own. If the machine is up, it answers within a round trip. A machine that is
// down, or cut off by the network, does not answer, and then nothing is known about the process.
//
// Thread: any. `done` runs exactly once, on the calling thread or on a poller. It must return
// quickly.

#pragma once

#include <functional>
#include <string>

namespace quorum::transport {

// `peer` is an address in the form of grpc::ClientContext::peer(), such as "ipv4:10.0.0.7:7101".
// `refused` is true if the connection was refused or reset at once. It is false if the connection
// lasted, if no answer came within about 0.1 s, or if `peer` is not an IP address.
void ProbeRefusal(const std::string& peer, std::function<void(bool refused)> done);

// Whether `peer` is an IP address in that form. The context of a call that never had a connection
// does not contain one.
bool IsIpPeer(const std::string& peer);

}  // namespace quorum::transport
