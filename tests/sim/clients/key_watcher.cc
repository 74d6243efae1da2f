#include "tests/sim/clients/key_watcher.h"

#include <google/protobuf/text_format.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/key_hash.h"
#include "service/frontend/keys/table/key_tokens.h"
#include "service/rpc/messages.h"

namespace quorum::sim {

const controller::Topic* OldestKeyTopic(const World& world) {
  for (const auto& [id, topic] : world.catalog.catalog().topics()) {
    bool usable = topic.policy.kind == CleanupPolicy::Kind::kCompact;
    for (uint32_t index = 0; index < topic.partition_count; ++index) {
      usable = usable && world.catalog.partitions().count({topic.id, index}) > 0;
    }
    if (usable) return &topic;
  }
  return nullptr;
}

std::string DrawPrefix(const KeyOptions& keys, Prng& prng) {
  if (prng.Chance(500'000)) return keys.by_prefix && prng.Chance(500'000) ? "a" : "";
  return "a/";
}

std::string TextOf(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  CHECK(printer.PrintToString(message, &text));
  return absl::StrCat(message.GetTypeName(), " ", text);
}

KeyWatcher::KeyWatcher(World* world, KeyOracle* oracle, size_t nodes, Prng prng)
    : world_(*world), oracle_(*oracle), nodes_(nodes), prng_(prng) {
  request_.set_prefix(DrawPrefix(world_.options.keys, prng_));
  request_.mutable_progress_interval()->set_nanos(500'000'000);
  Reconnect();
}

void KeyWatcher::Reconnect() {
  ++life_;
  synced_ = false;
  if (stream_ != nullptr) std::exchange(stream_, nullptr)->Cancel();
  // After a long pause, the log has been compacted.
  const Duration most =
      world_.options.raft.election_timeout * (!healed_ && prng_.Chance(200'000) ? 12 : 2);
  world_.queue.After(prng_.Between(most / 8, most), [this, life = life_] {
    if (life == life_) Connect();
  });
}

void KeyWatcher::Connect() {
  const controller::Topic* topic = OldestKeyTopic(world_);
  if (topic == nullptr) return Reconnect();
  request_.set_topic(topic->name);
  request_.set_topic_id(topic->id.value());
  if (!healed_ && prng_.Chance(300'000)) request_.clear_resume_token();
  from_.clear();
  partitions_.clear();
  const bool has_one = topic->policy.partitioner == KeyPartitioner::kPrefix &&
                       absl::EndsWith(request_.prefix(), "/");
  const uint32_t home =
      PartitionOfKey(KeyPartitioner::kPrefix, request_.prefix(), topic->partition_count);
  for (uint32_t index = 0; index < topic->partition_count; ++index) {
    if (has_one && index != home) continue;
    partitions_.push_back(index);
    from_.push_back(oracle_.Acknowledged({topic->id, index}));
  }
  // Watchers share a feed only on the same node.
  const NodeId node(static_cast<int32_t>(1 + prng_.Below(prng_.Chance(500'000) ? 1 : nodes_)));
  world_.tracer.Note(node, TextOf(request_));
  stream_ = world_.calls.Dial(node)->NewStream(PathOf<v1::WatchRequest>(), "");
  CHECK(stream_->Start(
      {[this, life = life_](grpc::ByteBuffer bytes) {
         v1::WatchResponse message;
         CHECK(grpc::SerializationTraits<v1::WatchResponse>::Deserialize(&bytes, &message).ok());
         if (life == life_) OnMessage(message);
       },
       [this, node, life = life_](const grpc::Status& status) {
         if (life != life_) return;
         world_.tracer.Note(node, absl::StrCat("watch ends: ", status.error_message()));
         Reconnect();
       }}));
  stream_->Write(Serialized(request_));
  stream_->CloseWrites();
  stream_->Read();
  world_.queue.After(world_.options.raft.election_timeout * prng_.Between(2, 25),
                     [this, life = life_] {
                       if (life == life_ && !healed_) Reconnect();
                     });
}

void KeyWatcher::OnMessage(const v1::WatchResponse& message) {
  if (message.reset()) map_.clear();
  const auto before = synced_ && !message.reset() ? Positions() : std::vector<OffsetAndEpoch>();
  for (const v1::KeyEntry& entry : message.entries()) {
    const auto place = static_cast<size_t>(
        std::find(partitions_.begin(), partitions_.end(), entry.partition()) - partitions_.begin());
    if (!before.empty() && Offset(entry.offset()) < before.at(place).offset) {
      world_.failure.Report("watch", entry.key(), " comes with a write below the last token");
    }
    map_[{entry.partition(), entry.key()}] = entry;
    if (entry.deleted()) map_.erase({entry.partition(), entry.key()});
  }
  synced_ = message.synced() || (synced_ && !message.reset());
  request_.set_resume_token(message.resume_token());
  const std::vector<OffsetAndEpoch> positions = Positions();
  if (synced_ && positions.size() != from_.size())
    world_.failure.Report("watch", "a token lacks partitions");
  for (uint32_t index = 0; synced_ && index < positions.size(); ++index) {
    const PartitionId partition{TopicId(message.topic_id()), partitions_.at(index)};
    if (positions[index].offset < from_.at(index))
      world_.failure.Report("watch", ToText(partition), " is synced too early");
    oracle_.CheckWatched(partition, request_.prefix(), positions[index].offset, map_);
  }
  if (!synced_ && !healed_ && prng_.Chance(100'000)) return Reconnect();
  if (healed_ || !prng_.Chance(100'000)) return stream_->Read();
  // It stops reading, so that it falls behind its feed or its first page.
  world_.queue.After(world_.options.raft.election_timeout * prng_.Between(1, 10),
                     [this, life = life_] {
                       if (life == life_) stream_->Read();
                     });
}

std::vector<OffsetAndEpoch> KeyWatcher::Positions() const {
  const auto token = frontend::ParseWatchToken(request_.resume_token(), {request_.prefix()});
  CHECK(token.has_value()) << request_.resume_token();
  return token->positions;
}

std::string KeyWatcher::WhatIsMissing() const {
  const controller::Topic* topic = OldestKeyTopic(world_);
  if (topic == nullptr) return "";
  if (!synced_ || request_.topic_id() != topic->id.value()) return "a watcher is not synced";
  const std::vector<OffsetAndEpoch> positions = Positions();
  for (uint32_t index = 0; index < positions.size(); ++index) {
    const ReplicaLog& log = world_.oracle.Committed({topic->id, partitions_.at(index)});
    if (log.HasData(positions[index].offset, log.end())) {
      return absl::StrCat("a watcher stands at ", positions[index].offset.value(), " of partition ",
                          partitions_[index]);
    }
  }
  return "";
}

}  // namespace quorum::sim
