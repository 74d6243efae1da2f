#include "tests/service/frontend/keys/key_cluster.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/plant_testing.h"
#include "service/rpc/call_error.h"

namespace quorum::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

std::string ReasonOf(const grpc::Status& status) {
  if (status.ok()) return "OK";
  const auto info = ErrorInfoOf(RpcStatusOf(status));
  return info.has_value() ? info->reason() : status.error_message();
}

void Mirror::Resume() {
  stalled = false;
  if (!std::exchange(reading, true)) stream->Read();
}

SimOptions CalmKeyOptions() {
  SimOptions options;
  options.round_cost = std::chrono::microseconds(10);
  options.network.delay_min = options.network.delay_max = milliseconds(1);
  options.disk.sync_min = options.disk.sync_max = milliseconds(1);
  options.snapshots.metadata_segment_bytes = 1 << 20;
  options.snapshots.fold_dead_min = 1000;
  options.snapshots.renewal_period = seconds(5);
  options.voters.metadata_voters = 3;
  // Otherwise the simulator gives each node an observer of each partition.
  options.voters.command_every = std::chrono::hours(1);
  options.keys.leases = true;
  options.keys.sweep = seconds(2);
  options.keys.grace_max = seconds(10);
  return options;
}

v1::PutRequest PutOf(const std::string& topic, const std::string& key, const std::string& value,
                     int ttl_seconds) {
  v1::PutRequest request;
  request.set_topic(topic);
  request.set_key(key);
  request.set_value(value);
  if (ttl_seconds > 0) request.mutable_ttl()->set_seconds(ttl_seconds);
  return request;
}

v1::GetKeyRequest GetOf(const std::string& topic, const std::string& key) {
  v1::GetKeyRequest request;
  request.set_topic(topic);
  request.set_key(key);
  return request;
}

v1::ListRequest ListOf(const std::string& topic) {
  v1::ListRequest request;
  request.set_topic(topic);
  return request;
}

v1::WatchRequest WatchOf(const std::string& topic, const std::string& prefix) {
  v1::WatchRequest request;
  request.set_topic(topic);
  request.set_prefix(prefix);
  return request;
}

void ExpectOnlyPlantFails(Plant plant, bool (*holds)()) {
  EXPECT_TRUE(holds());
  plants::SetPlant(plant);
  EXPECT_FALSE(holds());
  plants::SetPlant(Plant::kNone);
}

KeyCluster::KeyCluster(const SimOptions& options)
    : cluster_(options, &statistics_, nullptr),
      nodes_(options.voter_nodes + options.observer_nodes) {
  cluster_.Found();
  RunFor(seconds(10));
}

// Every call must give back its memory.
KeyCluster::~KeyCluster() {
  for (Mirror& mirror : mirrors_) mirror.stream->Cancel();
  for (int id = 1; id <= nodes_; ++id) {
    RunUntil([&] { return !node(id).up() || node(id).Frontend().reader_bytes() == 0; });
  }
}

void KeyCluster::RunUntil(const std::function<bool()>& holds) {
  const WorldTime end = world().queue.now() + std::chrono::minutes(2);
  while (!cluster_.failed() && !holds()) {
    CHECK(world().queue.now() < end) << "The condition does not come true.";
    RunFor(milliseconds(1));
  }
  CHECK(!cluster_.failed()) << cluster_.failure();
}

PartitionId KeyCluster::Create(const std::string& topic, bool leases, uint32_t replicas,
                               const std::map<std::string, std::string>& settings,
                               uint32_t partitions) {
  if (replicas == 0) replicas = static_cast<uint32_t>(std::min(nodes_, 3));
  controller::TopicCreation creation{topic, partitions, replicas};
  creation.config = settings;
  creation.config.insert({{"cleanup.policy", "compact"}, {"key.partitioner", "murmur2"}});
  if (leases) creation.config["key.leases"] = "true";
  PartitionId first;
  node(LeaderOf(kMetadataPartition))
      .controller()
      ->ServeClient(creation, [&first](const controller::ControllerResult& result) {
        CHECK(result.error == controller::ControllerError::kNone) << result.message;
        first = {result.topic->id, 0};
      });
  RunFor(seconds(5));
  return first;
}

int KeyCluster::LeaderOf(PartitionId partition) {
  for (int id = 1; id <= nodes_; ++id) {
    const raft::Replica* replica = node(id).Find(partition);
    if (replica != nullptr && replica->is_ready_leader() && !node(id).paused()) return id;
  }
  LOG(FATAL) << "No node leads " << partition;
}

int KeyCluster::Beside(PartitionId partition, bool with_replica) {
  for (int id = 1; id <= nodes_; ++id) {
    const bool has_replica = node(id).Find(partition) != nullptr;
    if (id != LeaderOf(partition) && has_replica == with_replica) return id;
  }
  LOG(FATAL) << "There is no such node.";
}

Answer<v1::PutResponse> KeyCluster::Call(int node, const v1::PutRequest& request) {
  return Await(Send<v1::PutResponse>(node, request));
}
Answer<v1::GetKeyResponse> KeyCluster::Call(int node, const v1::GetKeyRequest& request) {
  return Await(Send<v1::GetKeyResponse>(node, request));
}
Answer<v1::ListResponse> KeyCluster::Call(int node, const v1::ListRequest& request) {
  return Await(Send<v1::ListResponse>(node, request));
}
Answer<v1::CommitResponse> KeyCluster::Call(int node, const v1::CommitRequest& request) {
  return Await(Send<v1::CommitResponse>(node, request));
}

v1::TxnRequest KeyCluster::Batch(const std::string& topic, int first, int end,
                                 std::optional<size_t> value_bytes, int ttl_seconds) {
  v1::TxnRequest request;
  request.set_topic(topic);
  for (int number = first; number < end; ++number) {
    const std::string key = absl::StrCat("k/", number);
    if (!value_bytes.has_value()) {
      request.add_deletes()->set_key(key);
      continue;
    }
    v1::TxnRequest::Put& put = *request.add_puts();
    put.set_key(key);
    put.set_value(std::string(*value_bytes, 'v'));
    if (ttl_seconds > 0) put.mutable_ttl()->set_seconds(ttl_seconds);
  }
  return request;
}

std::string KeyCluster::Fill(const std::string& topic, int first, int end,
                             std::optional<size_t> value_bytes, int ttl_seconds) {
  for (; first < end; first += 10) {
    const auto answer = Await(Send<v1::TxnResponse>(
        1, Batch(topic, first, std::min(first + 10, end), value_bytes, ttl_seconds)));
    if (!answer.status->ok()) return answer.reason();
  }
  return "OK";
}

Mirror& KeyCluster::Watch(int node, const v1::WatchRequest& request) {
  Mirror& mirror = mirrors_.emplace_back();
  mirror.stream = world().calls.Dial(NodeId(node))->NewStream(PathOf<v1::WatchRequest>(), "");
  const auto on_message = [&mirror](grpc::ByteBuffer bytes) {
    v1::WatchResponse message;
    CHECK(grpc::SerializationTraits<v1::WatchResponse>::Deserialize(&bytes, &message).ok());
    if (message.reset()) mirror.rows.clear();
    mirror.resets += message.reset() ? 1 : 0;
    for (const v1::KeyEntry& entry : message.entries()) {
      mirror.entries.push_back(entry);
      mirror.rows[entry.key()] = entry.value();
      if (entry.deleted()) mirror.rows.erase(entry.key());
    }
    mirror.synced = message.synced() || (mirror.synced && !message.reset());
    mirror.token = message.resume_token();
    mirror.reading = false;
    if (!mirror.stalled) mirror.Resume();
  };
  CHECK(
      mirror.stream->Start({on_message, [&mirror](const grpc::Status& end) { mirror.end = end; }}));
  mirror.stream->Write(Serialized(request));
  mirror.stream->CloseWrites();
  mirror.Resume();
  return mirror;
}

int KeyCluster::CountStored(PartitionId partition, const std::string& value) {
  const std::vector<DecodedRecord>& records = world().snapshots.Model(partition).records();
  const auto has_value = [&value](const DecodedRecord& one) { return one.fields.value == value; };
  return static_cast<int>(std::count_if(records.begin(), records.end(), has_value));
}

}  // namespace quorum::sim
