#include "service/transport/peers/refusal_probe.h"

#include <arpa/inet.h>
#include <grpcpp/generic/callback_generic_service.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/server_posix.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/prng.h"
#include "service/rpc/address_book.h"
#include "service/transport/peers/grpc_peer_transport.h"
#include "service/transport/runtime/peer_channels.h"
#include "service/transport/runtime/poller_scheduler.h"
#include "tests/service/transport/common/fakes.h"
#include "tests/service/transport/common/random_messages.h"

namespace quorum::transport {
namespace {

// Listens on a port of this machine until Close.
class Listener {
 public:
  explicit Listener(int backlog = 8) : descriptor_(socket(AF_INET, SOCK_STREAM, 0)) {
    address_.sin_family = AF_INET;
    address_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address_);
    auto* generic = reinterpret_cast<sockaddr*>(&address_);
    PCHECK(bind(descriptor_, generic, size) == 0 && listen(descriptor_, backlog) == 0 &&
           getsockname(descriptor_, generic, &size) == 0);
  }
  ~Listener() { Close(); }

  int Accept() const { return accept4(descriptor_, nullptr, nullptr, SOCK_NONBLOCK); }
  void Close() {
    if (descriptor_ >= 0) close(descriptor_);
    descriptor_ = -1;
  }
  const sockaddr_in& address() const { return address_; }
  std::string port() const { return absl::StrCat(ntohs(address_.sin_port)); }

 private:
  int descriptor_;
  sockaddr_in address_{};
};

// Begins to connect, and does not wait for the result.
class Connection {
 public:
  explicit Connection(const sockaddr_in& to)
      : descriptor_(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)) {
    (void)connect(descriptor_, reinterpret_cast<const sockaddr*>(&to), sizeof(to));
  }
  ~Connection() { close(descriptor_); }

 private:
  const int descriptor_;
};

bool IsRefused(const std::string& peer) {
  Latch answered;
  bool refused = false;
  ProbeRefusal(peer, [&](bool result) {
    refused = result;
    answered.Set();
  });
  EXPECT_TRUE(answered.Wait());
  return refused;
}

TEST(RefusalProbeTest, TellsAListeningProcessFromNone) {
  Listener listener;
  const std::string peer = absl::StrCat("ipv4:127.0.0.1:", listener.port());
  EXPECT_FALSE(IsRefused(peer));
  listener.Close();
  EXPECT_TRUE(IsRefused(peer));
}

// The probe starts on the poller that also runs its timers, so the listener closes before they
// fire.
TEST(RefusalProbeTest, AListenerThatClosesBeforeItAcceptsRefuses) {
  Listener listener;
  Latch answered;
  Latch closed;
  PollerScheduler().RunAfter(Duration::zero(), [&] {
    ProbeRefusal(absl::StrCat("ipv4:127.0.0.1:", listener.port()), [&](bool refused) {
      EXPECT_TRUE(refused);
      answered.Set();
    });
    listener.Close();
    closed.Set();
  });
  ASSERT_TRUE(answered.Wait() && closed.Wait());
}

// Fails each call as gRPC does on a connection that is closing.
class ClosingService : public grpc::CallbackGenericService {
 public:
  grpc::ServerGenericBidiReactor* CreateReactor(
      grpc::GenericCallbackServerContext* /*context*/) override {
    struct Reactor : grpc::ServerGenericBidiReactor {
      Reactor() { Finish({grpc::StatusCode::UNAVAILABLE, "Transport closed"}); }
      void OnDone() override { delete this; }
    };
    return new Reactor;
  }
};

TEST(RefusalProbeTest, AFetchThatIsRetriedOnTheClosingConnectionFindsTheRefusal) {
  ClosingService closing;
  const auto server =
      grpc::ServerBuilder().RegisterCallbackGenericService(&closing).BuildAndStart();
  Listener listener;
  AddressBook addresses;
  addresses.Learn(At(2, absl::StrCat("127.0.0.1:", listener.port())));
  PeerChannels channels(addresses);
  GrpcPeerTransport transport(channels);
  Prng prng(1);
  shard::LaneRequest request{RandomEnvelope(&prng), shard::FetchBatch{}};
  request.envelope.to.key = TestReceiver().self;
  const auto fetch = [&] {
    const auto failure = std::make_shared<std::promise<raft::PeerFailure>>();
    transport.Send(request, std::chrono::seconds(20), [failure](const shard::PeerResult& result) {
      failure->set_value(result.failure);
    });
    return failure->get_future();
  };
  std::future<raft::PeerFailure> first = fetch();
  grpc::AddInsecureChannelFromFd(server.get(), listener.Accept());
  EXPECT_EQ(first.get(), raft::PeerFailure::kConnectionBroke);
  EXPECT_EQ(fetch().get(), raft::PeerFailure::kConnectionBroke) << "the process still listens";
  listener.Close();
  EXPECT_EQ(fetch().get(), raft::PeerFailure::kRefused);
}

// If the queue of a listener is full, Linux does not answer new connections. So this looks like a
// machine that is down or cut off.
TEST(RefusalProbeTest, AnAddressThatDoesNotAnswerIsNotRefused) {
  const Listener listener(0);
  std::vector<std::unique_ptr<Connection>> queued;
  for (int i = 0; i < 8; ++i) queued.push_back(std::make_unique<Connection>(listener.address()));
  EXPECT_FALSE(IsRefused(absl::StrCat("ipv4:127.0.0.1:", listener.port())));
}

TEST(RefusalProbeTest, UnderstandsAddressesAsGrpcNamesThem) {
  EXPECT_TRUE(IsIpPeer("ipv4:10.0.0.7:7101"));
  EXPECT_TRUE(IsIpPeer("ipv6:[::1]:7101"));
  EXPECT_TRUE(IsIpPeer("ipv6:%5B2001:db8::7%5D:7101"));
  for (const char* other :
       {"", "unknown", "localhost:7101", "127.0.0.1:7101", "unix:/run/quorum", "ipv4:host:7101",
        "ipv4:10.0.0.7", "ipv4:10.0.0.7:0", "ipv4:10.0.0.7:70000", "ipv6:::1:7101", "ipv6:[::1]"}) {
    EXPECT_FALSE(IsIpPeer(other)) << other;
    EXPECT_FALSE(IsRefused(other)) << other;
  }
}

}  // namespace
}  // namespace quorum::transport
