#include "tests/service/frontend/tail_world.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>
#include <numeric>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/frontend/log_service.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/caller.h"
#include "service/rpc/messages.h"
#include "service/rpc/server_call.h"
#include "tests/service/frontend/client_node.h"
#include "tests/service/transport/common/random_messages.h"

namespace quorum::frontend {
namespace {

using transport::KeyOf;
using transport::MakeBatch;

std::string EndInWords(const google::rpc::Status& status) {
  if (status.code() == 0) return "OK";
  const auto info = ErrorInfoOf(status);
  if (!info.has_value()) return absl::StrCat(status.code());
  const auto cause = MetadataText(status, "stalled");
  return cause.has_value() ? absl::StrCat(info->reason(), ":", *cause) : info->reason();
}

void NoteResponse(const v1::TailResponse& response, TailClient::Seen* seen) {
  CHECK(seen->end.empty());
  if (response.has_progress()) seen->progress.push_back(response.progress());
  for (const v1::RecordBatch& batch : response.records().batches()) {
    for (const v1::Record& record : batch.records()) {
      seen->offsets.push_back(batch.base_offset() + record.offset_delta());
    }
  }
  for (const v1::TextRecord& record : response.text_records().records()) {
    seen->offsets.push_back(record.offset());
  }
}

class NamedCaller final : public Caller {
 public:
  NamedCaller(std::string name, const std::set<std::string>& denied)
      : name_(std::move(name)), denied_(denied) {}

  const std::string& principal() const override { return name_; }
  bool is_node() const override { return false; }
  bool CanSee(absl::string_view /*topic*/) const override { return true; }
  bool Has(Right /*right*/, const std::optional<std::string>& /*topic*/) const override {
    return true;
  }
  bool IsConfined() const override { return false; }
  std::optional<CallError> AuthorizeTopic(const std::string& topic) override {
    if (denied_.count(topic) == 0) return std::nullopt;
    return CallError(v1::ERROR_REASON_ACCESS_DENIED, "the test says so");
  }
  void Describe(v1::DescribeCallerResponse* /*response*/) const override {}
  void NoteScanned(uint64_t /*bytes*/) override {}
  void NoteRequest(size_t /*bytes*/) override {}
  std::optional<CallError> Authorize(google::protobuf::Message* /*request*/) override {
    return std::nullopt;
  }
  void AddDenials(google::protobuf::Message* /*response*/) const override {}

 private:
  const std::string name_;
  const std::set<std::string>& denied_;
};

class QueuedWorkers final : public Workers {
 public:
  explicit QueuedWorkers(Scheduler& scheduler) : scheduler_(scheduler) {}
  void Post(Work work) override {
    scheduler_.RunAfter({}, [kept = Share(std::move(work))] { (*kept)(); });
  }

 private:
  Scheduler& scheduler_;
};

}  // namespace

v1::TailRequest TailAt(int64_t offset, uint32_t partition) {
  v1::TailRequest request;
  request.set_topic("orders");
  request.set_partition(partition);
  request.set_offset(offset);
  return request;
}

std::vector<int64_t> OffsetRange(int64_t first, int64_t end) {
  std::vector<int64_t> offsets(static_cast<size_t>(end - first));
  std::iota(offsets.begin(), offsets.end(), first);
  return offsets;
}

ParkingShard::Partition& ParkingShard::At(uint32_t index) {
  const auto [found, added] = partitions_.try_emplace(index);
  if (added) {
    found->second.status.hint = {KeyOf(2), Epoch(3)};
    found->second.status.high_watermark = Offset(0);
  }
  return found->second;
}

void ParkingShard::Append(uint32_t partition, size_t value_size) {
  Add(partition, MakeBatch(Orders(partition), At(partition).status.exposed, value_size));
}

void ParkingShard::AppendControl(uint32_t partition) {
  BatchDraft draft;
  draft.record_count = 1;
  draft.control = true;
  draft.records = std::string("\x62\x00", 2);
  Add(partition,
      RecordBatch::Seal(Orders(partition), At(partition).status.exposed, Epoch(3), draft));
}

void ParkingShard::Add(uint32_t partition, RecordBatch batch) {
  const Offset end = batch.next_offset();
  At(partition).batches.push_back(std::move(batch));
  Change(partition,
         [end](shard::ReplicaStatus& status) { status.high_watermark = status.exposed = end; });
}

void ParkingShard::Change(uint32_t partition,
                          const std::function<void(shard::ReplicaStatus&)>& change) {
  change(At(partition).status);
  for (shard::ReadCall& call : std::exchange(parked_, {})) Read(std::move(call));
}

void ParkingShard::Serve(shard::ShardCall call) {
  if (is_stuck) return;
  if (auto* describe = std::get_if<shard::DescribeCall>(&call)) {
    ++calls;
    shard::PartitionDescription description;
    static_cast<shard::ReplicaStatus&>(description) = At(describe->partition.index).status;
    return describe->done(description);
  }
  shard::ReadCall& read = std::get<shard::ReadCall>(call);
  if (read.partition.topic == TopicId(0)) {
    ++probes;
    return read.done({});
  }
  ++calls;
  Read(std::move(read));
}

void ParkingShard::Read(shard::ReadCall call) {
  if (call.seen.has_value() && call.owner.expired()) return;
  const Partition& partition = At(call.partition.index);
  shard::ReadResult result;
  static_cast<shard::ReplicaStatus&>(result) = partition.status;
  result.next = call.from;
  size_t bytes = 0;
  for (const RecordBatch& batch : partition.batches) {
    if (batch.next_offset() <= call.from) continue;
    if ((bytes += batch.size()) > call.max_bytes && !result.batches.empty()) break;
    result.batches.push_back(batch);
    result.next = batch.next_offset();
  }
  const bool waits = result.batches.empty() && result.error == raft::RaftError::kNone &&
                     call.seen.has_value() && call.seen->Version() == result.Version();
  if (waits) {
    parked_.push_back(std::move(call));
  } else {
    call.done(std::move(result));
  }
}

size_t ParkingShard::parked() const {
  return static_cast<size_t>(std::count_if(parked_.begin(), parked_.end(),
                                           [](const auto& call) { return !call.owner.expired(); }));
}

TailClient::TailClient(std::shared_ptr<PeerStream> stream, bool many)
    : stream_(std::move(stream)), many_(many) {
  CHECK(stream_->Start({[this](grpc::ByteBuffer bytes) { Take(bytes); },
                        [this](const grpc::Status& status) {
                          (many_ ? end : tail().end) = EndInWords(RpcStatusOf(status));
                        }}));
  Resume();
}

void TailClient::Send(const google::protobuf::MessageLite& request) {
  stream_->Write(Serialized(request));
}

void TailClient::Add(uint64_t id, const v1::TailRequest& request) {
  v1::TailManyRequest change;
  change.add_add()->set_id(id);
  *change.mutable_add(0)->mutable_tail() = request;
  Send(change);
}

void TailClient::Resume() {
  paused_ = false;
  if (!std::exchange(reading_, true)) stream_->Read();
}

// A client that is paused takes the message for which it has asked already.
void TailClient::Take(grpc::ByteBuffer bytes) {
  reading_ = false;
  v1::TailResponse response;
  v1::TailManyResponse several;
  if (many_) {
    CHECK(grpc::SerializationTraits<v1::TailManyResponse>::Deserialize(&bytes, &several).ok());
  } else {
    CHECK(grpc::SerializationTraits<v1::TailResponse>::Deserialize(&bytes, &response).ok());
    NoteResponse(response, &tail());
  }
  if (several.has_progress()) heartbeats.push_back(several.progress().open_tails());
  for (const v1::TailManyResponse::Entry& entry : several.entries()) {
    if (entry.has_response()) NoteResponse(entry.response(), &tail(entry.id()));
    if (entry.has_end()) tail(entry.id()).end = EndInWords(entry.end());
  }
  if (!paused_) Resume();
}

// Both ends of one stream.
class TailWorld::Call final : public ServerCall, public PeerStream {
 public:
  Call(TailWorld& world, Service::Handler handler, std::string relayed_as)
      : name(std::move(relayed_as)), world_(world), handler_(std::move(handler)) {}

  bool Start(Hooks hooks) override {
    hooks_ = std::move(hooks);
    world_.RunAfter({}, [this] { handler_(*this); });
    return true;
  }
  void Write(grpc::ByteBuffer message) override {
    Then([&] { requests_.push_back(message); });
  }
  void CloseWrites() override {
    Then([&] { closed_ = true; });
  }
  void Read() override {
    Then([&] { CHECK(!std::exchange(reading_, true)); });
  }
  void Cancel() override {
    Then([&] { cancelled_ = true; });
  }

  Duration remaining() const override { return Duration::max(); }
  std::optional<absl::string_view> Header(absl::string_view /*key*/) const override { return {}; }
  size_t HeaderCount(absl::string_view /*key*/) const override { return 0; }
  const CallOrigin& origin() const override { return origin_; }
  std::string RemoteAddress() const override { return "test"; }
  bool IsCancelled() const override { return cancelled_; }
  bool IsStopping() const override { return false; }
  void AddTrailer(const char* /*key*/, const std::string& /*value*/) override {}
  void Keep(std::shared_ptr<void> object) override { kept_.push_back(std::move(object)); }
  void Bind(Reactor* reactor) override { reactor_ = reactor; }
  void Read(grpc::ByteBuffer* into) override {
    Then([&] { into_ = into; });
  }
  void Write(grpc::ByteBuffer* message) override {
    CHECK(!response_.has_value() && !status_.has_value());
    Then([&] { response_.emplace().Swap(message); });
  }
  void Finish(const grpc::Status& status) override {
    CHECK(!status_.has_value());
    Then([&] { status_ = status; });
  }
  void WriteAndRead(grpc::ByteBuffer* /*message*/, grpc::ByteBuffer* /*into*/) override {
    CHECK(false);
  }
  void Close(grpc::ByteBuffer* /*last*/, const grpc::Status& status) override { Finish(status); }
  void Hold() override {}
  void Release() override {}

  bool is_open() const { return !status_.has_value(); }
  // Empty for the call of a client.
  const std::string name;

 private:
  // No hook runs inside a function of the stream.
  void Then(const std::function<void()>& change) {
    change();
    world_.RunAfter({}, [this] { Deliver(); });
  }

  void Deliver() {
    if (cancelled_ && is_open() && reactor_ != nullptr && !std::exchange(told_cancel_, true)) {
      reactor_->OnCancel();
    }
    const bool over = cancelled_ || !is_open();
    if (into_ != nullptr && (over || closed_ || !requests_.empty())) {
      const bool ok = !over && !requests_.empty();
      if (ok) into_->Swap(&requests_.front());
      if (ok) requests_.pop_front();
      into_ = nullptr;
      reactor_->OnReadDone(ok);
    }
    const auto arrives = [this] { return reading_ && (name.empty() || !world_.is_cut); };
    if (response_.has_value() && (cancelled_ || arrives())) {
      const grpc::ByteBuffer message = *std::exchange(response_, std::nullopt);
      const bool ok = !cancelled_;
      reading_ = false;
      if (ok) hooks_.on_message(message);
      reactor_->OnWriteDone(ok);
    }
    const bool finished = !is_open() && !response_.has_value();
    if (hooks_.on_end != nullptr && (cancelled_ || (finished && arrives()))) {
      std::exchange(hooks_, {}).on_end(cancelled_ ? grpc::Status::CANCELLED : *status_);
    }
    if (finished && into_ == nullptr && !std::exchange(done_, true)) {
      if (reactor_ != nullptr) reactor_->OnDone();
      kept_.clear();
    }
  }

  TailWorld& world_;
  const Service::Handler handler_;
  const CallOrigin origin_{};
  Hooks hooks_;
  Reactor* reactor_ = nullptr;
  std::vector<std::shared_ptr<void>> kept_;
  std::deque<grpc::ByteBuffer> requests_;
  grpc::ByteBuffer* into_ = nullptr;
  std::optional<grpc::ByteBuffer> response_;
  std::optional<grpc::Status> status_;
  bool closed_ = false;
  bool reading_ = false;
  bool cancelled_ = false;
  bool told_cancel_ = false;
  bool done_ = false;
};

struct TailWorld::Node final : Peers {
  struct Channel final : PeerChannel {
    explicit Channel(TailWorld& its_world) : world(its_world) {}
    const std::string& address() const override { return name; }
    bool IsReady() override { return true; }
    void Call(const std::string& /*path*/, absl::string_view /*principal*/,
              const grpc::ByteBuffer& /*request*/, Duration /*timeout*/,
              std::function<void(PeerAnswer)> /*done*/) override {
      CHECK(false);
    }
    std::shared_ptr<PeerStream> NewStream(const std::string& path,
                                          absl::string_view principal) override {
      return world.Dial(2, path, std::string(principal), /*relayed=*/true);
    }

    TailWorld& world;
    const std::string name = "two";
  };

  Node(TailWorld& world, int32_t id, const ClientLimits& limits)
      : channel(std::make_shared<Channel>(world)),
        parts{Receiver{"c-1", KeyOf(id), 16},
              shards,
              catalog,
              controller,
              hints,
              addresses,
              liveness,
              *this,
              world,
              world,
              limits} {
    catalog.Add(2, "orders", 20, {2});
    // Without a hint, a relay would pause before its first attempt.
    for (uint32_t index = 0; index < 20; ++index) hints.Note(Orders(index), {KeyOf(2), Epoch(3)});
    shards.on_call = [&world, id](shard::ShardCall call) {
      world.RunAfter({}, [&world, id, call] {
        if (id == 2) return world.log.Serve(call);
        shard::PartitionDescription none;
        none.error = raft::RaftError::kUnknownTopicOrPartition;
        std::get<shard::DescribeCall>(call).done(none);
      });
    };
  }

  std::shared_ptr<PeerChannel> Find(NodeId /*node*/, ChannelUse /*use*/) override {
    return channel;
  }
  std::shared_ptr<void> Hold() override { return channel; }

  const std::shared_ptr<Channel> channel;
  FakeShards shards;
  FakeCatalog catalog;
  FakeController controller;
  LeaderHints hints;
  AddressBook addresses;
  PeerLiveness liveness{addresses};
  ClientParts parts;
  LogService service{parts};
};

TailWorld::TailWorld(const ClientLimits& limits) {
  for (const int32_t id : {1, 2}) nodes_[id] = std::make_unique<Node>(*this, id, limits);
}

// Every stream must give back its memory when it ends.
TailWorld::~TailWorld() {
  is_cut = false;
  for (TailClient& client : clients_) client.stream().Cancel();
  Run();
  CHECK(Relayed().empty());
  for (const auto& [id, node] : nodes_) CHECK_EQ(node->parts.memory.Held(MemoryUse::kRecords), 0u);
  CHECK_EQ(log.parked(), 0u);
}

void TailWorld::Run(Duration time) {
  const MonoTime end = now_ + time;
  while (!events_.empty() && events_.begin()->first <= end) {
    const auto event = events_.extract(events_.begin());
    now_ = event.key();
    event.mapped()();
  }
  now_ = end;
}

void TailWorld::RunAfter(Duration wait, std::function<void()> run) {
  events_.emplace(now_ + wait, [this, wait, run = std::move(run)] {
    if (wait > Duration::zero()) ++timers;
    run();
  });
}

std::unique_ptr<Workers> TailWorld::StartWorkers(size_t /*threads*/) {
  return std::make_unique<QueuedWorkers>(*this);
}

std::shared_ptr<TailWorld::Call> TailWorld::Dial(int32_t node, const std::string& path,
                                                 const std::string& principal, bool relayed) {
  const Service::Handler handler = nodes_.at(node)->service.handlers().at(path);
  const std::string name =
      absl::StrCat(path.substr(path.rfind('/') + 1), principal.empty() ? "" : " ", principal);
  const auto call = std::make_shared<Call>(*this, handler, relayed ? name : "");
  if (!principal.empty()) call->set_caller(std::make_shared<NamedCaller>(principal, denied));
  return calls_.emplace_back(call);
}

TailClient& TailWorld::Tail(int32_t node, const v1::TailRequest& request,
                            const std::string& principal) {
  TailClient& client =
      clients_.emplace_back(Dial(node, PathOf<v1::TailRequest>(), principal, false), false);
  client.Send(request);
  Run();
  return client;
}

TailClient& TailWorld::Many(int32_t node, const std::string& principal) {
  TailClient& client =
      clients_.emplace_back(Dial(node, PathOf<v1::TailManyRequest>(), principal, false), true);
  Run();
  return client;
}

ClientParts& TailWorld::parts(int32_t node) { return nodes_.at(node)->parts; }
FakeCatalog& TailWorld::catalog(int32_t node) { return nodes_.at(node)->catalog; }
FakeShards& TailWorld::shards(int32_t node) { return nodes_.at(node)->shards; }

std::multiset<std::string> TailWorld::Relayed() const {
  std::multiset<std::string> names;
  for (const std::shared_ptr<Call>& call : calls_) {
    if (call->is_open() && !call->name.empty()) names.insert(call->name);
  }
  return names;
}

}  // namespace quorum::frontend
