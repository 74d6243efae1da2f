#include "client/get.h"

#include <chrono>
#include <utility>
#include <variant>

#include "client/admin.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/deadline.h"
#include "client/partitioner.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

// It doubles after each timeout, so a long scan gets its time.
constexpr Duration kFirstGetAttempt = std::chrono::seconds(4);

KeyState KeyStateOf(const PartitionName& partition, const std::string& key,
                    const v1::GetResponse& response) {
  KeyState state{partition, key, {}, {}, Offset(response.next_offset()), {}, response.topic_id()};
  if (response.has_leader_epoch()) state.last_epoch = Epoch(response.leader_epoch());
  if (!response.has_record()) return state;
  const v1::TextRecord& record = response.record();
  state.value = record.has_value() ? record.value() : record.binary_value();
  state.offset = Offset(record.offset());
  state.version = response.version();
  state.timestamp_ms = record.timestamp_ms();
  return state;
}

}  // namespace

Result<KeyState> GetKey(const QuorumClient& client, const GetSpec& spec,
                        const CallOptions& options) {
  const Clock& clock = client.core()->clock;
  const MonoTime deadline = DeadlineAfter(clock.Now(), options.timeout);
  v1::GetRequest request;
  request.set_topic(spec.topic);
  request.set_binary_key(spec.key);
  request.set_stale_ok(spec.stale_ok);
  request.set_partition(spec.partition.value_or(0));
  if (!spec.partition.has_value()) {
    const Result<Topic> topic = Admin(client).DescribeTopic(spec.topic, options);
    if (!topic.ok()) return topic.error();
    const uint32_t count = topic.value().partition_count();
    const KeyPartitioner partitioner = PartitionerOf(topic.value());
    if (count > 0) request.set_partition(PartitionUnder(partitioner, spec.key, count));
    request.set_topic_id(topic.value().topic_id());
  }
  const PartitionName partition{spec.topic, request.partition()};
  auto steps = StepsOf<v1::GetRequest, v1::GetResponse>();
  steps.set_timeout = &SetTimeout<v1::GetRequest>;
  CallSettings settings{
      CallKind::kRead, partition, {deadline - clock.Now(), options.on_retry}, kFirstGetAttempt};
  settings.may_transfer = true;
  const Result<v1::GetResponse> result = Call<v1::GetRequest, v1::GetResponse>(
      client.core(), std::move(settings), std::move(request), std::move(steps));
  if (!result.ok()) return result.error();
  if (!result.value().has_next_offset()) {
    return ClientError(google::rpc::INTERNAL, "malformed get response: no position");
  }
  return KeyStateOf(partition, spec.key, result.value());
}

AppendSpec CompareAndSet(const KeyState& state, std::optional<std::string> value) {
  v1::Record record;
  record.set_key(state.key);
  if (value.has_value()) record.set_value(*std::move(value));
  AppendSpec spec{state.partition, {std::move(record)}, state.next_offset, state.last_epoch};
  spec.same_keys = true;
  spec.topic_id = state.topic_id;
  return spec;
}

bool IsConflict(const AppendOutcome& outcome) {
  const auto* refused = std::get_if<Refused>(&outcome);
  return refused != nullptr && (refused->error.reason == v1::ERROR_REASON_OFFSET_MISMATCH ||
                                refused->error.reason == v1::ERROR_REASON_CONDITION_FAILED ||
                                refused->error.reason == v1::ERROR_REASON_FENCED_LEADER_EPOCH);
}

}  // namespace quorum::client
