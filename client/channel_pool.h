// ChannelPool: one gRPC channel per address, made on first use and kept while it works.
//
// The pool tells whether a node can be reached *before* a call is sent. If a connection is lost
// after a call has left, nobody knows whether the node executed the call. So an append is sent only
// over an established connection.
//
// The channels do not retry by themselves and take no service config from DNS, because only the
// caller may decide to repeat an append. Keep-alive pings find a dead peer within 20 s. HTTP
// proxies are ignored. A message may have up to 16 MiB.
//
// A restarted pod has another IP address, and its name may be missing for a while. gRPC repeats a
// failed look-up after ever longer pauses, up to two minutes. So a channel that fails is replaced
// by a new one, which looks the name up at once.
//
// A channel keeps the TLS files from which it was made. So one whose connection has ended is
// replaced too, and the next connection presents a renewed certificate.
//
// Thread: the event loop's.

#pragma once

#include <grpcpp/channel.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "client/credentials.h"
#include "client/event_loop.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "quorum/v1/lead.grpc.pb.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/base/time.h"

namespace quorum::client {

// The stubs for the calls to one address.
struct NodeStubs {
  std::shared_ptr<grpc::Channel> channel;
  std::unique_ptr<v1::LogService::Stub> log;
  std::unique_ptr<v1::AdminService::Stub> admin;
  std::unique_ptr<v1::LeadService::Stub> lead;
};

class ChannelPool {
 public:
  // `node` is null if the address could not be reached; otherwise it is valid as long as the pool.
  // Its members may be replaced later. A call that has started keeps its channel.
  using Connected = std::function<void(NodeStubs* node)>;

  // `loop` must outlive the pool. `credentials` may be null.
  explicit ChannelPool(EventLoop& loop, std::shared_ptr<Credentials> credentials = nullptr)
      : loop_(loop), credentials_(std::move(credentials)) {}

  // Calls `connected` when the connection is established, when the first attempt to connect fails,
  // or when `time_max` has passed. If the state is known already, it calls it before it returns.
  void Connect(const std::string& address, Duration time_max, Connected connected);

  // From now on no address can be reached, and no operation is started on the loop's queue.
  void Close() { closed_ = true; }

 private:
  struct Node {
    NodeStubs stubs;
    MonoTime made_at;
    // The channel replaces one that has failed, and has not connected yet.
    bool in_doubt = false;
    bool was_ready = false;
  };

  Node& NodeAt(const std::string& address);
  void Await(Node* node, MonoTime until, Connected connected);

  EventLoop& loop_;
  const std::shared_ptr<Credentials> credentials_;
  bool closed_ = false;
  // Bounded by the addresses that MetadataCache knows.
  std::map<std::string, Node> nodes_;
};

}  // namespace quorum::client
