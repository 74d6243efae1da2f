#include "tests/sim/clients/lead_link.h"

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/rpc/messages.h"

namespace quorum::sim {

lead::StreamId LeadLink::Open(NodeId node, v1::LeadRequest join) {
  const lead::StreamId id = coordinators_.OnOpened();
  join.mutable_join()->set_address(absl::StrCat(id));
  world_.tracer.Note(
      node, absl::StrCat(join.join().member(), "/", join.join().instance(), " opens stream ", id));
  const auto stream = open_[id] = world_.calls.Dial(node)->NewStream(PathOf<v1::LeadRequest>(), "");
  PeerStream::Hooks hooks;
  hooks.on_message = [this, id, stream](const grpc::ByteBuffer& bytes) {
    Pass(down_, [this, id, stream, bytes] {
      OnMessage(id, bytes);
      stream->Read();
    });
  };
  hooks.on_end = [this, id](const grpc::Status& status) {
    Pass(down_, [this, id, status] {
      if (open_.erase(id) == 0) return;
      coordinators_.OnLeft(id);
      world_.tracer.Note(NodeId(0), absl::StrCat("stream ", id, " ends: ", status.error_message()));
      hooks_.on_end(id, status);
    });
  };
  CHECK(stream->Start(std::move(hooks)));
  stream->Read();
  Send(id, join);
  return id;
}

void LeadLink::OnMessage(lead::StreamId id, grpc::ByteBuffer bytes) {
  v1::LeadResponse message;
  CHECK(grpc::SerializationTraits<v1::LeadResponse>::Deserialize(&bytes, &message).ok());
  if (open_.count(id) > 0) hooks_.on_message(id, message);
}

void LeadLink::Send(lead::StreamId id, const v1::LeadRequest& request) {
  Pass(up_, [stream = open_.at(id), bytes = Serialized(request)] { stream->Write(bytes); });
}

void LeadLink::Close(lead::StreamId id, bool noticed) {
  coordinators_.OnLeft(id);
  if (noticed) {
    coordinators_.OnClosed(id);
    open_.at(id)->Cancel();
  }
  open_.erase(id);
}

void LeadLink::Pass(Valve& valve, std::function<void()> work) {
  valve.held.push_back(std::move(work));
  if (valve.held.size() == 1) Flush(valve);
}

void LeadLink::Flush(Valve& valve) {
  for (; !valve.held.empty(); valve.held.pop_front()) {
    if (world_.queue.now() < valve.closed_until) {
      return world_.queue.After(world_.options.raft.election_timeout / 4,
                                [this, &valve] { Flush(valve); });
    }
    valve.held.front()();
  }
}

}  // namespace quorum::sim
