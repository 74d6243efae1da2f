#include "tests/client/fake_node.h"

#include <atomic>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "google/rpc/error_details.pb.h"

namespace quorum::client {

namespace {

v1::AppendRequest RequestOfBatch(const v1::AppendBatchRequest::Topic& topic,
                                 const v1::AppendBatchRequest::Partition& batch) {
  v1::AppendRequest request;
  request.set_topic(topic.topic());
  if (topic.has_topic_id()) request.set_topic_id(topic.topic_id());
  request.set_partition(batch.partition());
  *request.mutable_records() = batch.records();
  if (batch.has_leader_epoch()) request.set_leader_epoch(batch.leader_epoch());
  if (batch.has_expected_offset()) request.set_expected_offset(batch.expected_offset());
  *request.mutable_producer() = batch.producer();
  request.set_same_keys(batch.same_keys());
  return request;
}

v1::AppendBatchResponse::Committed CommitOfBatch(const v1::AppendResponse& response) {
  v1::AppendBatchResponse::Committed committed;
  if (response.has_base_offset()) committed.set_base_offset(response.base_offset());
  if (response.has_leader_epoch()) committed.set_leader_epoch(response.leader_epoch());
  if (response.has_leader_id()) committed.set_leader_id(response.leader_id());
  if (response.has_topic_id()) committed.set_topic_id(response.topic_id());
  committed.set_duplicate(response.duplicate());
  return committed;
}

// A status without details stands for a broken connection, so it ends the stream.
grpc::Status AppendEach(FakeNode& node, grpc::ServerContext* context,
                        const v1::AppendBatchRequest& request, v1::AppendBatchResponse* response) {
  for (const v1::AppendBatchRequest::Topic& topic : request.topics()) {
    v1::AppendBatchResponse::Topic* answered = response->add_topics();
    for (const v1::AppendBatchRequest::Partition& batch : topic.partitions()) {
      v1::AppendBatchResponse::Partition* entry = answered->add_partitions();
      entry->set_partition(batch.partition());
      v1::AppendResponse answer;
      const grpc::Status status = node.append.Run(context, RequestOfBatch(topic, batch), &answer);
      const std::string details = status.error_details();
      if (status.ok()) {
        *entry->mutable_committed() = CommitOfBatch(answer);
      } else if (details.empty()) {
        return status;
      } else {
        const bool is_refused = absl::StrContains(details, "refused");
        CHECK((is_refused ? entry->mutable_refused() : entry->mutable_unknown())
                  ->ParseFromString(details));
      }
    }
  }
  return grpc::Status::OK;
}

}  // namespace

class FakeNode::Log : public v1::LogService::Service {
 public:
  explicit Log(FakeNode& node) : node_(node) {}

  grpc::Status Append(grpc::ServerContext* context, const v1::AppendRequest* request,
                      v1::AppendResponse* response) override {
    return node_.append.Run(context, *request, response);
  }
  grpc::Status InitProducer(grpc::ServerContext* context, const v1::InitProducerRequest* request,
                            v1::InitProducerResponse* response) override {
    return node_.init_producer.Run(context, *request, response);
  }
  grpc::Status AppendStream(
      grpc::ServerContext* context,
      grpc::ServerReaderWriter<v1::AppendBatchResponse, v1::AppendBatchRequest>* stream) override {
    for (v1::AppendBatchRequest request; stream->Read(&request);) {
      v1::AppendBatchResponse response;
      const grpc::Status status = node_.scripts_streams
                                      ? node_.append_stream.Run(context, request, &response)
                                      : AppendEach(node_, context, request, &response);
      if (!status.ok()) return status;
      stream->Write(response);
    }
    return grpc::Status::OK;
  }
  grpc::Status Tail(grpc::ServerContext* context, const v1::TailRequest* request,
                    TailWriter writer) override {
    return node_.tail.Run(context, *request, writer);
  }
  grpc::Status Consume(grpc::ServerContext* context, ConsumeStream stream) override {
    v1::ConsumeRequest first;
    if (!stream->Read(&first)) return grpc::Status::CANCELLED;
    return node_.consume.Run(context, first, stream);
  }
  grpc::Status TailMany(grpc::ServerContext* context, TailManyStream stream) override {
    for (v1::TailManyRequest request; stream->Read(&request);) {
      const grpc::Status status = node_.tail_many.Run(context, request, stream);
      if (!status.ok()) return status;
    }
    return grpc::Status::OK;
  }
  grpc::Status Read(grpc::ServerContext* context, const v1::ReadRequest* request,
                    v1::ReadResponse* response) override {
    return node_.read.Run(context, *request, response);
  }
  grpc::Status UploadSnapshot(grpc::ServerContext* context,
                              grpc::ServerReader<v1::UploadSnapshotRequest>* reader,
                              v1::UploadSnapshotResponse* response) override {
    v1::UploadSnapshotRequest request;
    if (!reader->Read(&request)) return grpc::Status::CANCELLED;
    return node_.upload.Run(context, request, response);
  }
  grpc::Status Get(grpc::ServerContext* context, const v1::GetRequest* request,
                   v1::GetResponse* response) override {
    return node_.get.Run(context, *request, response);
  }
  grpc::Status ListOffsets(grpc::ServerContext* context, const v1::ListOffsetsRequest* request,
                           v1::ListOffsetsResponse* response) override {
    return node_.list_offsets.Run(context, *request, response);
  }

 private:
  FakeNode& node_;
};

class FakeNode::Admin : public v1::AdminService::Service {
 public:
  explicit Admin(FakeNode& node) : node_(node) {}

  grpc::Status CreateTopic(grpc::ServerContext* context, const v1::CreateTopicRequest* request,
                           v1::CreateTopicResponse* response) override {
    return node_.create_topic.Run(context, *request, response);
  }
  grpc::Status DeleteTopic(grpc::ServerContext* context, const v1::DeleteTopicRequest* request,
                           v1::DeleteTopicResponse* response) override {
    return node_.delete_topic.Run(context, *request, response);
  }
  grpc::Status ListTopics(grpc::ServerContext* context, const v1::ListTopicsRequest* request,
                          v1::ListTopicsResponse* response) override {
    return node_.list_topics.Run(context, *request, response);
  }
  grpc::Status DescribeTopic(grpc::ServerContext* context, const v1::DescribeTopicRequest* request,
                             v1::DescribeTopicResponse* response) override {
    return node_.describe_topic.Run(context, *request, response);
  }
  grpc::Status DescribeQuorum(grpc::ServerContext* context,
                              const v1::DescribeQuorumRequest* request,
                              v1::DescribeQuorumResponse* response) override {
    return node_.describe_quorum.Run(context, *request, response);
  }
  grpc::Status ElectLeader(grpc::ServerContext* context, const v1::ElectLeaderRequest* request,
                           v1::ElectLeaderResponse* response) override {
    return node_.elect_leader.Run(context, *request, response);
  }
  grpc::Status AlterTopic(grpc::ServerContext* context, const v1::AlterTopicRequest* request,
                          v1::AlterTopicResponse* response) override {
    return node_.alter_topic.Run(context, *request, response);
  }
  grpc::Status AlterQuorum(grpc::ServerContext* context, const v1::AlterQuorumRequest* request,
                           v1::AlterQuorumResponse* response) override {
    return node_.alter_quorum.Run(context, *request, response);
  }
  grpc::Status AddVoter(grpc::ServerContext* context, const v1::AddVoterRequest* request,
                        v1::AddVoterResponse* response) override {
    return node_.add_voter.Run(context, *request, response);
  }
  grpc::Status RemoveVoter(grpc::ServerContext* context, const v1::RemoveVoterRequest* request,
                           v1::RemoveVoterResponse* response) override {
    return node_.remove_voter.Run(context, *request, response);
  }
  grpc::Status DrainNode(grpc::ServerContext* context, const v1::DrainNodeRequest* request,
                         v1::DrainNodeResponse* response) override {
    return node_.drain_node.Run(context, *request, response);
  }
  grpc::Status RemoveNode(grpc::ServerContext* context, const v1::RemoveNodeRequest* request,
                          v1::RemoveNodeResponse* response) override {
    return node_.remove_node.Run(context, *request, response);
  }
  grpc::Status TrimTopic(grpc::ServerContext* context, const v1::TrimTopicRequest* request,
                         v1::TrimTopicResponse* response) override {
    return node_.trim_topic.Run(context, *request, response);
  }
  grpc::Status UpgradeCluster(grpc::ServerContext* context,
                              const v1::UpgradeClusterRequest* request,
                              v1::UpgradeClusterResponse* response) override {
    return node_.upgrade_cluster.Run(context, *request, response);
  }
  grpc::Status RefillReplica(grpc::ServerContext* context, const v1::RefillReplicaRequest* request,
                             v1::RefillReplicaResponse* response) override {
    return node_.refill_replica.Run(context, *request, response);
  }
  grpc::Status DescribeNode(grpc::ServerContext* context, const v1::DescribeNodeRequest* request,
                            v1::DescribeNodeResponse* response) override {
    return node_.describe_node.Run(context, *request, response);
  }
  grpc::Status SetStopNotice(grpc::ServerContext* context, const v1::SetStopNoticeRequest* request,
                             v1::SetStopNoticeResponse* response) override {
    return node_.set_stop_notice.Run(context, *request, response);
  }
  grpc::Status DescribeCluster(grpc::ServerContext* context,
                               const v1::DescribeClusterRequest* request,
                               v1::DescribeClusterResponse* response) override {
    auto& script = request->no_forward() ? node_.probe : node_.describe_cluster;
    return script.Run(context, *request, response);
  }

 private:
  FakeNode& node_;
};

class FakeNode::Coordinator : public v1::LeadService::Service {
 public:
  explicit Coordinator(FakeNode& node) : node_(node) {}

  grpc::Status Lead(grpc::ServerContext* context, LeadStream stream) override {
    v1::LeadRequest first;
    return stream->Read(&first) ? node_.lead.Run(context, first, stream) : grpc::Status::CANCELLED;
  }

  grpc::Status WatchOwners(grpc::ServerContext* context, const v1::WatchOwnersRequest* request,
                           grpc::ServerWriter<v1::WatchOwnersResponse>* writer) override {
    return node_.watch_owners.Run(context, *request, writer);
  }

 private:
  FakeNode& node_;
};

class FakeNode::Keys : public v1::KeyService::Service {
 public:
  explicit Keys(FakeNode& node) : node_(node) {}

  grpc::Status Get(grpc::ServerContext* context, const v1::GetKeyRequest* request,
                   v1::GetKeyResponse* response) override {
    return node_.get_key.Run(context, *request, response);
  }
  grpc::Status List(grpc::ServerContext* context, const v1::ListRequest* request,
                    v1::ListResponse* response) override {
    return node_.list.Run(context, *request, response);
  }
  grpc::Status Txn(grpc::ServerContext* context, const v1::TxnRequest* request,
                   v1::TxnResponse* response) override {
    return node_.txn.Run(context, *request, response);
  }
  grpc::Status Watch(grpc::ServerContext* context, const v1::WatchRequest* request,
                     grpc::ServerWriter<v1::WatchResponse>* response) override {
    return node_.watch.Run(context, *request, response);
  }
  grpc::Status Batch(grpc::ServerContext* context, const v1::BatchRequest* request,
                     BatchWriter writer) override {
    return node_.batch.Run(context, *request, writer);
  }
  grpc::Status Lock(grpc::ServerContext* context, const v1::LockRequest* request,
                    v1::LockResponse* response) override {
    return node_.key_lock.Run(context, *request, response);
  }

 private:
  FakeNode& node_;
};

class FakeNode::Commits : public v1::CommitService::Service {
 public:
  explicit Commits(FakeNode& node) : node_(node) {}

  grpc::Status Commit(grpc::ServerContext* context, const v1::CommitRequest* request,
                      v1::CommitResponse* response) override {
    return node_.commit.Run(context, *request, response);
  }

 private:
  FakeNode& node_;
};

FakeNode::FakeNode()
    : log_(std::make_unique<Log>(*this)),
      admin_(std::make_unique<Admin>(*this)),
      lead_(std::make_unique<Coordinator>(*this)),
      keys_(std::make_unique<Keys>(*this)),
      commits_(std::make_unique<Commits>(*this)) {
  SetAnswer(probe, ClusterOf());
  init_producer.Always(
      [id = std::make_shared<std::atomic<int64_t>>(100)](
          grpc::ServerContext*, const v1::InitProducerRequest&, v1::InitProducerResponse* answer) {
        answer->set_producer_id((*id)++);
        answer->set_producer_epoch(0);
        return grpc::Status::OK;
      });
  batch.Always([this](auto* context, const v1::BatchRequest& request, BatchWriter writer) {
    for (int index = 0; index < request.operations_size(); ++index) {
      writer->Write(RunOperation(context, request, index));
    }
    return grpc::Status::OK;
  });
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
  builder.SetSyncServerOption(grpc::ServerBuilder::SyncServerOption::NUM_CQS, 1);
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
  builder.RegisterService(log_.get());
  builder.RegisterService(admin_.get());
  builder.RegisterService(lead_.get());
  builder.RegisterService(keys_.get());
  builder.RegisterService(commits_.get());
  server_ = builder.BuildAndStart();
  CHECK(server_ != nullptr) << "no port for the fake node";
  address_ = absl::StrCat("127.0.0.1:", port);
}

FakeNode::~FakeNode() { Kill(); }

void FakeNode::Kill() {
  if (server_ == nullptr) return;
  // Does not wait: running calls are cancelled.
  server_->Shutdown(gpr_time_0(GPR_TIMESPAN));
  server_->Wait();
  server_.reset();
}

v1::BatchResponse FakeNode::RunOperation(grpc::ServerContext* context,
                                         const v1::BatchRequest& request, int index) {
  const v1::BatchRequest::Operation& operation = request.operations(index);
  v1::BatchResponse response;
  v1::BatchResponse::Result& result = *response.add_results();
  result.set_index(static_cast<uint32_t>(index));
  grpc::Status status;
  if (operation.has_get()) {
    status = get_key.Run(context, operation.get(), result.mutable_get());
  } else if (operation.has_txn()) {
    status = txn.Run(context, operation.txn(), result.mutable_txn());
  } else {
    v1::CommitRequest asked;
    v1::CommitResponse answer;
    CHECK(asked.ParseFromString(operation.commit().SerializeAsString()));
    status = commit.Run(context, asked, &answer);
    CHECK(result.mutable_commit()->ParseFromString(answer.SerializeAsString()));
  }
  if (status.ok()) return response;
  CHECK(result.mutable_error()->ParseFromString(status.error_details()));
  result.mutable_error()->set_code(status.error_code());
  result.mutable_error()->set_message(status.error_message());
  return response;
}

google::rpc::Status ToRpcStatus(const FakeError& error) {
  google::rpc::Status status;
  status.set_code(error.code);
  status.set_message(error.message);
  google::rpc::ErrorInfo info;
  info.set_reason(error.reason);
  info.set_domain(error.domain);
  for (const auto& [key, value] : error.metadata) (*info.mutable_metadata())[key] = value;
  CHECK(status.add_details()->PackFrom(info));
  if (error.retry_delay_ms > 0) {
    google::rpc::RetryInfo retry;
    retry.mutable_retry_delay()->set_seconds(error.retry_delay_ms / 1000);
    retry.mutable_retry_delay()->set_nanos(
        static_cast<int32_t>(error.retry_delay_ms % 1000 * 1'000'000));
    CHECK(status.add_details()->PackFrom(retry));
  }
  return status;
}

grpc::Status ToStatus(const FakeError& error) {
  return grpc::Status(static_cast<grpc::StatusCode>(error.code), error.message,
                      ToRpcStatus(error).SerializeAsString());
}

FakeError AsRefused(FakeError error) {
  error.metadata["outcome"] = "refused";
  return error;
}

v1::DescribeClusterResponse ClusterOf(const std::vector<std::string>& addresses,
                                      uint32_t founding_number) {
  v1::DescribeClusterResponse cluster;
  cluster.set_cluster_id("fake");
  cluster.set_founding_number(founding_number);
  for (const std::string& address : addresses) {
    v1::DescribeClusterResponse::Node* node = cluster.add_nodes();
    node->set_node_id(cluster.nodes_size());
    node->add_endpoints()->set_address(address);
  }
  return cluster;
}

grpc::Status HangUntilCancelled(grpc::ServerContext* context) {
  Mutex mutex;
  CondVar never;
  MutexLock lock(&mutex);
  while (!context->IsCancelled()) never.WaitFor(&mutex, std::chrono::milliseconds(2));
  return grpc::Status::CANCELLED;
}

std::function<grpc::Status(grpc::ServerContext*, const v1::AppendRequest&, v1::AppendResponse*)>
CommitAt(int64_t base_offset, int32_t leader_id, int64_t leader_epoch) {
  return [=](grpc::ServerContext*, const v1::AppendRequest&, v1::AppendResponse* response) {
    response->set_base_offset(base_offset);
    response->set_leader_epoch(leader_epoch);
    response->set_leader_id(leader_id);
    return grpc::Status::OK;
  };
}

grpc::Status GrantLock(grpc::ServerContext*, const v1::LockRequest& request,
                       v1::LockResponse* response) {
  response->set_ticket("held");
  response->set_topic_id(7);
  if (request.release()) return grpc::Status::OK;
  v1::LockResponse::Held& held = *response->mutable_held();
  const int64_t valid_ms = request.ttl().seconds() * 900;
  held.mutable_valid_for()->set_seconds(valid_ms / 1000);
  held.mutable_valid_for()->set_nanos(static_cast<int32_t>(valid_ms % 1000 * 1'000'000));
  held.set_value(absl::StrCat(request.nonce(), "-", request.holder()));
  held.set_leader_epoch(3);
  held.set_offset(40);
  return grpc::Status::OK;
}

v1::TailResponse RecordsMessage(int64_t first, int64_t last, int64_t high_watermark) {
  v1::TailResponse message;
  v1::RecordBatch* batch = message.mutable_records()->add_batches();
  batch->set_base_offset(first);
  batch->set_leader_epoch(3);
  batch->set_record_count(static_cast<uint32_t>(last - first + 1));
  batch->set_base_timestamp_ms(1700000000000);
  for (int64_t offset = first; offset <= last; ++offset) {
    v1::Record* record = batch->add_records();
    record->set_value(absl::StrCat("v", offset));
    record->set_offset_delta(static_cast<uint32_t>(offset - first));
  }
  message.mutable_records()->set_next_offset(last + 1);
  message.mutable_records()->set_high_watermark(high_watermark);
  return message;
}

}  // namespace quorum::client
