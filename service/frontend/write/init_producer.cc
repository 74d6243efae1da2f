#include "service/frontend/write/init_producer.h"

#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/base/log/control_record.h"
#include "service/frontend/routing/catalog_change.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/frontend/write/append_result.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/shard/api/producer_limits.h"

namespace quorum::transport {
namespace {

// How many ids a node asks for at once.
constexpr uint32_t kBlockSize = 1'000;

v1::InitProducerResponse Given(int64_t id, int32_t epoch) {
  v1::InitProducerResponse response;
  response.set_producer_id(id);
  response.set_producer_epoch(epoch);
  EncodeDuration(shard::ProducerLimits{}.expiry, response.mutable_expiry());
  return response;
}

std::optional<CallError> CheckRequest(const v1::InitProducerRequest& request) {
  if (request.name().empty()) {
    if (request.has_partition() || !request.topic().empty() || request.has_topic_id()) {
      return InvalidField("name", "is required with a topic or a partition");
    }
    return std::nullopt;
  }
  if (request.name().size() > kProducerNameMax) {
    return InvalidField("name", absl::StrCat("at most ", kProducerNameMax, " bytes"));
  }
  if (request.topic().empty()) return InvalidField("topic", "is required with a name");
  if (!request.has_partition()) return InvalidField("partition", "is required with a name");
  return std::nullopt;
}

// InitProducer with a name. An attempt whose outcome is unknown is not repeated: the first attempt
// could be executed after the second one, and would then fence the producer that got the answer to
// the second.
class NamedInit : public RoutedCall {
 public:
  NamedInit(ClientParts& parts, v1::InitProducerRequest request, const CallOptions& options,
            InitProducerDone done)
      : RoutedCall(parts, options, {/*may_wait=*/!options.forwarded}),
        request_(std::move(request)),
        done_(std::move(done)) {}

 private:
  std::variant<FoundPartition, CallError> Find() const override {
    return WithTopicId(parts_, options(), request_.topic(), TopicIdIn(request_),
                       FindToAppend(parts_, request_.topic(), request_.partition()));
  }

  void TryHere() override {
    shard::BindProducerCall call;
    call.partition = partition().id;
    call.name = request_.name();
    call.deadline = options().deadline;
    call.done = [this, self = shared_from_this()](const shard::BindProducerResult& result) {
      OnBound(result);
    };
    PostOrRefuse(std::move(call));
  }

  void OnBound(const shard::BindProducerResult& result) {
    Note(result.hint);
    if (result.outcome == shard::AppendResult::Outcome::kCommitted) {
      status_ = grpc::Status::OK;
      response_ = Given(result.producer_id, result.producer_epoch);
      response_.set_topic_id(partition().id.topic.value());
      return Ended(AttemptResult::kDone);
    }
    // The binding is a record in the log, so it fails in the same ways as an append.
    shard::AppendResult as_append;
    as_append.outcome = result.outcome;
    as_append.error = result.error;
    as_append.refusal = result.refusal;
    as_append.hint = result.hint;
    status_ = StatusOf(ErrorOf(parts_, as_append, parts_.clock.Now() >= options().deadline));
    Ended(transport::ResultOf(as_append));
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    ForwardCall<v1::InitProducerResponse>(
        parts_, options().caller.get(), *channel, request_, options().deadline,
        [this, self = shared_from_this()](const grpc::Status& status,
                                          v1::InitProducerResponse response) {
          status_ = status;
          response_ = std::move(response);
          if (status.ok()) return Ended(AttemptResult::kDone);
          const google::rpc::Status error = RpcStatusOf(status);
          Ended(RoutedCall::ResultOf(error, IsRefused(error)));
        });
  }

  void Answer() override { done_(status_, std::move(response_)); }
  void Refuse(const CallError& error) override { done_(CallError(error).Refused().ToGrpc(), {}); }

  const v1::InitProducerRequest request_;
  const InitProducerDone done_;
  v1::InitProducerResponse response_;
};

void InitAnonymous(ClientParts& parts, const v1::InitProducerRequest& request,
                   const CallOptions& options, InitProducerDone done) {
  const std::optional<int64_t> id = parts.producer_ids.Take();
  if (id.has_value()) {
    done(grpc::Status::OK, Given(*id, 0));
    return;
  }
  v1::AllocateProducerIdsRequest block;
  block.set_count(kBlockSize);
  block.set_no_forward(request.no_forward());
  // The block belongs to the node, so the client needs no right to allocate one.
  CallOptions own = options;
  own.caller = nullptr;
  AllocateProducerIds(
      parts, block, own,
      [&parts, done = std::move(done)](const grpc::Status& status,
                                       const v1::AllocateProducerIdsResponse& given) {
        if (!status.ok() || given.count() == 0) {
          done(status.ok() ? CallError(v1::ERROR_REASON_INTERNAL,
                                       "the controller has allocated no producer ids")
                                 .ToGrpc()
                           : status,
               {});
          return;
        }
        parts.producer_ids.Add(given.first_producer_id() + 1, given.count() - 1);
        done(grpc::Status::OK, Given(given.first_producer_id(), 0));
      });
}

}  // namespace

void InitProducer(ClientParts& parts, const v1::InitProducerRequest& request,
                  const CallOptions& options, InitProducerDone done) {
  std::optional<CallError> error = CheckRequest(request);
  if (error.has_value()) {
    done(error->Refused().ToGrpc(), {});
  } else if (request.name().empty()) {
    InitAnonymous(parts, request, options, std::move(done));
  } else {
    std::make_shared<NamedInit>(parts, request, options, std::move(done))->Start();
  }
}

void AllocateProducerIds(ClientParts& parts, const v1::AllocateProducerIdsRequest& request,
                         const CallOptions& options, AllocateDone done) {
  controller::ProducerIdAllocation allocation;
  allocation.count = request.count();
  allocation.deadline = options.deadline;
  ChangeSteps<v1::AllocateProducerIdsResponse> steps;
  steps.visible = false;
  steps.ask = Asking(parts, &controller::ControllerApi::AllocateProducerIds, allocation);
  steps.encode = [allocation](const controller::ControllerResult& result,
                              v1::AllocateProducerIdsResponse* given) {
    given->set_first_producer_id(result.first_producer_id);
    given->set_count(allocation.count);
  };
  steps.done = std::move(done);
  ChangeCatalog(parts, request, options, std::move(steps));
}

}  // namespace quorum::transport
