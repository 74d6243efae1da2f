#include "tests/bench/etcd_client.h"

#include <chrono>
#include <utility>

#include "base/check.h"
#include "etcd/etcd_kv.grpc.pb.h"
#include "tests/bench/channels.h"
#include "tests/bench/poll.h"
#include "tests/bench/unary_caller.h"
#include "tests/bench/workload.h"

namespace quorum::bench {
namespace {

class PutCaller : public UnaryCaller<etcdserverpb::KV::Stub, etcdserverpb::PutRequest,
                                     etcdserverpb::PutResponse> {
 public:
  PutCaller(const std::shared_ptr<grpc::Channel>& channel, Duration time_max)
      : UnaryCaller(etcdserverpb::KV::NewStub(channel), time_max) {}

  uint64_t records() const override { return 1; }

 private:
  void Fill(etcdserverpb::PutRequest* request) override {
    request->set_value(RandomValue(Shape().value_bytes));
    request->set_key(KeyOf(number_++));
  }
  void Start(Async* async, grpc::ClientContext* context, const etcdserverpb::PutRequest* request,
             etcdserverpb::PutResponse* response, std::function<void(grpc::Status)> done) override {
    async->Put(context, request, response, std::move(done));
  }
  grpc::Status Judge(const etcdserverpb::PutResponse& response) override {
    if (response.header().revision() > 0) return grpc::Status::OK;
    return grpc::Status(grpc::StatusCode::INTERNAL, "a put without a revision");
  }

  uint64_t number_ = 0;
};

}  // namespace

size_t WaitForEtcdLeader(const Clock& clock, const std::vector<std::string>& addresses) {
  std::vector<std::unique_ptr<etcdserverpb::Maintenance::Stub>> members;
  for (const std::string& address : addresses) {
    members.push_back(etcdserverpb::Maintenance::NewStub(MakeChannels(address, 1)[0]));
  }
  size_t leader = 0;
  const auto has_leader = [&] {
    for (size_t i = 0; i < members.size(); ++i) {
      grpc::ClientContext context;
      SetDeadline(&context, std::chrono::seconds(5));
      etcdserverpb::StatusResponse response;
      const grpc::Status status =
          members[i]->Status(&context, etcdserverpb::StatusRequest(), &response);
      leader = i;
      if (status.ok() && response.leader() != 0 &&
          response.leader() == response.header().member_id()) {
        return true;
      }
    }
    return false;
  };
  CHECK(Poll(clock, std::chrono::milliseconds(50), std::chrono::seconds(60), has_leader))
      << "etcd has no leader";
  return leader;
}

std::unique_ptr<Caller> MakeEtcdCaller(const std::shared_ptr<grpc::Channel>& channel,
                                       Duration time_max) {
  return std::make_unique<PutCaller>(channel, time_max);
}

}  // namespace quorum::bench
