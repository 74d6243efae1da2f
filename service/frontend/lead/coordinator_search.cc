#include "service/frontend/lead/coordinator_search.h"

#include <algorithm>
#include <chrono>
#include <expected>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "service/frontend/lead/bindings.h"
#include "service/frontend/lead/lead_relay.h"
#include "service/frontend/lead/lead_requests.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/start_error.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/messages.h"
#include "service/rpc/peer_calls.h"

namespace quorum::frontend {
namespace {

// The search for a stream is short, because the client may know a node that is better off.
constexpr Duration kStreamSearchMax = std::chrono::seconds(5);
// A node that takes longer to answer DescribeOwners may hang, and another one may lead by then.
constexpr Duration kOwnersAttemptMax = std::chrono::seconds(2);

class CoordinatorSearch : public RoutedCall {
 protected:
  template <typename Request>
  CoordinatorSearch(std::shared_ptr<LeadDrivers> drivers, const CallOptions& options,
                    const Request& request, ChannelUse channel_use)
      : RoutedCall(drivers->parts().client, options,
                   {/*may_wait=*/options.may_forward, /*may_repeat=*/true, /*any_replica=*/false,
                    channel_use}),
        drivers_(std::move(drivers)),
        topic_(request.topic()),
        topic_id_(TopicIdIn(request)) {}

  // This node coordinates the topic. Runs on the lead thread.
  virtual void Use(LeadDriver& driver) = 0;

  std::expected<FoundPartition, CallError> Find() const override {
    return FindToAppend(parts_, options(), topic_, 0, topic_id_);
  }

  // Runs `work` on the lead thread.
  void Post(std::function<void()> work) {
    drivers_->thread()->Post([self = shared_from_this(), work = std::move(work)] { work(); });
  }

  void OnForwardFailed(const grpc::Status& status) {
    const google::rpc::Status error = RpcStatusOf(status);
    status_ = ErrorInfoOf(error).has_value() ? status : CoordinatorLost().ToGrpc();
    Ended(ResultOf(error, ErrorInfoOf(error).has_value()));
  }

  CallError CoordinatorLost() const {
    return CallError(
        v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
        "this node has lost its connection to the coordinator of the topic " + topic_ + ": retry");
  }

  const std::shared_ptr<LeadDrivers> drivers_;

 private:
  void TryHere() override {
    PostOrRefuse(shard::DescribeCall{
        partition().id, [this, self = shared_from_this()](const shard::PartitionDescription& own) {
          Post([this, own] { OnDescribed(own); });
        }});
  }

  void OnDescribed(const shard::PartitionDescription& own) {
    if (options().cancelled()) return Refuse(Cancelled());
    Note(own.hint);
    if (own.leads_since.has_value() && own.image.IsAwaited()) return Refuse(Restoring());
    const std::shared_ptr<LeadDriver> driver = drivers_->For(own);
    if (driver == nullptr) return Ended(AttemptResult::kElsewhere);
    Use(*driver);
  }

  const std::string topic_;
  const std::optional<TopicId> topic_id_;
};

class OwnersQuestion final : public CoordinatorSearch {
 public:
  OwnersQuestion(std::shared_ptr<LeadDrivers> drivers, const OwnersCall& call)
      : CoordinatorSearch(std::move(drivers), call.options, call.request, ChannelUse::kForward),
        request_(call.request),
        done_(call.Reply()) {}

 private:
  void Use(LeadDriver& driver) override {
    v1::DescribeOwnersResponse response;
    *response.mutable_owners() = driver.Describe(GroupNamed(request_.name()));
    done_(grpc::Status::OK, std::move(response));
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    ForwardAttempt<v1::DescribeOwnersResponse>(
        *channel, options().caller.get(), request_,
        std::min(options().deadline, parts_.clock.Now() + kOwnersAttemptMax),
        [this, self = shared_from_this()](const grpc::Status& status,
                                          v1::DescribeOwnersResponse response) {
          if (status.ok()) {
            done_(status, std::move(response));
          } else {
            OnForwardFailed(status);
          }
        });
  }

  void Answer() override { done_(status_, {}); }
  void Refuse(const CallError& error) override { done_(error.ToGrpc(), {}); }

  const v1::DescribeOwnersRequest request_;
  const UnaryDone<v1::DescribeOwnersResponse> done_;
};

// The search may outlive the call of a stream, so its options must not refer to that.
CallOptions OptionsOfStream(ClientParts& parts, CallOptions options,
                            const std::shared_ptr<ClientStream>& stream) {
  options.deadline = std::min(options.deadline, parts.clock.Now() + kStreamSearchMax);
  options.context = nullptr;
  options.cancelled = [&parts, stream] { return stream->is_over() || parts.shutting_down.load(); };
  return options;
}

// `Request` is the `join` of a member, or the request of a watcher.
template <typename Request>
class StreamSearch final : public CoordinatorSearch {
 public:
  StreamSearch(const std::shared_ptr<LeadDrivers>& drivers, const Request& request,
               const CallOptions& options, std::shared_ptr<ClientStream> stream)
      : CoordinatorSearch(drivers, OptionsOfStream(drivers->parts().client, options, stream),
                          request, kChannelUse),
        request_(request),
        stream_(std::move(stream)) {}

 private:
  static constexpr bool kIsMember = std::is_same_v<Request, v1::LeadRequest::Join>;
  // Watchers can use all streams of a connection, and members must not wait behind them.
  static constexpr ChannelUse kChannelUse = kIsMember ? ChannelUse::kForward : ChannelUse::kTails;

  static auto FirstMessage(Request request) {
    if constexpr (kIsMember) {
      v1::LeadRequest message;
      *message.mutable_join() = std::move(request);
      return message;
    } else {
      return request;
    }
  }

  void Use(LeadDriver& driver) override {
    if (options().forwarded) stream_->Acknowledge();
    if constexpr (kIsMember) {
      driver.Join(FirstMessage(std::move(request_)), stream_);
    } else {
      driver.Watch(GroupNamed(request_.name()), stream_);
    }
  }

  void TryAt(NodeId target, const std::shared_ptr<PeerChannel>& channel) override {
    Post([this, target, channel] { Relay(target, channel); });
  }

  void Relay(NodeId target, const std::shared_ptr<PeerChannel>& channel) {
    if (stream_->is_over()) return;
    Request forwarded = request_;
    forwarded.set_forwarded_by(parts_.self.self.id.value());
    forwarded.set_cluster_id(parts_.self.cluster_id);
    const auto head = FirstMessage(std::move(forwarded));
    const std::shared_ptr<PeerStream> peer = channel->NewStream(
        PathOf<std::decay_t<decltype(head)>>(), PrincipalOf(options().caller.get()));
    // A coordinator that is alive ends its streams itself.
    const auto attempt = parts_.streams.Add(
        partition().id, target, GiveUp::kIfReplacedAndSuspected, [weak = std::weak_ptr(peer)] {
          if (const std::shared_ptr<PeerStream> open = weak.lock()) open->Cancel();
        });
    const auto on_end = [this, self = shared_from_this(), attempt](const grpc::Status& status,
                                                                   bool taken) {
      attempt->Claim();
      if (stream_->is_over()) return;
      if (!taken && !status.ok()) return OnForwardFailed(status);
      const bool has_reason = status.ok() || ErrorInfoOf(RpcStatusOf(status)).has_value();
      stream_->End(has_reason ? status : CoordinatorLost().ToGrpc());
    };
    RelayStream(drivers_->thread(), stream_, peer, Serialized(head), on_end);
  }

  void Answer() override {
    Post([this] { stream_->End(status_); });
  }
  void Refuse(const CallError& error) override {
    Post([this, error] { stream_->End(error.ToGrpc()); });
  }

  Request request_;
  const std::shared_ptr<ClientStream> stream_;
};

}  // namespace

void ConnectMember(const std::shared_ptr<LeadDrivers>& drivers, const v1::LeadRequest::Join& join,
                   const CallOptions& options, const std::shared_ptr<ClientStream>& stream) {
  std::make_shared<StreamSearch<v1::LeadRequest::Join>>(drivers, join, options, stream)->Start();
}

void ConnectWatcher(const std::shared_ptr<LeadDrivers>& drivers,
                    const v1::WatchOwnersRequest& request, const CallOptions& options,
                    const std::shared_ptr<ClientStream>& stream) {
  std::make_shared<StreamSearch<v1::WatchOwnersRequest>>(drivers, request, options, stream)
      ->Start();
}

void AskForOwners(const std::shared_ptr<LeadDrivers>& drivers, const OwnersCall& call) {
  std::make_shared<OwnersQuestion>(drivers, call)->Start();
}

}  // namespace quorum::frontend
