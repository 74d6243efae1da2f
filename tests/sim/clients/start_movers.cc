#include "tests/sim/clients/start_movers.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/format_level.h"
#include "tests/sim/clients/topics.h"

namespace quorum::sim {

using controller::ControllerError;
using controller::ControllerResult;
using shard::StartRefusal;
using shard::StartResult;
using Kind = CleanupPolicy::Kind;

void StartMovers::Start() {
  const Duration election = world_.options.raft.election_timeout;
  world_.queue.After(prng_.Between(election / 2, 2 * election), [this] {
    Tick();
    Start();
  });
}

void StartMovers::Tick() {
  const controller::Catalog& catalog = world_.catalog.catalog();
  if (catalog.format_level() < kFormatLevelMin) return;
  for (const auto& [partition, plan] : catalog.partitions()) {
    if (world_.oracle.Committed(partition).origin().offset == Offset(0)) continue;
    const ImageId& image = world_.snapshots.Model(partition).now().adopted.image;
    if (image.IsAwaited() && restoring_.insert(partition).second) Begin(Upload{partition, image});
  }
  if (stopped_ || catalog.partitions().empty()) return;
  const auto place = static_cast<int64_t>(prng_.Below(catalog.partitions().size()));
  const PartitionId partition = std::next(catalog.partitions().begin(), place)->first;
  const controller::Topic& topic = *catalog.FindTopic(partition.topic);
  const Kind kind = topic.policy.kind;
  if (prng_.Chance(kind == Kind::kNone ? 150'000 : 60'000)) Alter(topic);
  if (prng_.Chance(kind == Kind::kDelete ? 200'000 : 10'000)) Trim(partition);
  if (prng_.Chance(kind == Kind::kSnapshot ? 600'000 : 10'000)) Bind(partition);
}

SimNode& StartMovers::ChooseNode(PartitionId partition) {
  for (const auto& node : nodes_) {
    const raft::Replica* replica = node->Find(partition);
    if (replica != nullptr && replica->is_ready_leader() && prng_.Chance(950'000)) return *node;
  }
  return *nodes_[prng_.Below(nodes_.size())];
}

MonoTime StartMovers::DrawDeadline(SimNode& node) {
  return node.clock().Now() + prng_.Between(Duration(1), world_.options.topics.deadline_max);
}

void StartMovers::Alter(const controller::Topic& topic) {
  SimNode& node = ChooseNode(kMetadataPartition);
  if (!node.up()) return;
  Kind kind = topic.policy.kind;
  if (kind == Kind::kNone || (kind != Kind::kCompact && prng_.Chance(200'000))) {
    kind = prng_.Chance(600'000) ? Kind::kDelete : Kind::kSnapshot;
  }
  const controller::TopicAlteration change{
      topic.name, topic.id, DrawTopicConfig(kind, world_, prng_), DrawDeadline(node)};
  node.controller()->ServeClient(
      change, calls_.Expect<ControllerResult>(node, [this](const ControllerResult* result) {
        if (result == nullptr || result->error != ControllerError::kInvalidRequest) return;
        world_.failure.Report("admin", "a legal change of a topic is refused: ", result->message);
      }));
}

void StartMovers::Trim(PartitionId partition) {
  SimNode& node = ChooseNode(partition);
  const PointState& now = world_.snapshots.Model(partition).now();
  const Offset before(prng_.Between(now.adopted.image.end.value(), now.offset().value() + 1));
  // No record of a compacted topic may ever go like this.
  if (world_.catalog.catalog().FindTopic(partition.topic)->policy.kind != Kind::kCompact) {
    world_.snapshots.OnTrimAsked(partition, before);
  }
  calls_.Post<StartResult>(
      node, shard::TrimCall{partition, before, DrawDeadline(node), nullptr},
      [this, partition, before](const StartResult* result) {
        if (result == nullptr || !result->adopted) return;
        if (world_.snapshots.Model(partition).HasAdopted(result->image) &&
            !world_.oracle.Committed(partition).HasData(result->image.end, before))
          return;
        world_.failure.Report("trim", ToText(partition), " a trim before ", before.value(),
                              " is acknowledged, and is not committed");
      });
}

void StartMovers::Bind(PartitionId partition) {
  SimNode& node = ChooseNode(partition);
  shard::BindProducerCall call;
  call.partition = partition;
  call.name = "uploader";
  call.deadline = DrawDeadline(node);
  calls_.Post<shard::BindProducerResult>(
      node, std::move(call), [this, partition](const shard::BindProducerResult* result) {
        const ReplicaLog& log = world_.oracle.Committed(partition);
        if (result == nullptr || result->outcome != shard::AppendResult::Outcome::kCommitted ||
            log.size() == 0)
          return;
        const RecordBatch& last =
            log[log.size() - 1 - prng_.Below(std::min<size_t>(log.size(), 6))];
        // Sometimes the offset lies inside of a batch.
        Upload upload{partition,
                      ImageId{ImageKind::kUpload,
                              prng_.Chance(900'000) ? last.next_offset() : last.base_offset() + 1}};
        upload.stamp = ProducerStamp{result->producer_id, result->producer_epoch, 0};
        Begin(std::move(upload));
      });
}

// The state of the application is a table, so that readers and oracles can check every image alike.
void StartMovers::Begin(Upload upload) {
  const bool restores = !upload.stamp.has_value();
  const Table table = world_.snapshots.Model(upload.partition).Fold(Offset(0), upload.image.end);
  upload.bytes = table.ToImage(restores ? "" : absl::StrCat(prng_.Next()));
  upload.recovered_in = world_.oracle.partitions().at(upload.partition).recovered_in;
  upload.image.size = upload.bytes.size();
  upload.image.digest = DigestOf(upload.bytes);
  if (!restores) world_.snapshots.OnUpload(upload.image, *upload.stamp);
  upload.spoiled = !restores && prng_.Chance(30'000);
  if (upload.spoiled) upload.bytes.back() ^= 1;
  Send(upload);
}

void StartMovers::Send(const Upload& upload) {
  // The operator restarts the application after a recovery, because its state may be lost.
  const Epoch recovered_in = world_.oracle.partitions().at(upload.partition).recovered_in;
  if (upload.stamp.has_value() && upload.recovered_in != recovered_in) return;
  SimNode& node = ChooseNode(upload.partition);
  shard::UploadCall call{upload.partition,
                         upload.image,
                         upload.stamp,
                         upload.position,
                         upload.bytes.substr(upload.position, 1 + prng_.Below(1'000)),
                         DrawDeadline(node),
                         nullptr};
  calls_.Post<StartResult>(node, std::move(call),
                           [this, upload](const StartResult* result) { OnAnswer(upload, result); });
}

void StartMovers::OnAnswer(Upload upload, const StartResult* result) {
  const bool restores = !upload.stamp.has_value();
  const auto report = [&](const char* what) {
    world_.failure.Report("upload", ToText(upload.partition), " the upload at ",
                          upload.image.end.value(), what);
  };
  if (result != nullptr && result->adopted) {
    world_.statistics.Add(restores ? Counter::kRestores : Counter::kUploads);
    if (!world_.snapshots.Model(upload.partition).HasAdopted(upload.image))
      report(" is acknowledged, and is not committed");
    // A recovery may lose the adoption. Then the records must be uploaded again.
    if (restores) restoring_.erase(upload.partition);
    return;
  }
  if (result != nullptr && result->refusal != StartRefusal::kNone) {
    if (result->refusal == StartRefusal::kProducerFenced)
      world_.statistics.Add(Counter::kUploadsFenced);
    if (result->refusal == StartRefusal::kWrongDigest && !upload.spoiled)
      report(" is said to have wrong bytes");
    upload.tries = 0;
  } else if (result == nullptr || result->error != raft::RaftError::kNone) {
    upload.position = 0;
    --upload.tries;
  } else if (result->position > upload.bytes.size()) {
    return report(" is told to go on beyond its end");
  } else if (stopped_ ? !restores : prng_.Chance(50'000)) {
    world_.statistics.Add(Counter::kUploadsAbandoned);
    upload.tries = 0;
  } else {
    upload.position = result->position;
  }
  if (upload.tries > 0) {
    const Duration pause =
        prng_.Between(Duration::zero(), world_.options.raft.election_timeout / 4);
    world_.queue.After(pause, [this, upload] { Send(upload); });
  } else if (restores) {
    restoring_.erase(upload.partition);
  }
}

}  // namespace quorum::sim
