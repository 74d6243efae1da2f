// FakeNode: a gRPC server on 127.0.0.1 whose answers a test scripts. It serves the services
// for clients. A call without a script gets UNIMPLEMENTED, without our ErrorInfo.
// InitProducer needs no script: it gives each caller a new id. Neither do probes: all nodes show
// one cluster.
//
// Thread: scripts are set from the test's thread and run on gRPC's.

#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "google/rpc/code.pb.h"
#include "google/rpc/status.pb.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "quorum/v1/commit.grpc.pb.h"
#include "quorum/v1/key.grpc.pb.h"
#include "quorum/v1/lead.grpc.pb.h"
#include "quorum/v1/log.grpc.pb.h"

namespace quorum::client {

// The scripted answers of one call, and the requests that have arrived.
template <typename Request, typename Answer>
class Script {
 public:
  using Handler = std::function<grpc::Status(grpc::ServerContext*, const Request&, Answer)>;

  // Answers one call. Several handlers answer one after the other.
  void Then(Handler handler) {
    MutexLock lock(&mutex_);
    once_.push_back(std::move(handler));
  }

  // Answers every call for which no handler of Then is left.
  void Always(Handler handler) {
    MutexLock lock(&mutex_);
    always_ = std::move(handler);
  }

  std::vector<Request> requests() {
    MutexLock lock(&mutex_);
    return requests_;
  }

  // It only ends a test that hangs.
  static constexpr Duration kWaitMax = std::chrono::minutes(5);

  // Waits until `count` calls have arrived. Returns false if they do not arrive within kWaitMax.
  bool Await(size_t count) {
    MutexLock lock(&mutex_);
    while (requests_.size() < count) {
      if (!came_.WaitFor(&mutex_, kWaitMax)) return false;
    }
    return true;
  }

  grpc::Status Run(grpc::ServerContext* context, const Request& request, Answer answer) {
    Handler handler;
    {
      MutexLock lock(&mutex_);
      requests_.push_back(request);
      came_.NotifyAll();
      if (!once_.empty()) {
        handler = std::move(once_.front());
        once_.pop_front();
      } else {
        handler = always_;
      }
    }
    if (!handler) return grpc::Status(grpc::StatusCode::UNIMPLEMENTED, "not scripted");
    return handler(context, request, answer);
  }

 private:
  Mutex mutex_;
  CondVar came_;
  std::deque<Handler> once_ ABSL_GUARDED_BY(mutex_);
  Handler always_ ABSL_GUARDED_BY(mutex_);
  std::vector<Request> requests_ ABSL_GUARDED_BY(mutex_);
};

using TailWriter = grpc::ServerWriter<v1::TailResponse>*;
using BatchWriter = grpc::ServerWriter<v1::BatchResponse>*;
using LeadStream = grpc::ServerReaderWriter<v1::LeadResponse, v1::LeadRequest>*;
using ConsumeStream = grpc::ServerReaderWriter<v1::ConsumeResponse, v1::ConsumeRequest>*;
using TailManyStream = grpc::ServerReaderWriter<v1::TailManyResponse, v1::TailManyRequest>*;

class FakeNode {
 public:
  FakeNode();
  ~FakeNode();

  // `127.0.0.1:port`. Stays the same after Kill.
  const std::string& address() const { return address_; }

  // Ends the server: its connections break, and it refuses new ones.
  void Kill();

  // Runs one operation of a batch by its script, and returns a message with its result.
  v1::BatchResponse RunOperation(grpc::ServerContext* context, const v1::BatchRequest& request,
                                 int index);

  grpc::HealthCheckServiceInterface* health() { return server_->GetHealthCheckService(); }

  Script<v1::AppendRequest, v1::AppendResponse*> append;
  // Gets each request of AppendStream if `scripts_streams` is set. Otherwise `append` gets each of
  // the request's batches.
  Script<v1::AppendBatchRequest, v1::AppendBatchResponse*> append_stream;
  std::atomic<bool> scripts_streams{false};
  Script<v1::InitProducerRequest, v1::InitProducerResponse*> init_producer;
  Script<v1::TailRequest, TailWriter> tail;
  // Gets each request of TailMany. A status other than OK ends the stream.
  Script<v1::TailManyRequest, TailManyStream> tail_many;
  // These two get the first message of each stream.
  Script<v1::ConsumeRequest, ConsumeStream> consume;
  Script<v1::LeadRequest, LeadStream> lead;
  Script<v1::WatchOwnersRequest, grpc::ServerWriter<v1::WatchOwnersResponse>*> watch_owners;
  Script<v1::ReadRequest, v1::ReadResponse*> read;
  // Gets the first message of each upload.
  Script<v1::UploadSnapshotRequest, v1::UploadSnapshotResponse*> upload;
  Script<v1::GetRequest, v1::GetResponse*> get;
  Script<v1::ListOffsetsRequest, v1::ListOffsetsResponse*> list_offsets;
  Script<v1::CreateTopicRequest, v1::CreateTopicResponse*> create_topic;
  Script<v1::DeleteTopicRequest, v1::DeleteTopicResponse*> delete_topic;
  Script<v1::ListTopicsRequest, v1::ListTopicsResponse*> list_topics;
  Script<v1::DescribeTopicRequest, v1::DescribeTopicResponse*> describe_topic;
  Script<v1::DescribeQuorumRequest, v1::DescribeQuorumResponse*> describe_quorum;
  Script<v1::ElectLeaderRequest, v1::ElectLeaderResponse*> elect_leader;
  Script<v1::DescribeClusterRequest, v1::DescribeClusterResponse*> describe_cluster;
  // Gets the calls of DescribeCluster that have `no_forward`.
  Script<v1::DescribeClusterRequest, v1::DescribeClusterResponse*> probe;
  Script<v1::DescribeNodeRequest, v1::DescribeNodeResponse*> describe_node;
  Script<v1::SetStopNoticeRequest, v1::SetStopNoticeResponse*> set_stop_notice;
  Script<v1::AlterTopicRequest, v1::AlterTopicResponse*> alter_topic;
  Script<v1::AlterQuorumRequest, v1::AlterQuorumResponse*> alter_quorum;
  Script<v1::AddVoterRequest, v1::AddVoterResponse*> add_voter;
  Script<v1::RemoveVoterRequest, v1::RemoveVoterResponse*> remove_voter;
  Script<v1::DrainNodeRequest, v1::DrainNodeResponse*> drain_node;
  Script<v1::RemoveNodeRequest, v1::RemoveNodeResponse*> remove_node;
  Script<v1::TrimTopicRequest, v1::TrimTopicResponse*> trim_topic;
  Script<v1::UpgradeClusterRequest, v1::UpgradeClusterResponse*> upgrade_cluster;
  Script<v1::RefillReplicaRequest, v1::RefillReplicaResponse*> refill_replica;
  Script<v1::GetKeyRequest, v1::GetKeyResponse*> get_key;
  Script<v1::ListRequest, v1::ListResponse*> list;
  Script<v1::TxnRequest, v1::TxnResponse*> txn;
  Script<v1::WatchRequest, grpc::ServerWriter<v1::WatchResponse>*> watch;
  Script<v1::CommitRequest, v1::CommitResponse*> commit;
  // Without a handler of the test, it passes the operations to `get_key`, `txn` and `commit`.
  Script<v1::BatchRequest, BatchWriter> batch;
  Script<v1::LockRequest, v1::LockResponse*> key_lock;

 private:
  class Log;
  class Admin;
  class Coordinator;
  class Keys;
  class Commits;

  const std::unique_ptr<Log> log_;
  const std::unique_ptr<Admin> admin_;
  const std::unique_ptr<Coordinator> lead_;
  const std::unique_ptr<Keys> keys_;
  const std::unique_ptr<Commits> commits_;
  std::unique_ptr<grpc::Server> server_;
  std::string address_;
};

// An error in the form in which our servers send it.
struct FakeError {
  google::rpc::Code code = google::rpc::UNAVAILABLE;
  std::string reason;
  std::string message = "scripted";
  std::map<std::string, std::string> metadata = {};
  std::string domain = "quorum.v1";
  // Sent as RetryInfo, in milliseconds; 0: none.
  int64_t retry_delay_ms = 0;
};

google::rpc::Status ToRpcStatus(const FakeError& error);
grpc::Status ToStatus(const FakeError& error);

// The same with `outcome` = "refused".
FakeError AsRefused(FakeError error);

// Handlers of any call that fails.
inline auto FailWith(const FakeError& error) {
  return [error](auto...) { return ToStatus(error); };
}
inline auto FailWith(grpc::StatusCode code) {
  return [code](auto...) { return grpc::Status(code, "no details"); };
}

// Answers every call with `message`.
template <typename Request, typename Answer, typename Message>
void SetAnswer(Script<Request, Answer>& script, const Message& message) {
  script.Always([message](grpc::ServerContext*, const Request&, Answer answer) {
    *answer = message;
    return grpc::Status::OK;
  });
}

// The answer to a probe, with the addresses of the nodes 1, 2, and so on.
v1::DescribeClusterResponse ClusterOf(const std::vector<std::string>& addresses = {},
                                      uint32_t founding_number = 7);

// Waits until the client, the deadline or Kill cancels the call.
grpc::Status HangUntilCancelled(grpc::ServerContext* context);

// A handler that answers an append with this offset, leader and epoch.
std::function<grpc::Status(grpc::ServerContext*, const v1::AppendRequest&, v1::AppendResponse*)>
CommitAt(int64_t base_offset, int32_t leader_id = 1, int64_t leader_epoch = 3);

// A handler that grants or renews a lock with the token (3, 40) in the topic 7.
grpc::Status GrantLock(grpc::ServerContext* context, const v1::LockRequest& request,
                       v1::LockResponse* response);

// A message of a tail with the records from `first` to `last`. Their values are v<offset>.
v1::TailResponse RecordsMessage(int64_t first, int64_t last, int64_t high_watermark);

}  // namespace quorum::client
