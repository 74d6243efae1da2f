#include <cstdint>

#include "absl/strings/str_format.h"
#include "base/topics/topic_config.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/topics/topic_settings.h"

namespace quorum::client::quorumctl {
namespace {

// With fewer replicas, a partition does not survive the loss of a node.
constexpr uint32_t kReplicasWanted = 3;

struct TopicCreate : Command {
  TopicSpec spec;
  bool keys = false;
  bool leases = false;
  bool by_prefix = false;

  void Declare(Options& options) override {
    options.Text("NAME", &spec.name, "The name of the new topic").Utf8().Required();
    options.Number("--partitions", &spec.partitions, 1, 10000, "The partition count; default 1");
    options.Number("--replicas", &spec.replicas, 1, 1000,
                   "The replication factor; default 3, or the number of nodes if that is smaller");
    options.Flag("--keys", &keys, "A topic for put, get, list and watch");
    options.Flag("--leases", &leases, "The same, and its keys may have a TTL");
    options.Flag("--by-prefix", &by_prefix,
                 "Keep keys with the same first component in one partition");
    DeclareSettings(options, &spec.config);
  }
  std::string Check(const Globals&) override {
    if (by_prefix && !keys && !leases) return "--by-prefix needs --keys or --leases";
    if (by_prefix && spec.config.emplace("key.partitioner", "prefix").first->second != "prefix") {
      return "--by-prefix sets key.partitioner, so leave that out of --config";
    }
    if (keys || leases)
      spec.config.insert(topics::KeyTopicConfig().begin(), topics::KeyTopicConfig().end());
    if (leases) spec.config.emplace("key.leases", "true");
    return "";
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_MANAGE, spec.name}; }

  ExitCode Run(Session& session) override {
    const Result<Topic> result = session.admin.CreateTopic(spec, session.Call());
    if (!result.ok())
      return FailSettings("create", spec.name, result.error(), spec.config, session);
    const Topic& topic = result.value();
    if (!spec.replicas.has_value() && topic.replica_count() < kReplicasWanted) {
      session.Note(absl::StrFormat(
          "quorumctl: fewer than three nodes are live, so the topic has only %d of three replicas. "
          "When more nodes have joined, run: %s",
          topic.replica_count(), Suggest("topic alter", {topic.name()}, {"--replicas=3"})));
    }
    if (keys && session.streams.err_is_terminal && spec.config.count("history.ms") == 0) {
      session.Note(
          "quorumctl: to be able to undo mistakes, set history.ms with quorumctl topic alter");
    }
    return session.Done(
        ToJson(topic),
        absl::StrFormat("created %s (topic id %d): partitions %d, replicas %d", topic.name(),
                        topic.topic_id(), topic.partition_count(), topic.replica_count()));
  }
};

const VerbGroup kTopicGroup("topic", R"(Create, alter, trim, delete, list and describe topics.

Examples:
  quorumctl topic create orders --partitions=3
  quorumctl topic list)",
                            "create apply delete list describe alter trim");

const Verb<TopicCreate> kTopicCreate("topic create", R"(Create a topic and assign its replicas.

Examples:
  quorumctl topic create orders --partitions=3 --replicas=3
  quorumctl topic create cfg --keys --config=history.ms=1d
  quorumctl topic create tenants --keys --by-prefix --partitions=64
  quorumctl topic create owners --config=cleanup.policy=compact
  quorumctl topic create events --config=cleanup.policy=delete --config=retention.ms=7d

Replicas:
  - The default replication factor is three, even while one of three nodes is down.
  - Without --replicas, the command waits until a new cluster's founding nodes have registered.
  - With one live node, or in a two-node cluster, a new topic gets fewer replicas until you
    raise them, and the command warns.

Settings:
  cleanup.policy   none keeps all records, delete applies retention, compact keeps each key's latest
                   value, snapshot lets an application replace records with its state. It cannot
                   change to or from compact; default none
  retention.ms     with delete: records older than this may be deleted. Up to 100 years; -1 is no
                   limit; default -1
  retention.bytes  with delete: retention keeps at least this many bytes of each partition. Up to
                   2^60; -1 is no limit; default -1
  segment.bytes    cleanup works in steps of about this size, or earlier if a disk needs space.
                   Lower it for many small partitions. From 4 KiB to 2^60; default 64MiB
  max.compaction.lag.ms
                   with compact: a deleted or overwritten value is purged within this time. From 1
                   ms to 100 years; -1 and Kafka's 2^63 - 1 mean no deadline; default -1
  history.ms       with compact: writes stay this long for history, --at and undo. Up to 100 years;
                   0 is off; default 0
  history.bytes    a write leaves the history sooner once its partition has this many newer bytes,
                   and three times the size of its older data; doctor then warns. Turning history.ms
                   on stores the default. A topic with leases, or one that shows no value, has
                   32MiB. Up to 2^60; default 256MiB
  key.partitioner  with compact: murmur2 refuses a key outside the partition of its hash. prefix
                   does the same, but hashes a key only up to the first / after its first byte, so
                   acme and acme/db1 share a partition. The setting and the partition count are then
                   fixed. --keys sets murmur2, with compact and segment.bytes=4MiB, and --by-prefix
                   changes that to prefix; default none
  key.leases       with a partitioner: true allows TTLs, and only KeyService may write. It is fixed
                   at creation. --leases sets both; default false
  tenant.bytes     with key.partitioner=prefix: a new key may not take its tenant's keys beyond this
                   much memory, nor a larger value beyond twice as much. Appends are not checked.
                   From 1 to 2^60; -1 is no limit; default -1
  deletion.protection
                   true refuses topic delete, and a restore that would replace the topic. It does
                   not stop trims, retention or the deletion of keys; default false
  lead.timeout.ms  a group member loses its partitions after this time without a heartbeat. It sends
                   one every tenth of that time, and at least every 2.5 s. From 500 ms to 1 hour;
                   default 10s
  lead.grace.ms    the time in which a disconnected member may reconnect. Below lead.timeout.ms, a
                   crash fails over sooner, but two owners may overlap, so shorten it only if all
                   their effects are fenced. A topic that shows no value has 300ms. While both are
                   equal, a change of the timeout moves both. From 0 to the timeout; default
                   lead.timeout.ms
  lead.standbys    1 keeps a warm standby for each partition, and 0 none; default 0

Units:
  - A setting that ends in .ms takes a duration, such as 90s, 12h, 7d or 1w2d. One that ends in
    .bytes takes a size, such as 500MB or 64MiB.
  - A number without a unit is milliseconds or bytes.)");

}  // namespace
}  // namespace quorum::client::quorumctl
