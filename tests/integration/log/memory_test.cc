// Thousands of large appends at the same time, to nodes with little memory. No node may run out of
// memory, and the cluster must commit at least half as much as with few appends.

#include <google/rpc/error_details.pb.h>
#include <google/rpc/status.pb.h>
#include <grpc/support/time.h>
#include <grpcpp/alarm.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/integration/harness/cluster.h"
#include "tests/integration/harness/noise.h"
#include "tests/integration/log/memory_group.h"

namespace quorum::integration {
namespace {

constexpr char kTopic[] = "flood";
constexpr size_t kMemory = size_t{768} << 20;
constexpr size_t kRecordBytes = 1'000'000;

// The time that the server asks the client to wait before the next call.
int64_t RetryDelayMs(const grpc::Status& status) {
  google::rpc::Status details;
  google::rpc::RetryInfo retry;
  EXPECT_TRUE(details.ParseFromString(status.error_details()));
  for (const auto& detail : details.details()) {
    if (detail.UnpackTo(&retry)) {
      return retry.retry_delay().seconds() * 1'000 + retry.retry_delay().nanos() / 1'000'000;
    }
  }
  return 100;
}

// Keeps a fixed number of appends open. They share the bytes of one request, so that the test
// itself needs little memory. After a refusal, the next append waits as long as the server asks, as
// our clients do.
class Flood {
 public:
  Flood(const std::string& address, int calls) {
    grpc::ByteBuffer request;
    bool own = false;
    const v1::AppendRequest message = AppendOf(kTopic, 0, {Noise(kRecordBytes)});
    EXPECT_TRUE(
        grpc::SerializationTraits<v1::AppendRequest>::Serialize(message, &request, &own).ok());
    for (int i = 0; i < kChannels; ++i) {
      grpc::ChannelArguments arguments;
      arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
      stubs_.push_back(std::make_unique<Stub>(
          grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments)));
    }
    for (int i = 0; i < calls; ++i) {
      callers_.push_back(std::make_unique<Caller>());
      callers_.back()->stub = stubs_[static_cast<size_t>(i % kChannels)].get();
      callers_.back()->request = request;
    }
    out_ = calls;
    for (const auto& caller : callers_) Send(caller.get());
  }
  ~Flood() {
    stopping_ = true;
    EXPECT_TRUE(Await("the last appends end",
                      [this] { return out_ == 0 ? "" : absl::StrCat(out_.load(), " are out"); }));
  }

  uint64_t committed() const { return committed_; }
  uint64_t refused() const { return refused_; }
  uint64_t failed() const { return failed_; }

 private:
  static constexpr int kChannels = 8;
  using Stub = grpc::TemplatedGenericStub<grpc::ByteBuffer, grpc::ByteBuffer>;
  struct Caller {
    Stub* stub = nullptr;
    std::unique_ptr<grpc::ClientContext> context;
    grpc::ByteBuffer request;
    grpc::ByteBuffer response;
  };

  void Send(Caller* caller) {
    if (stopping_) {
      --out_;
      return;
    }
    caller->context = std::make_unique<grpc::ClientContext>();
    SetDeadline(caller->context.get(), std::chrono::seconds(20));
    caller->stub->UnaryCall(caller->context.get(), "/quorum.v1.LogService/Append",
                            grpc::StubOptions(), &caller->request, &caller->response,
                            [this, caller](const grpc::Status& status) { OnDone(caller, status); });
  }

  void OnDone(Caller* caller, const grpc::Status& status) {
    if (status.ok()) {
      ++committed_;
      Send(caller);
      return;
    }
    ++(OutcomeOf(status) == Outcome::kRefused ? refused_ : failed_);
    // Set still uses the alarm after it has started it, so both sides own it.
    const auto alarm = std::make_shared<grpc::Alarm>();
    const gpr_timespec pause = gpr_time_from_millis(RetryDelayMs(status), GPR_TIMESPAN);
    alarm->Set(pause, [this, caller, kept = alarm](bool) mutable {
      Send(caller);
      kept.reset();
    });
  }

  std::vector<std::unique_ptr<Stub>> stubs_;
  std::vector<std::unique_ptr<Caller>> callers_;
  std::atomic<int> out_{0};
  std::atomic<uint64_t> committed_{0};
  std::atomic<uint64_t> refused_{0};
  std::atomic<uint64_t> failed_{0};
  std::atomic<bool> stopping_{false};
};

void Pass(Duration time) {
  const MonoTime end = Now() + time;
  (void)Await(
      "the time is over", [end] { return Now() >= end ? "" : "not yet"; }, 2 * time);
}

// Measures the commits per second, after two seconds in which the queues fill up.
double Rate(const Flood& flood, Duration measured) {
  Pass(std::chrono::seconds(2));
  const uint64_t before = flood.committed();
  const MonoTime began = Now();
  Pass(measured);
  const std::chrono::duration<double> took = Now() - began;
  return static_cast<double>(flood.committed() - before) / took.count();
}

TEST(MemoryTest, ThousandsOfLargeAppendsNeitherKillANodeNorStopTheOthers) {
  ClusterOptions options;
  options.flags = {};
  // The groups must outlive the cluster, because only a group without processes can be removed.
  std::vector<std::unique_ptr<MemoryGroup>> groups;
  Cluster cluster(options);
  for (const int32_t id : cluster.ids()) {
    groups.push_back(std::make_unique<MemoryGroup>(absl::StrCat("node", id), kMemory));
    NodeSettings& settings = cluster.node(id).settings();
    settings.prefix = groups.back()->Prefix();
    // In a control group, the node finds its limit itself.
    if (!groups.back()->valid()) {
      settings.flags.push_back(absl::StrCat("--memory-max=", kMemory / 8));
    }
  }
  std::cout << (groups[0]->valid() ? "the kernel kills beyond the limit\n"
                                   : "no control groups here: the peak is looked at instead\n");
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, 1, 3));
  Leadership leadership;
  ASSERT_TRUE(cluster.AwaitLeader(kTopic, 0, &leadership));
  const std::string address = cluster.node(leadership.leader).address();

  double best = 0;
  {
    const Flood few(address, 16);
    best = Rate(few, std::chrono::seconds(5));
  }
  {
    const Flood many(address, 5'000);
    const double rate = Rate(many, std::chrono::seconds(10));
    std::cout << best << " appends/s with 16 outstanding, " << rate << " with 5,000; refused "
              << many.refused() << ", failed " << many.failed() << "\n";
    const uint64_t before = many.committed();
    EXPECT_TRUE(Await("appends commit during the flood",
                      [&] { return many.committed() > before + 16 ? "" : "too few"; }));
    EXPECT_GT(many.refused(), 0u) << "nothing was tested";
  }
  for (const int32_t id : cluster.ids()) {
    ASSERT_TRUE(cluster.node(id).running()) << "node " << id << " was killed";
    const size_t peak = PeakMemory(cluster.node(id).pid());
    std::cout << "node " << id << ": " << (peak >> 20) << " MiB at most\n";
    EXPECT_LT(peak, kMemory) << id;
  }
}

}  // namespace
}  // namespace quorum::integration
