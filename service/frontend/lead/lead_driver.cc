#include "service/frontend/lead/lead_driver.h"

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/slice.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "service/base/check.h"
#include "service/frontend/lead/lead_requests.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/messages.h"

namespace quorum::transport {
namespace {

// A message for watchers names all partitions, so the changes of this time share one.
constexpr Duration kPublishPause = std::chrono::milliseconds(50);
// A read round may fail at once, and the coordinator would then ask again without a pause.
constexpr Duration kFailedRoundPause = std::chrono::milliseconds(20);

lead::Settings SettingsOf(const LeadSettings& settings) {
  return {std::chrono::milliseconds(settings.timeout_ms),
          std::chrono::milliseconds(settings.grace_ms), settings.standbys > 0};
}

bool LeadsIn(const shard::PartitionDescription& own, Epoch epoch) {
  return own.error == raft::RaftError::kNone && own.leads_since.has_value() &&
         own.hint.epoch == epoch;
}

grpc::ByteBuffer BufferWith(const std::string& bytes) {
  const grpc::Slice slice(bytes);
  return {&slice, 1};
}

}  // namespace

LeadDriver::LeadDriver(ClientParts& parts, std::shared_ptr<LeadThread> thread,
                       const controller::TopicView& topic, const shard::PartitionDescription& own)
    : parts_(parts),
      thread_(std::move(thread)),
      topic_{topic.name, topic.id, static_cast<uint32_t>(topic.partitions.size())},
      epoch_(own.hint.epoch),
      settings_(topic.policy.lead),
      coordinator_(topic_.partition_count, SettingsOf(settings_),
                   own.leads_since.value_or(own.now)),
      alarm_(thread_, parts.clock, [this] { OnAlarm(); }) {}

void LeadDriver::Join(const v1::LeadRequest& request, const std::shared_ptr<ClientStream>& stream) {
  CHECK(!has_ended());
  const lead::StreamId id = ++last_stream_;
  members_[id] = {request.join().member(), stream};
  const auto self = shared_from_this();
  stream->Attach({[self, id](const v1::LeadRequest& message, const std::function<void()>& next) {
                    self->Take(id, message);
                    next();
                  },
                  [self, id](Upstream::Cause cause) {
                    self->members_.erase(id);
                    self->Step(lead::StreamGone{id, cause});
                  }});
  Take(id, request);
}

void LeadDriver::Take(lead::StreamId id, const v1::LeadRequest& request) {
  auto decoded = DecodeLeadRequest(request, id, topic_.name, topic_.partition_count);
  if (auto* event = std::get_if<lead::Event>(&decoded)) return Step(std::move(*event));
  const std::shared_ptr<ClientStream> stream = members_.at(id).stream;
  stream->Fail(std::get<CallError>(decoded));
}

void LeadDriver::Step(lead::Event event) {
  events_.push_back(std::move(event));
  if (events_.size() > 1) return;
  const MonoTime now = parts_.clock.Now();
  for (; !events_.empty(); events_.pop_front()) {
    for (const lead::Effect& effect : coordinator_.Step(events_.front(), now)) {
      std::visit([this](const auto& kind) { this->Do(kind); }, effect);
    }
  }
  if (!watched_.empty()) publish_at_ = std::min(publish_at_, now + kPublishPause);
  alarm_.SetBy(std::min(coordinator_.wake_at(), publish_at_), weak_from_this());
}

void LeadDriver::Do(const lead::Send& send) {
  if (const auto* grant = std::get_if<lead::Granted>(&send.message)) {
    grants_ += grant->partitions.size();
  }
  const auto member = members_.find(send.stream);
  if (member == members_.end()) return;
  const std::shared_ptr<ClientStream> stream = member->second.stream;
  stream->Send(Serialized(EncodeLeadResponse(send.message, topic_)));
}

void LeadDriver::Do(const lead::EndStream& end) {
  const auto member = members_.extract(end.stream);
  if (member.empty()) return;
  member.mapped().stream->End(
      farewell_.value_or(StatusOfEnd(end.reason, member.mapped().id, topic_)));
}

void LeadDriver::Do(const lead::ProveLeadership& prove) {
  const auto failed = [thread = thread_, self = weak_from_this(), round = prove.round] {
    thread->PostAfter(kFailedRoundPause, [self, round] {
      const std::shared_ptr<LeadDriver> driver = self.lock();
      if (driver == nullptr) return;
      driver->CheckLeadership();
      driver->Step(lead::RoundEnded{round, false});
    });
  };
  const auto done = [failed, take = Taker(), epoch = epoch_,
                     round = prove.round](const shard::PartitionDescription& own) {
    LeadsIn(own, epoch) ? take(lead::RoundEnded{round, true}) : failed();
  };
  const PartitionId first{topic_.id, 0};
  const shard::DescribeCall call{first, done, /*linearizable=*/true, prove.deadline};
  if (!parts_.shards.ForPartition(first).Post(call)) failed();
}

TakeLeadEvent LeadDriver::Taker() {
  return [thread = thread_, self = weak_from_this()](lead::Event event) {
    thread->Post([self, event = Share(std::move(event))] {
      if (const std::shared_ptr<LeadDriver> driver = self.lock()) driver->Step(std::move(*event));
    });
  };
}

void LeadDriver::OnAlarm() {
  const MonoTime now = parts_.clock.Now();
  if (now >= coordinator_.wake_at()) Step(lead::TimePassed{});
  if (now >= publish_at_) Publish();
  alarm_.SetBy(std::min(coordinator_.wake_at(), publish_at_), weak_from_this());
}

v1::Owners LeadDriver::Describe(const std::string& group) const {
  return EncodeOwners(coordinator_.Describe(group), topic_, parts_.self.self.id);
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
}

void LeadDriver::Publish() {
  publish_at_ = kNever;
  for (auto& [group, watched] : watched_) Show(group, &watched);
}

void LeadDriver::Show(const std::string& group, Watched* watched) const {
  const uint64_t version = coordinator_.VersionOf(group);
  if (std::exchange(watched->version, version) == version && !watched->shown.empty()) return;
  v1::WatchOwnersResponse response;
  *response.mutable_owners() = Describe(group);
  std::string bytes = response.SerializeAsString();
  if (bytes == watched->shown) return;
  watched->shown = std::move(bytes);
  const grpc::ByteBuffer message = BufferWith(watched->shown);
  for (const auto& [id, stream] : watched->streams) stream->Send(message);
}

void LeadDriver::Review() {
  if (has_ended()) return;
  const shard::LeaderHint hint = parts_.hints.Find({topic_.id, 0});
  if (parts_.shutting_down.load() || hint.epoch > epoch_) return Resign();
  // While the node loads an image of the catalog, its copy may lack the topic.
  if (!parts_.catalog.CaughtUp()) return;
  const auto topic = parts_.catalog.FindTopic(topic_.name);
  if (topic == nullptr) {
    return End(lead::TopicDeleted{},
               CallError(v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION,
                         absl::StrCat("the topic ", topic_.name, " was deleted"))
                   .With("topic", topic_.name));
  }
  if (const auto replaced = CheckTopicId(CallOptions(), *topic, topic_.id)) {
    return End(lead::TopicDeleted{}, *replaced);
  }
  if (std::exchange(settings_, topic->policy.lead) == topic->policy.lead) return;
  Step(lead::SettingsChanged{SettingsOf(settings_)});
}

void LeadDriver::CheckLeadership() {
  const auto done = [thread = thread_, self = weak_from_this(),
                     epoch = epoch_](const shard::PartitionDescription& own) {
    if (LeadsIn(own, epoch) || own.error == raft::RaftError::kThrottled) return;
    thread->Post([self] {
      const std::shared_ptr<LeadDriver> driver = self.lock();
      if (driver == nullptr) return;
      // The replica may be gone with its topic, and members should learn that reason.
      driver->Review();
      driver->Resign();
    });
  };
  const PartitionId first{topic_.id, 0};
  // A lost call does no harm, because the check is repeated.
  (void)parts_.shards.ForPartition(first).Post(shard::DescribeCall{first, done});
}

void LeadDriver::End(lead::Event last, const CallError& error) {
  if (has_ended()) return;
  farewell_ = error.ToGrpc();
  for (const auto& [group, watched] : std::exchange(watched_, {})) {
    for (const auto& [id, stream] : watched.streams) stream->End(error.ToGrpc());
  }
  Step(std::move(last));
}

void LeadDriver::Count(LeadStats* stats) {
  const lead::Census census = coordinator_.Count();
  stats->groups += census.groups;
  stats->members += census.members;
  stats->owned += census.owned;
  stats->unowned += census.unowned;
  stats->grants += std::exchange(grants_, 0);
}

}  // namespace quorum::transport
