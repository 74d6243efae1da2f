#include "service/frontend/lead/lead_service.h"

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/frontend/lead/coordinator_search.h"
#include "service/frontend/lead/lead_requests.h"

namespace quorum::frontend {
namespace {

// The part of --memory-max for one stream. Streams are counted and not charged, because a member
// that is refused for the backlog of some reader would lose its partitions.
constexpr size_t kLeadStreamBytes = 32 << 10;

}  // namespace

LeadService::LeadService(ClientParts& parts, const ConnectionAges* ages, LeadObserver observer)
    : ClientService("quorum.v1.LeadService", parts),
      ages_(ages),
      streams_max_(parts.limits.memory_max / kLeadStreamBytes),
      drivers_(std::make_shared<LeadDrivers>(parts, std::move(observer))) {
  AddRequestStream<v1::LeadRequest>(
      "Lead", [this](ServerCall& call, const RequestReader& reader) { ServeLead(call, reader); });
  AddUnary("DescribeOwners", this, &LeadService::ServeDescribeOwners);
  AddStream<v1::WatchOwnersRequest>("WatchOwners",
                                    [this](const auto& request, const auto& options) {
                                      this->ServeWatchOwners(request, options);
                                    });
}

LeadService::~LeadService() { Stop(); }

void LeadService::Stop() { drivers_->thread()->Stop(); }

LeadStats LeadService::stats() const {
  const LeadParts& lead = drivers_->parts();
  return {streams_, lead.groups, lead.members, lead.owned, lead.unowned, lead.grants};
}

std::shared_ptr<ClientStream> LeadService::Open(ServerCall& call, size_t limit) {
  const bool has_room = ++streams_ <= limit;
  call.Keep(std::shared_ptr<void>(nullptr, [this](void* /*nothing*/) { --streams_; }));
  if (!has_room) {
    call.Finish(
        Throttled(ThrottleCause::kLeadStreams,
                  absl::StrCat(
                      "this node has ", limit,
                      " or more streams of members and watchers, which is the limit for this call: "
                      "use another node, or raise --memory-max"))
            .With("limit", static_cast<int64_t>(limit))
            .ToGrpc());
    return nullptr;
  }
  const bool ages = ages_ != nullptr && call.origin().port == Port::kClient;
  auto stream =
      std::make_shared<ClientStream>(call, drivers_->thread(), parts_.clock,
                                     ages ? ages_->EndOfStream(call.RemoteAddress()) : kNever);
  call.Keep(stream);
  return stream;
}

void LeadService::ServeLead(ServerCall& call, const RequestReader& reader) {
  const std::shared_ptr<ClientStream> opened = Open(call, streams_max_);
  if (opened == nullptr) return;
  opened->StartMember(reader, [this, &call](const std::shared_ptr<ClientStream>& stream,
                                            const v1::LeadRequest::Join& join) {
    const auto options = ReadOptions(parts_, call, join);
    if (options) return ConnectMember(drivers_, join, *options, stream);
    drivers_->thread()->Post([stream, error = options.error()] { stream->Fail(error); });
  });
}

void LeadService::ServeWatchOwners(const v1::WatchOwnersRequest& request,
                                   const CallOptions& options) {
  ServerCall& call = *options.context;
  if (const auto error = CheckGroup("", request.topic(), request.name())) {
    return call.Finish(error->ToGrpc());
  }
  // Watchers need fewer rights, and must not take the places to which members return.
  const std::shared_ptr<ClientStream> stream = Open(call, streams_max_ / 2);
  if (stream == nullptr) return;
  stream->StartWatcher();
  ConnectWatcher(drivers_, request, options, stream);
}

void LeadService::ServeDescribeOwners(
    const ServedCall<v1::DescribeOwnersRequest, v1::DescribeOwnersResponse>& call) {
  const auto options = ReadOptions(parts_, call.context, call.request);
  if (!options) return call.Fail(options.error());
  if (auto error = CheckGroup("", call.request.topic(), call.request.name()))
    return call.Fail(*error);
  AskForOwners(drivers_, {call, parts_, *options});
}

}  // namespace quorum::frontend
