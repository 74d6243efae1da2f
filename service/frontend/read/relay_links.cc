#include "service/frontend/read/relay_links.h"

#include <optional>

#include "base/wire.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/tail_codec.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/messages.h"

namespace quorum::frontend {

std::shared_ptr<void> RelayLinks::Add(NodeId node, PeerChannel& channel,
                                      absl::string_view principal, const v1::TailRequest& request,
                                      Hooks hooks) {
  const Key key{node, std::string(principal)};
  v1::TailManyRequest change;
  MutexLock lock(&mutex_);
  if (links_.count(key) == 0) {
    const LinkPtr link =
        Share(Link{key, channel.NewStream(PathOf<v1::TailManyRequest>(), principal),
                   std::make_shared<ResponseTimer>(parts_.clock, parts_.scheduler)});
    if (!link->stream->Start({[this, link](grpc::ByteBuffer message) { OnMessage(link, message); },
                              [this, link](const grpc::Status& status) { End(link, status); }})) {
      return nullptr;
    }
    links_.emplace(key, link);
    EncodeDuration(kRelayHeartbeat, change.mutable_progress_interval());
    Read(link, 0);
  }
  const LinkPtr& link = links_.at(key);
  const uint64_t id = ++last_id_;
  link->tails.emplace(id, std::make_shared<const Hooks>(std::move(hooks)));
  v1::TailManyRequest::Add* add = change.add_add();
  add->set_id(id);
  *add->mutable_tail() = request;
  link->stream->Write(Serialized(change));
  return {link.get(), [this, link, id](void*) { Remove(link, id); }};
}

void RelayLinks::Remove(const LinkPtr& link, uint64_t id) {
  MutexLock lock(&mutex_);
  if (link->tails.erase(id) == 0) return;
  if (link->tails.empty()) return Close(*link);
  v1::TailManyRequest change;
  change.add_remove(id);
  link->stream->Write(Serialized(change));
}

// Each expectation replaces the one before it, so no ticket is claimed.
void RelayLinks::Read(const LinkPtr& link, size_t last_bytes) {
  (void)link->watch->Expect(parts_.clock.Now() + RelaySilenceMax(last_bytes), [this, link] {
    End(link, StallError(shard::Stall::kNoLeader).ToGrpc());
  });
  link->stream->Read();
}

void RelayLinks::OnMessage(const LinkPtr& link, const grpc::ByteBuffer& message) {
  const std::string bytes = FlatBytes(message);
  wire::Reader reader(bytes);
  bool sound = true;
  for (wire::Field field; sound && reader.Next(&field);) {
    if (field.number == v1::TailManyResponse::kEntriesFieldNumber) {
      sound = OnEntry(link, field.content);
    }
  }
  if (!sound || !reader.ok()) {
    return End(link, {grpc::StatusCode::UNAVAILABLE, "another node has sent a malformed message"});
  }
  MutexLock lock(&mutex_);
  if (!link->closed) Read(link, bytes.size());
}

// The response stays in its bytes, because it may hold 100,000 records.
bool RelayLinks::OnEntry(const LinkPtr& link, absl::string_view entry) {
  using Entry = v1::TailManyResponse::Entry;
  uint64_t id = 0;
  std::optional<absl::string_view> response;
  std::optional<google::rpc::Status> end;
  wire::Reader reader(entry);
  for (wire::Field field; reader.Next(&field);) {
    if (field.number == Entry::kIdFieldNumber) id = field.value;
    if (field.number == Entry::kResponseFieldNumber) response = field.content;
    if (field.number == Entry::kEndFieldNumber && !end.emplace().ParseFromString(field.content)) {
      return false;
    }
  }
  if (!reader.ok()) return false;
  std::shared_ptr<const Hooks> hooks;
  {
    MutexLock lock(&mutex_);
    const auto found = link->tails.find(id);
    if (found == link->tails.end()) return true;
    hooks = found->second;
  }
  if (response.has_value()) hooks->on_message(*response);
  if (end.has_value()) hooks->on_end(StatusOf(*end));
  return true;
}

void RelayLinks::End(const LinkPtr& link, const grpc::Status& status) {
  std::map<uint64_t, std::shared_ptr<const Hooks>> tails;
  {
    MutexLock lock(&mutex_);
    if (link->closed) return;
    Close(*link);
    tails.swap(link->tails);
  }
  // This node never closes its side, so a tail must not take an OK for its own end.
  const grpc::Status error =
      status.ok() ? grpc::Status(grpc::StatusCode::UNAVAILABLE, "the relay has ended") : status;
  for (const auto& [id, hooks] : tails) hooks->on_end(error);
}

void RelayLinks::Close(Link& link) {
  link.closed = true;
  link.watch->Stop();
  link.stream->Cancel();
  links_.erase(link.key);
}

}  // namespace quorum::frontend
