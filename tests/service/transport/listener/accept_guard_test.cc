// A server that ran out of file descriptors must accept connections again when it has some.

#include "service/transport/listener/accept_guard.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <grpc/support/time.h>
#include <grpcpp/create_channel.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <climits>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "grpc/health/v1/health.grpc.pb.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/listener/health_service.h"

namespace quorum::transport {
namespace {

class AcceptGuardTest : public testing::Test {
 protected:
  AcceptGuardTest() {
    GrpcServerOptions options;
    options.address = "127.0.0.1:0";
    auto started = GrpcServer::Start(options, {&health_});
    EXPECT_TRUE(started.ok()) << started.status();
    // No call is made here. Its channel would close its file some time later, in the middle of a
    // test, and the test needs a fixed number of free files.
    server_ = *std::move(started);
  }
  ~AcceptGuardTest() override { SetConnectionFilesMax(INT_MAX); }

  // Whether the server answers a call over a new connection.
  bool Answers() {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    const auto channel = grpc::CreateCustomChannel(absl::StrCat("127.0.0.1:", server_->port()),
                                                   grpc::InsecureChannelCredentials(), arguments);
    grpc::ClientContext context;
    context.set_deadline(gpr_time_from_seconds(10, GPR_TIMESPAN));
    context.set_wait_for_ready(true);
    grpc::health::v1::HealthCheckResponse response;
    return grpc::health::v1::Health::NewStub(channel)->Check(&context, {}, &response).ok();
  }

  // Connects existing sockets, because the process cannot open new ones in this test.
  void Connect(const std::vector<int>& sockets) const {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(static_cast<uint16_t>(server_->port()));
    for (const int file : sockets) {
      ASSERT_EQ(connect(file, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    }
  }

  static std::vector<int> MakeSockets(int count) {
    std::vector<int> sockets;
    for (int i = 0; i < count; ++i) sockets.push_back(socket(AF_INET, SOCK_STREAM, 0));
    return sockets;
  }

  // An HTTP/2 server sends the first bytes. If it closes the connection at once, nothing arrives.
  static void ExpectDropped(const std::vector<int>& sockets) {
    for (const int file : sockets) {
      char byte = 0;
      EXPECT_LE(recv(file, &byte, 1, 0), 0);
    }
    // Closed only now, because the server could use the file descriptors that become free.
    for (const int file : sockets) close(file);
  }

  // Returns the lowest file descriptor that is not in use.
  static int FreeFile() {
    const int file = open("/dev/null", O_RDONLY);
    close(file);
    return file;
  }

  HealthService health_{{""}};
  std::unique_ptr<GrpcServer> server_;
};

TEST_F(AcceptGuardTest, AServerThatRanOutOfFilesAcceptsAgain) {
  const uint64_t dropped = DroppedConnections();
  const std::vector<int> sockets = MakeSockets(5);
  rlimit before;
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit none = before;
  none.rlim_cur = static_cast<rlim_t>(FreeFile());
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  Connect(sockets);
  ExpectDropped(sockets);
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_GE(DroppedConnections(), dropped + 1);
  EXPECT_TRUE(Answers());
}

TEST_F(AcceptGuardTest, ConnectionsLeaveFilesForTheRest) {
  const uint64_t dropped = DroppedConnections();
  const std::vector<int> sockets = MakeSockets(5);
  // Below every file. With the lowest free one as the limit, a connection would get in whenever
  // gRPC closes a file of an earlier test.
  SetConnectionFilesMax(0);
  Connect(sockets);
  ExpectDropped(sockets);
  EXPECT_EQ(DroppedConnections(), dropped + 5);
  SetConnectionFilesMax(INT_MAX);
  EXPECT_TRUE(Answers());
}

}  // namespace
}  // namespace quorum::transport
