#include "service/frontend/lead/lead_driver.h"

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/slice.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/plant.h"
#include "service/frontend/lead/bindings.h"
#include "service/frontend/lead/lead_requests.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/messages.h"

namespace quorum::frontend {
namespace {

// A message for watchers names all partitions, so the changes of this time share one.
constexpr Duration kPublishPause = std::chrono::milliseconds(50);
// The shard reports a new epoch only after an fsync. If the disk is stuck, only the hints tell of
// it, and the streams end within this time.
constexpr Duration kHintCheckPause = std::chrono::seconds(2);

lead::Settings SettingsOf(const controller::TopicView& topic) {
  const LeadSettings& settings = topic.policy.lead;
  const auto is_restored = [](const controller::PartitionView& partition) {
    return partition.origin.has_value();
  };
  return {std::chrono::milliseconds(settings.timeout_ms),
          std::chrono::milliseconds(settings.grace_ms), settings.standbys > 0,
          std::any_of(topic.partitions.begin(), topic.partitions.end(), is_restored)};
}

bool LeadsIn(const shard::ReplicaStatus& own, Epoch epoch) {
  return own.error == raft::RaftError::kNone && own.role == raft::RoleKind::kLeader &&
         own.hint.epoch == epoch;
}

grpc::ByteBuffer BufferWith(const std::string& bytes) {
  const grpc::Slice slice(bytes);
  return {&slice, 1};
}

}  // namespace

LeadDriver::LeadDriver(LeadParts& parts, const controller::TopicView& topic,
                       const shard::PartitionDescription& own)
    : lead_(parts),
      parts_(parts.client),
      topic_{topic.name, topic.id, static_cast<uint32_t>(topic.partitions.size())},
      epoch_(own.hint.epoch),
      settings_(topic.policy.lead),
      coordinator_(std::make_shared<lead::Coordinator>(topic_.partition_count, SettingsOf(topic),
                                                       own.leads_since.value_or(own.now))),
      alarm_(parts.thread, parts_.clock, [this] { OnAlarm(); }) {}

template <typename Value>
std::function<void(Value)> LeadDriver::Posting(void (LeadDriver::*handle)(Value)) {
  return [thread = lead_.thread, self = weak_from_this(), handle](Value value) {
    thread->Post([self, handle, shared = Share(std::move(value))] {
      const std::shared_ptr<LeadDriver> driver = self.lock();
      if (driver != nullptr && !driver->has_ended()) ((*driver).*handle)(std::move(*shared));
    });
  };
}

bool LeadDriver::Subscribe() {
  subscriber_ = std::make_shared<const shard::Subscriber>(Posting(&LeadDriver::OnStatus));
  const PartitionId first{topic_.id, 0};
  return parts_.shards.ForPartition(first).Post(shard::SubscribeCall{first, subscriber_});
}

void LeadDriver::OnStatus(shard::ReplicaStatus status) {
  if (LeadsIn(status, epoch_)) return;
  // The replica may be gone with its topic, and members should learn that reason.
  FollowCatalog();
  Resign();
}

void LeadDriver::Join(const v1::LeadRequest& request, const std::shared_ptr<ClientStream>& stream) {
  CHECK(!has_ended());
  const lead::StreamId id = ++last_stream_;
  members_[id] = {request.join().member(), stream};
  const auto self = shared_from_this();
  stream->Attach({[self, id](const v1::LeadRequest& message) { self->Take(id, message); },
                  [self, id](Upstream::Cause cause) {
                    self->members_.erase(id);
                    self->Step(lead::StreamGone{id, cause});
                  }});
  Take(id, request);
}

void LeadDriver::Take(lead::StreamId id, const v1::LeadRequest& request) {
  if (MissingPartitionIn(request, topic_.partition_count).has_value()) return Defer(id, request);
  const std::shared_ptr<ClientStream> stream = members_.at(id).stream;
  auto decoded = DecodeLeadRequest(request, id);
  if (!decoded) return stream->Fail(decoded.error());
  Step(*std::move(decoded));
  stream->Resume();
}

// An earlier coordinator may have granted a partition that this node's cluster metadata does not
// show yet. The stream is not resumed meanwhile, so its messages keep their order.
void LeadDriver::Defer(lead::StreamId id, const v1::LeadRequest& request) {
  CallOptions options;
  options.cancelled = [&parts = parts_, stream = members_.at(id).stream] {
    return stream->is_over() || parts.shutting_down.load();
  };
  const auto take = Posting(&LeadDriver::TakeDeferred);
  AwaitCurrentCatalog(parts_, options, [take, id, request](const CallOptions& resolved) {
    take({id, request, resolved.catalog_current});
  });
}

void LeadDriver::TakeDeferred(Deferred deferred) {
  const bool certain = deferred.catalog_current && parts_.catalog.CaughtUp();
  FollowCatalog();
  if (members_.count(deferred.stream) == 0) return;
  const v1::LeadRequest request = std::move(deferred.request);
  const std::optional<uint32_t> missing = MissingPartitionIn(request, topic_.partition_count);
  if (!missing.has_value()) return Take(deferred.stream, request);
  const std::shared_ptr<ClientStream> stream = members_.at(deferred.stream).stream;
  stream->Fail(UnknownPartition(topic_.name, *missing, certain));
}

void LeadDriver::Step(lead::Event event) {
  events_.push_back(std::move(event));
  if (events_.size() > 1) return;
  const MonoTime now = parts_.clock.Now();
  const uint64_t version = coordinator_->version();
  for (; !events_.empty(); events_.pop_front()) {
    const lead::Effects effects = coordinator_->Step(events_.front(), now);
    if (lead_.observer) lead_.observer({topic_.id, epoch_, coordinator_, events_.front(), effects});
    for (const lead::Effect& effect : effects) {
      std::visit([this](const auto& kind) { this->Do(kind); }, effect);
    }
  }
  if (coordinator_->version() != version) publish_at_ = std::min(publish_at_, now + kPublishPause);
  SetAlarm();
}

void LeadDriver::Do(const lead::Send& send) {
  if (const auto* grant = std::get_if<lead::Granted>(&send.message)) {
    lead_.grants += grant->partitions.size();
  }
  const auto member = members_.find(send.stream);
  if (member == members_.end()) return;
  const std::shared_ptr<ClientStream> stream = member->second.stream;
  stream->Send(Serialized(EncodeLeadResponse(send.message, topic_)));
}

void LeadDriver::Do(const lead::EndStream& end) {
  const auto member = members_.extract(end.stream);
  if (member.empty()) return;
  member.mapped().stream->End(StatusOfEnd(end.reason, member.mapped().id, topic_));
}

void LeadDriver::Do(const lead::ConfirmLeadership& request) {
  const auto ended = Posting(&LeadDriver::Step);
  const auto done = [ended, epoch = epoch_,
                     round = request.round](const shard::PartitionDescription& own) {
    ended(lead::RoundEnded{round, LeadsIn(own, epoch)});
  };
  const PartitionId first{topic_.id, 0};
  const shard::DescribeCall call{first, done, /*linearizable=*/true, request.deadline};
  if (!parts_.shards.ForPartition(first).Post(call)) ended(lead::RoundEnded{request.round, false});
}

void LeadDriver::Do(const lead::BindingsCall& call) {
  const auto take = [step = Posting(&LeadDriver::Step), group = call.group,
                     number = call.call](const std::vector<BindingAnswer>& answers) {
    lead::BindingsReported reported{group, number, {}};
    for (const BindingAnswer& one : answers) {
      reported.entries.push_back({one.partition, one.report, one.error.message()});
    }
    step(std::move(reported));
  };
  ExchangeBindings(parts_, {topic_.name, topic_.id, call.group, call.entries, call.deadline}, take);
}

void LeadDriver::SetAlarm() {
  const bool has_streams = !members_.empty() || !watched_.empty();
  const MonoTime check_at = has_streams ? parts_.clock.Now() + kHintCheckPause : kNever;
  alarm_.SetBy(std::min({coordinator_->wake_at(), publish_at_, check_at}), weak_from_this());
}

void LeadDriver::OnAlarm() {
  if (has_ended()) return;
  if (parts_.hints.Find({topic_.id, 0}).epoch > epoch_) return Resign();
  const MonoTime now = parts_.clock.Now();
  if (now >= coordinator_->wake_at()) Step(lead::TimePassed{});
  if (now >= publish_at_) Publish();
  SetAlarm();
}

v1::Owners LeadDriver::Describe(const std::string& group) const {
  return EncodeOwners(coordinator_->Describe(group), topic_, parts_.self.self.id);
}

void LeadDriver::Watch(const std::string& group, const std::shared_ptr<ClientStream>& stream) {
  CHECK(!has_ended());
  const lead::StreamId id = ++last_stream_;
  Watched& watched = watched_[group];
  Show(group, &watched);
  watched.streams[id] = stream;
  stream->Attach({nullptr, [self = shared_from_this(), group, id](Upstream::Cause /*cause*/) {
                    auto& streams = self->watched_.at(group).streams;
                    streams.erase(id);
                    if (streams.empty()) self->watched_.erase(group);
                  }});
  stream->Send(BufferWith(watched.shown));
  SetAlarm();
}

void LeadDriver::Publish() {
  publish_at_ = kNever;
  Count(coordinator_->Count());
  for (auto& [group, watched] : watched_) Show(group, &watched);
}

void LeadDriver::Show(const std::string& group, Watched* watched) const {
  const uint64_t version = coordinator_->VersionOf(group);
  if (std::exchange(watched->version, version) == version && !watched->shown.empty()) return;
  v1::WatchOwnersResponse response;
  *response.mutable_owners() = Describe(group);
  std::string bytes = response.SerializeAsString();
  if (bytes == watched->shown) return;
  watched->shown = std::move(bytes);
  const grpc::ByteBuffer message = BufferWith(watched->shown);
  for (const auto& [id, stream] : watched->streams) stream->Send(message);
}

void LeadDriver::Count(const lead::GroupCounts& counts) {
  const lead::GroupCounts before = std::exchange(counted_, counts);
  lead_.groups += counts.groups - before.groups;
  lead_.members += counts.members - before.members;
  lead_.owned += counts.owned - before.owned;
  lead_.unowned += counts.unowned - before.unowned;
}

void LeadDriver::FollowCatalog() {
  // While the node loads a snapshot of the metadata log, its copy may lack the topic.
  if (has_ended() || !parts_.catalog.CaughtUp()) return;
  const auto topic = parts_.catalog.FindTopic(topic_.name);
  if (topic == nullptr) {
    return End(CallError(v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION,
                         absl::StrCat("the topic ", topic_.name, " was deleted"))
                   .With("topic", topic_.name));
  }
  if (const auto replaced = CheckTopicId(CallOptions(), *topic, topic_.id)) return End(*replaced);
  // Recovered cluster metadata may show fewer partitions until it finds the others.
  const bool grew = topic->partitions.size() > topic_.partition_count;
  // A second coordinator in this epoch would not wait for the leases of the first one.
  if (grew && Planted(Plant::kGrowthReplacesCoordinator)) return Resign();
  if (grew) topic_.partition_count = static_cast<uint32_t>(topic->partitions.size());
  if (std::exchange(settings_, topic->policy.lead) == topic->policy.lead && !grew) return;
  Step(lead::SettingsChanged{SettingsOf(*topic), topic_.partition_count});
}

void LeadDriver::Resign() {
  End(CallError(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                absl::StrCat("the coordinator of the topic ", topic_.name,
                             " changes, because its partition 0 gets a new leader: retry")));
}

void LeadDriver::End(const CallError& error) {
  CHECK(events_.empty()) << "a driver must not end inside a step";
  coordinator_ = nullptr;
  subscriber_ = nullptr;
  Count({});
  const grpc::Status status = error.ToGrpc();
  for (const auto& [id, member] : std::exchange(members_, {})) member.stream->End(status);
  for (const auto& [group, watched] : std::exchange(watched_, {})) {
    for (const auto& [id, stream] : watched.streams) stream->End(status);
  }
}

}  // namespace quorum::frontend
