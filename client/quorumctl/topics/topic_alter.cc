#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "client/partitioner.h"
#include "client/quorumctl/cli/disk_space.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/topics/topic_settings.h"
#include "client/read.h"

namespace quorum::client::quorumctl {
namespace {

// Whether the first page of records has a key. Sets `last` to that page.
Result<bool> StartsWithKeys(ReadSpec spec, const Session& session, v1::ReadResponse* last) {
  for (;;) {
    Result<v1::ReadResponse> page = ReadLog(session.client, spec, session.Call());
    if (!page.ok()) return page.error();
    *last = std::move(page.value());
    bool has_records = false;
    for (const v1::RecordBatch& batch : last->batches()) {
      for (const v1::Record& record : batch.records()) {
        if (record.has_key()) return true;
        has_records = true;
      }
    }
    if (has_records || !ContinueAfter(*last, &spec)) return false;
  }
}

// Samples the oldest records, and pages at growing distances from the end, which show today's
// producers.
Result<bool> SampleHasKeys(ReadSpec spec, const Session& session) {
  v1::ReadResponse page;
  Result<bool> keyed = StartsWithKeys(spec, session, &page);
  const int64_t sampled_end = page.next_offset();
  const int64_t end = page.high_watermark();
  int64_t start = end;
  for (const int64_t distance : {1, 8, 64, 1024}) {
    if (!keyed.ok() || keyed.value() || start <= sampled_end) break;
    start = std::max(sampled_end, end - distance);
    spec.start = Offset(start);
    keyed = StartsWithKeys(spec, session, &page);
    if (!keyed.ok() && keyed.error().reason == v1::ERROR_REASON_OFFSET_OUT_OF_RANGE) return false;
  }
  return keyed;
}

// Returns why the topic seems to be partitioned by key, or "".
Result<std::string> FindSignOfKeys(const Topic& topic, const Session& session) {
  const auto policy = topic.config().find("cleanup.policy");
  if (policy != topic.config().end() &&
      (policy->second == "compact" || policy->second == "snapshot")) {
    return "the topic has cleanup.policy=" + policy->second;
  }
  for (uint32_t index = 0; index < topic.partition_count(); ++index) {
    session.ShowProgress("sampling partitions for keys", index, topic.partition_count());
    ReadSpec spec{{topic.name(), index}};
    spec.linearizable = true;
    spec.topic_id = topic.topic_id();
    const Result<bool> keyed = SampleHasKeys(spec, session);
    if (!keyed.ok()) return keyed.error();
    if (keyed.value()) return absl::StrCat("partition ", index, " has records with keys");
  }
  return std::string();
}

struct TopicAlter : Command {
  std::string name;
  TopicConfig config;
  std::optional<uint32_t> partitions;
  std::optional<uint32_t> replicas;
  std::optional<uint64_t> topic_id;
  bool force = false;

  void Declare(Options& options) override {
    options.Topic(&name, "The topic").Required();
    DeclareSettings(options, &config);
    options.Number("--partitions", &partitions, 1, UINT32_MAX, "Raise the partition count to this")
        .Excludes("--config");
    options.Number("--replicas", &replicas, 1, UINT32_MAX, "Raise the replication factor to this")
        .Excludes("--config")
        .Excludes("--partitions");
    options.TopicId("--topic-id", &topic_id).Excludes("--partitions").Excludes("--replicas");
    options.Flag("--force", &force, "Skip the check for keys, or that for disk space");
  }
  std::string Check(const Globals&) override {
    const bool changes = !config.empty() || partitions.has_value() || replicas.has_value();
    if (force && !partitions.has_value() && !replicas.has_value())
      return "--force requires --partitions or --replicas";
    return changes ? "" : "topic alter needs --config, --partitions or --replicas";
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_MANAGE, name}; }

  ExitCode Run(Session& session) override {
    if (partitions.has_value()) return AddPartitions(session);
    if (replicas.has_value()) return AddReplicas(session);
    return Finish(session.admin.AlterTopic(name, config, {}, session.Call(), topic_id), session);
  }

  ExitCode AddReplicas(const Session& session) const {
    if (!force) {
      std::vector<NewReplicas> copies;
      for (const PartitionQuorum& quorum : SizedPartitions(name, session)) {
        copies.push_back(ReplicasUpTo(*replicas, quorum));
      }
      if (const auto code = RefuseLackOfSpace("alter topic " + name, copies, session)) return *code;
    }
    return Finish(session.admin.IncreaseReplicas(name, *replicas, session.Call()), session);
  }

  ExitCode AddPartitions(const Session& session) const {
    const std::string what = "alter topic " + name;
    const std::string look = Suggest("topic describe", {name});
    const Result<Topic> before = session.admin.DescribeTopic(name, session.Call());
    if (!before.ok()) return session.Fail(CallKind::kRead, what, before.error(), look);
    const Topic& topic = before.value();
    const bool grows = *partitions > topic.partition_count() && !topic.internal();
    // The server refuses a topic with a partitioner, even with --force, and says what to do.
    if (grows && !force && PartitionerOf(topic) == KeyPartitioner::kNone) {
      const Result<std::string> sign = FindSignOfKeys(topic, session);
      session.ClearProgress();
      if (!sign.ok()) {
        const ExitCode code = ExitCodeOf(CallKind::kRead, sign.error());
        return session.Report("sample " + name + " for keys", sign.error(), code, look,
                              "nothing was changed; retry, or skip the check with --force");
      }
      if (!sign.value().empty()) {
        return session.Abort(ExitCode::kRefused, what,
                             sign.value() + ", and hashed keys would lose their order",
                             "repartition a backup with quorumctl rewrite, or add --force if your "
                             "programs choose partitions themselves");
      }
    }
    const Result<Topic> after = session.admin.IncreasePartitions(
        name, *partitions, topic.topic_id(), session.Call(), /*force=*/true);
    if (!after.ok() && after.error().reason == v1::ERROR_REASON_NOT_ENOUGH_NODES) {
      return session.Report(
          what, after.error(), ExitCodeOf(CallKind::kChange, after.error()), look,
          "start the nodes that are down, or add some: quorumctl cluster describe");
    }
    if (after.ok() && grows) {
      session.Warn(
          "running producers and readers keep the old partition count until they restart, so such "
          "readers miss the new partitions; Lead members, tail and table need no restart");
    }
    return Finish(after, session);
  }

  ExitCode Finish(const Result<Topic>& result, const Session& session) const {
    if (!result.ok()) return FailSettings("alter", name, result.error(), config, session);
    const Topic& topic = result.value();
    WarnOfOldSegments(topic, config, session);
    const std::string counts = absl::StrCat(": partitions ", topic.partition_count(), ", replicas ",
                                            topic.replica_count());
    return session.Done(ToJson(topic),
                        absl::StrCat("altered ", topic.name(), " (topic id ", topic.topic_id(), ")",
                                     config.empty() ? counts : SettingsOf(topic)));
  }
};

const Verb<TopicAlter> kTopicAlter("topic alter", R"(Change settings, or add partitions or replicas.

Examples:
  quorumctl topic alter events --config=retention.bytes=1GiB
  quorumctl topic alter events --config=retention.ms=
  quorumctl topic alter events --config=deletion.protection=true
  quorumctl topic alter events --partitions=12
  quorumctl topic alter events --replicas=3

Settings:
  - An empty value restores the default.
  - quorumctl topic create --help lists the settings.

Partitions:
  - --partitions needs one live node per replica.
  - Added partitions are empty and no record moves, so a keyed topic is refused without --force.
  - A topic counts as keyed if its policy is compact or snapshot, or if quorumctl finds a key in a
    sample of each partition's oldest and newest records. The server itself checks no records.
  - Add partitions to a topic's consumer groups first, with --force.
  - A topic with key.partitioner can never grow, even with --force.
  - Growth is also refused if the topic predates a recovery of the metadata log, because an
    absent node may hold partitions that the recovered log does not know.
  - Use quorumctl rewrite to repartition a topic that is refused, or to switch to
    cleanup.policy=compact.

Replicas:
  - --replicas needs that many live nodes. It prefers healthy nodes, then other racks, then the
    least loaded nodes.
  - New replicas catch up in the background, which quorumctl status shows.
  - To choose the nodes, or to lower the replication factor, use quorumctl quorum alter.
  - New replicas are refused without --force if they cannot fit. That check counts garbage as
    free, and ignores nodes that are down.
  - Each command that copies replicas has that check, and skips it with --force.)");

}  // namespace
}  // namespace quorum::client::quorumctl
