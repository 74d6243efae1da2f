// Puppet: a false node, which lets a test send messages to a real node that no real node would
// send.
//
// A node accepts peer messages only from members of its cluster, and many of them only while it
// leads. So the puppet takes the place of a voter that does not run. It listens at the address of
// that voter and grants every vote, so that the real node is elected. The test then calls the real
// node in the name of the puppet.
//
//   Puppet puppet(&node2);
//   v1::Envelope envelope = puppet.EnvelopeTo(node1);
//
// Thread: the test's main thread. The puppet answers calls on threads of gRPC.

#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <memory>
#include <string>

#include "quorum/v1/common.pb.h"
#include "quorum/v1/voter.grpc.pb.h"
#include "tests/integration/harness/node.h"

namespace quorum::integration {

// Converts a directory id from text to its 16 bytes.
std::string DirectoryBytes(const std::string& text);

class Puppet {
 public:
  // Takes the place of `node`, which must be a voter and must not run.
  explicit Puppet(const Node& node);
  ~Puppet();

  v1::PeerIdentity Identity() const;
  // The envelope of a request from the puppet to `receiver`, for lane 0.
  v1::Envelope EnvelopeTo(const Node& receiver) const;

  // The number of votes that the puppet has granted, without pre-votes.
  int votes() const { return votes_; }

 private:
  class Voter;

  const Node& node_;
  std::atomic<int> votes_{0};
  std::unique_ptr<Voter> voter_;
  std::unique_ptr<grpc::Server> server_;
};

}  // namespace quorum::integration
