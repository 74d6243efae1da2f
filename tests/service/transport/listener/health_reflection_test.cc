// The services for health and reflection, called as tools call them. Reflection must return every
// service with all its imports.

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <grpcpp/create_channel.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "grpc/health/v1/health.grpc.pb.h"
#include "grpc/reflection/v1/reflection.grpc.pb.h"
#include "grpc/reflection/v1alpha/reflection.grpc.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/server_call.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/listener/health_service.h"
#include "service/transport/listener/reflection_service.h"

namespace quorum::transport {
namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

class HealthReflectionTest : public testing::Test {
 protected:
  void SetUp() override {
    // Makes the linker keep the schema that the tests ask for.
    ASSERT_NE(v1::AppendRequest::descriptor(), nullptr);
    auto server = GrpcServer::Start({"127.0.0.1:0"}, {&health_, &v1_, &v1alpha_});
    ASSERT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
    channel_ = grpc::CreateChannel(absl::StrCat("127.0.0.1:", server_->port()),
                                   grpc::InsecureChannelCredentials());
  }

  // Sends one request, and returns the answer.
  template <typename Stub, typename Request, typename Response>
  Response Ask(const Request& request) {
    const auto stub = Stub::NewStub(channel_);
    grpc::ClientContext context;
    const auto stream = stub->ServerReflectionInfo(&context);
    Response response;
    EXPECT_TRUE(stream->Write(request));
    EXPECT_TRUE(stream->Read(&response));
    stream->WritesDone();
    EXPECT_TRUE(stream->Finish().ok());
    return response;
  }

  // Loads the files of a symbol into an empty pool, as a tool does. That fails if one is missing.
  template <typename Stub, typename Request, typename Response>
  void ExpectComplete(const std::string& symbol) {
    Request request;
    request.set_file_containing_symbol(symbol);
    const Response response = Ask<Stub, Request, Response>(request);
    google::protobuf::DescriptorPool pool;
    const auto& files = response.file_descriptor_response().file_descriptor_proto();
    ASSERT_GT(files.size(), 0) << symbol;
    std::vector<google::protobuf::FileDescriptorProto> protos(static_cast<size_t>(files.size()));
    for (int i = files.size() - 1; i >= 0; --i) {
      ASSERT_TRUE(protos[static_cast<size_t>(i)].ParseFromString(files[i]));
      ASSERT_NE(pool.BuildFile(protos[static_cast<size_t>(i)]), nullptr);
    }
    EXPECT_NE(pool.FindFileContainingSymbol(symbol), nullptr);
    // The requested file comes first.
    EXPECT_EQ(pool.FindFileContainingSymbol(symbol)->name(), protos[0].name());
  }

  const std::vector<std::string> names_ = {"quorum.v1.LogService", "grpc.health.v1.Health"};
  HealthService health_{{"startup"}};
  ReflectionV1 v1_{names_};
  ReflectionV1Alpha v1alpha_{names_};
  std::unique_ptr<GrpcServer> server_;
  std::shared_ptr<grpc::Channel> channel_;
};

TEST_F(HealthReflectionTest, ANameHasTheStatusItWasGiven) {
  health_.Set("", true);
  health_.Set("quorum.v1.LogService", false);
  const auto stub = grpc::health::v1::Health::NewStub(channel_);
  const auto check = [&](const std::string& name, HealthCheckResponse* response) {
    grpc::ClientContext context;
    HealthCheckRequest request;
    request.set_service(name);
    return stub->Check(&context, request, response).error_code();
  };
  HealthCheckResponse response;
  EXPECT_EQ(check("startup", &response), grpc::StatusCode::OK) << "known before it is set";
  EXPECT_EQ(response.status(), HealthCheckResponse::NOT_SERVING);
  EXPECT_EQ(check("", &response), grpc::StatusCode::OK);
  EXPECT_EQ(response.status(), HealthCheckResponse::SERVING);
  EXPECT_EQ(check("quorum.v1.LogService", &response), grpc::StatusCode::OK);
  EXPECT_EQ(response.status(), HealthCheckResponse::NOT_SERVING);
  EXPECT_EQ(check("nothing", &response), grpc::StatusCode::NOT_FOUND);
  health_.Set("", false);
  EXPECT_EQ(check("", &response), grpc::StatusCode::OK);
  EXPECT_EQ(response.status(), HealthCheckResponse::NOT_SERVING);
}

TEST_F(HealthReflectionTest, AWatcherGetsEachChange) {
  const auto stub = grpc::health::v1::Health::NewStub(channel_);
  grpc::ClientContext context;
  HealthCheckRequest request;
  request.set_service("readiness");
  const auto reader = stub->Watch(&context, request);
  HealthCheckResponse response;
  ASSERT_TRUE(reader->Read(&response));
  EXPECT_EQ(response.status(), HealthCheckResponse::SERVICE_UNKNOWN);
  health_.Set("readiness", true);
  ASSERT_TRUE(reader->Read(&response));
  EXPECT_EQ(response.status(), HealthCheckResponse::SERVING);
  health_.Set("readiness", false);
  ASSERT_TRUE(reader->Read(&response));
  EXPECT_EQ(response.status(), HealthCheckResponse::NOT_SERVING);
  context.TryCancel();
  EXPECT_FALSE(reader->Read(&response));
  EXPECT_EQ(reader->Finish().error_code(), grpc::StatusCode::CANCELLED);
}

// Stands for gRPC's side of one Watch.
class WatchStream : public ServerCall {
 public:
  Duration remaining() const override { return Duration::max(); }
  std::optional<absl::string_view> Header(absl::string_view) const override { return {}; }
  size_t HeaderCount(absl::string_view) const override { return 0; }
  const CallOrigin& origin() const override { return from; }
  std::string RemoteAddress() const override { return ""; }
  bool IsCancelled() const override { return false; }
  bool IsStopping() const override { return false; }
  void AddTrailer(const char*, const std::string&) override {}
  void Keep(std::shared_ptr<void>) override {}
  void Bind(Reactor* reactor) override { watcher = reactor; }
  void Read(grpc::ByteBuffer*) override { calls += "read "; }
  void Write(grpc::ByteBuffer*) override {
    if (cancel_before_write) watcher->OnCancel();
    calls += "write ";
  }
  void WriteAndRead(grpc::ByteBuffer*, grpc::ByteBuffer*) override { calls += "write read "; }
  void Finish(const grpc::Status&) override { calls += "finish "; }
  void Close(grpc::ByteBuffer*, const grpc::Status&) override { calls += "close "; }
  void Hold() override {}
  void Release() override {}
  void Cancel() override { calls += "cancel "; }

  // The caller cancels after the watcher has decided to write, and before gRPC gets the write.
  bool cancel_before_write = false;
  CallOrigin from;
  std::string calls;
  Reactor* watcher = nullptr;
};

TEST_F(HealthReflectionTest, AWatcherThatIsCancelledDuringAWriteFinishesAfterIt) {
  HealthCheckRequest request;
  request.set_service("startup");
  WatchStream stream;
  health_.Watch(stream, request);
  Reactor* const watcher = stream.watcher;
  watcher->OnWriteDone(true);
  stream.cancel_before_write = true;
  health_.Set("startup", true);
  EXPECT_EQ(stream.calls, "write write ");
  watcher->OnWriteDone(false);
  health_.Set("startup", false);
  EXPECT_EQ(stream.calls, "write write finish ");
  watcher->OnDone();
}

TEST_F(HealthReflectionTest, AWatcherDoesNotDelayTheShutdown) {
  const auto stub = grpc::health::v1::Health::NewStub(channel_);
  grpc::ClientContext context;
  const auto reader = stub->Watch(&context, {});
  HealthCheckResponse response;
  ASSERT_TRUE(reader->Read(&response));
  server_->Shutdown(Duration::zero());
  EXPECT_FALSE(reader->Read(&response));
}

TEST_F(HealthReflectionTest, BothVersionsOfReflectionAreComplete) {
  namespace one = grpc::reflection::v1;
  namespace alpha = grpc::reflection::v1alpha;
  for (const char* symbol :
       {"quorum.v1.LogService", "quorum.v1.LogService.Append", "grpc.health.v1.Health"}) {
    ExpectComplete<one::ServerReflection, one::ServerReflectionRequest,
                   one::ServerReflectionResponse>(symbol);
    ExpectComplete<alpha::ServerReflection, alpha::ServerReflectionRequest,
                   alpha::ServerReflectionResponse>(symbol);
  }
}

TEST_F(HealthReflectionTest, JsonNamesAreIncluded) {
  namespace one = grpc::reflection::v1;
  one::ServerReflectionRequest request;
  request.set_file_by_filename("quorum/v1/log.proto");
  const auto response =
      Ask<one::ServerReflection, one::ServerReflectionRequest, one::ServerReflectionResponse>(
          request);
  google::protobuf::FileDescriptorProto file;
  ASSERT_TRUE(file.ParseFromString(response.file_descriptor_response().file_descriptor_proto(0)));
  EXPECT_EQ(file.name(), "quorum/v1/log.proto");
  bool found = false;
  for (const auto& message : file.message_type()) {
    for (const auto& field : message.field()) {
      if (field.name() == "leader_id") found = found || field.json_name() == "leaderId";
    }
  }
  EXPECT_TRUE(found);
}

TEST_F(HealthReflectionTest, ServicesAreListedAndUnknownNamesAreErrors) {
  namespace alpha = grpc::reflection::v1alpha;
  const auto ask = [this](const alpha::ServerReflectionRequest& request) {
    return Ask<alpha::ServerReflection, alpha::ServerReflectionRequest,
               alpha::ServerReflectionResponse>(request);
  };
  alpha::ServerReflectionRequest request;
  request.set_list_services("");
  alpha::ServerReflectionResponse response = ask(request);
  ASSERT_EQ(response.list_services_response().service_size(), 2);
  EXPECT_EQ(response.list_services_response().service(0).name(), "quorum.v1.LogService");
  request.set_file_containing_symbol("quorum.v1.Nothing");
  response = ask(request);
  EXPECT_EQ(response.error_response().error_code(), grpc::StatusCode::NOT_FOUND);
  EXPECT_EQ(response.original_request().file_containing_symbol(), "quorum.v1.Nothing");
  request.mutable_file_containing_extension()->set_containing_type("quorum.v1.AppendRequest");
  EXPECT_EQ(ask(request).error_response().error_code(), grpc::StatusCode::NOT_FOUND);
  EXPECT_EQ(ask({}).error_response().error_code(), grpc::StatusCode::INVALID_ARGUMENT);
}

}  // namespace
}  // namespace quorum::transport
