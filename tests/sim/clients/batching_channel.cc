#include "tests/sim/clients/batching_channel.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "base/check.h"
#include "service/frontend/keys/batch_request.h"
#include "service/rpc/call_error.h"
#include "service/rpc/messages.h"
#include "tests/sim/world/sim_call.h"

namespace quorum::sim {

struct BatchingChannel::Gathered {
  // Only the first outcome of an operation counts.
  void End(size_t index, PeerAnswer answer) {
    if (const auto done = std::exchange(callers.at(index), nullptr)) done(std::move(answer));
  }

  void OnResult(const v1::BatchResponse::Result& result) {
    const auto* outcome = result.GetReflection()->GetOneofFieldDescriptor(
        result, result.GetDescriptor()->FindOneofByName("outcome"));
    const auto& message = result.GetReflection()->GetMessage(result, outcome);
    if (!result.has_error()) return End(result.index(), {grpc::Status::OK, Serialized(message)});
    google::rpc::Status error;
    CHECK(error.ParseFromString(message.SerializeAsString()));
    End(result.index(), {StatusOf(error)});
  }

  v1::BatchRequest request;
  std::vector<std::function<void(PeerAnswer)>> callers;
  std::vector<WorldTime> deadlines;
  std::vector<int> results;
};

void BatchingChannel::Call(const std::string& path, absl::string_view principal,
                           const grpc::ByteBuffer& request, Duration timeout,
                           std::function<void(PeerAnswer)> done) {
  const auto* field = v1::BatchRequest::Operation::descriptor()->FindFieldByName(
      absl::AsciiStrToLower(path.substr(path.rfind('/') + 1)));
  if (field == nullptr || timeout <= 2 * linger_ ||
      (next_ != nullptr && next_->callers.size() == frontend::kBatchOperationsMax)) {
    return world_.calls.Dial(node_)->Call(path, principal, request, timeout, std::move(done));
  }
  if (next_ == nullptr) {
    next_ = std::make_shared<Gathered>();
    world_.queue.After(linger_, [this] { Send(); });
  }
  auto* operation = next_->request.add_operations();
  const grpc::Slice bytes = Flattened(request);
  CHECK(operation->GetReflection()
            ->MutableMessage(operation, field)
            ->ParseFromArray(bytes.begin(), static_cast<int>(bytes.size())));
  world_.queue.After(timeout, [batch = next_, index = next_->callers.size()] {
    batch->End(index, {{grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded"}});
  });
  next_->callers.push_back(std::move(done));
  next_->deadlines.push_back(world_.queue.now() + timeout);
  next_->results.push_back(0);
}

void BatchingChannel::Send() {
  const std::shared_ptr<Gathered> batch = std::exchange(next_, nullptr);
  Duration longest = Duration::zero();
  for (size_t index = 0; index < batch->deadlines.size(); ++index) {
    const Duration left = batch->deadlines[index] - world_.queue.now();
    longest = std::max(longest, left);
    batch->request.mutable_operations(static_cast<int>(index))
        ->set_deadline_ms(
            static_cast<uint32_t>(std::max<int64_t>(1, left / std::chrono::milliseconds(1))));
  }
  const auto call = std::static_pointer_cast<SimCall>(NewStream(PathOf<v1::BatchRequest>(), ""));
  const auto on_message = [batch, call](grpc::ByteBuffer bytes) {
    v1::BatchResponse message;
    CHECK(grpc::SerializationTraits<v1::BatchResponse>::Deserialize(&bytes, &message).ok());
    for (const v1::BatchResponse::Result& result : message.results()) {
      ++batch->results.at(result.index());
      batch->OnResult(result);
    }
    call->Read();
  };
  const auto on_end = [this, batch](const grpc::Status& status) {
    for (size_t index = 0; index < batch->results.size(); ++index) {
      const int results = batch->results[index];
      if (results > 1 || (status.ok() && results == 0) ||
          (IsRefused(RpcStatusOf(status)) && results > 0)) {
        world_.failure.Report("keys", "an operation of a batch has ", results, " results");
      }
      if (!status.ok()) batch->End(index, {status});
    }
  };
  CHECK(call->Start({on_message, on_end}));
  call->SetTimeout(longest);
  call->Write(Serialized(batch->request));
  call->CloseWrites();
  call->Read();
}

}  // namespace quorum::sim
