// AcceptGuard lets this process accept connections again after it has run out of file descriptors.
//
// The problem: accept4 fails with EMFILE when the process may not open another file. gRPC then
// leaves the client waiting, and libmicrohttpd stops accepting until one of its own connections
// ends. After some other errors, such as ENFILE, gRPC stops listening permanently, while the
// process goes on and its health probes succeed.
//
// The idea: both libraries call accept4 and accept of libc by name, and the dynamic linker looks
// for these names in the program first. So this program defines functions with these names. They
// call the kernel, and change the error into one after which the library continues. A connection
// for which there is no file descriptor is accepted with a spare one and closed at once, so that
// its client does not wait in vain.
//
// The number of connections is limited too, because the database also needs files, and the node
// must end if the database cannot open one. Nobody has to count the connections: the kernel gives
// each one the lowest free number, so a high number means that many files are open.
//
// Thread: any.

#pragma once

#include <cstdint>

namespace quorum::transport {

// Opens the spare file. GrpcServer calls this. Without a spare file, connections for which there is
// no file descriptor wait until there is one.
void GuardListeners();

// From now on a connection is closed at once if its file descriptor has this number or a higher
// one. By default there is no limit.
void SetConnectionFilesMax(int number);

// Closes a connection of the client port, and returns true, if its file descriptor lies in the last
// quarter below that limit. The quarter stays free for other nodes.
bool DropIfOverClientShare(int connection);

// Counts a connection that was closed because the node had no time for its handshake.
void CountDroppedConnection();

// Returns how many connections were closed for one of these reasons.
uint64_t DroppedConnections();

}  // namespace quorum::transport
