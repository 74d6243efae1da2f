// `quorumctl topic apply`. Each round compares all topics that are not done with the file, and
// changes nothing unless all of them can be done. If another command creates a topic first, or an
// outcome is unknown, the next round finds out.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/topics/topic_settings.h"
#include "client/quorumctl/topics/topics_file.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kApplying[] = "apply topics";

struct TopicApply : Command {
  std::string file;
  bool dry_run = false;
  // For a new topic whose entry names no replicas. An existing topic may have any number.
  std::optional<uint32_t> default_replicas;

  void Declare(Options& options) override {
    options.NonEmpty("FILE", &file, "The topics as JSON; - is standard input")
        .PathOrDash()
        .Required();
    options.Number("--default-replicas", &default_replicas, 1, 1000,
                   "The replication factor of new topics without \"replicas\"");
    options.Flag("--dry-run", &dry_run, "Show the changes without making them");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_MANAGE}; }
  ExitCode Run(Session& session) override;
};

class TopicApplication {
 public:
  TopicApplication(std::vector<TopicSpec> wanted, const TopicApply& command, const Session& session)
      : wanted_(std::move(wanted)),
        command_(command),
        session_(session),
        waiting_(session, session.timeout) {}

  ExitCode Run() {
    while (done_ < wanted_.size()) {
      const std::optional<Obstacle> obstacle = Round();
      if (!obstacle.has_value() || (obstacle->passes && waiting_.Pause(obstacle->why))) continue;
      session_.Explain(
          absl::StrCat(kApplying, obstacle->passes ? ": timed out" : ": refused",
                       changed_ ? ", and only a part is done" : ", nothing was changed"),
          obstacle->error, obstacle->advice, obstacle->why);
      if (!changed_) return obstacle->code;
      return obstacle->passes ? ExitCode::kUnknown : ExitCode::kFailed;
    }
    return ExitCode::kDone;
  }

 private:
  struct Obstacle {
    bool passes = false;
    // The exit code if nothing was changed.
    ExitCode code = ExitCode::kRefused;
    std::string why;
    std::string advice;
    Error error = {};
  };

  static Obstacle ObstacleOf(CallKind kind, const std::string& topic, const Error& error) {
    const bool overtaken = error.reason == v1::ERROR_REASON_TOPIC_ALREADY_EXISTS ||
                           error.reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION ||
                           error.reason == v1::ERROR_REASON_NOT_ENOUGH_NODES;
    const ExitCode code = ExitCodeOf(kind, error);
    return {overtaken || IsTransient(error), code,
            absl::StrCat(topic, topic.empty() ? "" : ": ", WhyLine(error)),
            Advice(error, code, "quorumctl topic list"), error};
  }

  TopicSpec WithDefault(TopicSpec spec) const {
    if (!spec.replicas.has_value()) spec.replicas = command_.default_replicas;
    return spec;
  }

  std::optional<Obstacle> Round() {
    const Result<ClusterDescription> cluster = session_.admin.DescribeCluster(waiting_.Call());
    if (!cluster.ok()) return ObstacleOf(CallKind::kRead, "", cluster.error());
    if (!IsFromController(cluster.value())) {
      return Obstacle{true, ExitCode::kUnreachable, "the cluster has no controller yet",
                      "wait longer with --timeout, or see which node is missing: quorumctl status"};
    }
    std::vector<TopicStep> steps;
    if (auto obstacle = Plan(&steps)) return obstacle;
    if (auto obstacle = CheckNodes(cluster.value(), steps)) {
      if (!command_.dry_run) return obstacle;
      session_.Warn(obstacle->why);
    }
    for (const TopicStep step : steps) {
      if (auto obstacle = Take(step, WithDefault(wanted_[done_]))) return obstacle;
      ++done_;
    }
    return std::nullopt;
  }

  // Makes one step for each topic from `done_` on. Names all topics that cannot be done.
  std::optional<Obstacle> Plan(std::vector<TopicStep>* steps) const {
    std::string faults;
    for (size_t i = done_; i < wanted_.size(); ++i) {
      const std::string& name = wanted_[i].name;
      const Result<Topic> topic = session_.admin.DescribeTopic(name, waiting_.Call());
      if (!topic.ok() && topic.error().code != google::rpc::NOT_FOUND) {
        return ObstacleOf(CallKind::kRead, name, topic.error());
      }
      const absl::StatusOr<TopicStep> step =
          PlanTopicStep(wanted_[i], topic.ok() ? std::optional(topic.value()) : std::nullopt);
      steps->push_back(step.value_or(TopicStep::kKeep));
      if (step.ok()) continue;
      absl::StrAppend(&faults, faults.empty() ? "" : "; ", "topic ", name, ": ",
                      step.status().message());
    }
    if (faults.empty()) return std::nullopt;
    return Obstacle{false, ExitCode::kRefused, faults,
                    "compare the file with quorumctl topic describe TOPIC"};
  }

  std::optional<Obstacle> CheckNodes(const ClusterDescription& cluster,
                                     const std::vector<TopicStep>& steps) const {
    const auto live = absl::c_count_if(
        cluster.nodes(), [](const auto& node) { return node.live() && !node.draining(); });
    for (size_t i = 0; i < steps.size(); ++i) {
      const TopicSpec spec = WithDefault(wanted_[done_ + i]);
      const uint32_t replicas = spec.replicas.value_or(1);
      if (steps[i] != TopicStep::kCreate || replicas <= live) continue;
      return Obstacle{true, ExitCode::kRefused,
                      absl::StrCat("topic ", spec.name, " needs ", replicas,
                                   " live nodes that are not draining, and there are ", live),
                      "ask for fewer replicas, or see the nodes: quorumctl cluster describe"};
    }
    return std::nullopt;
  }

  std::optional<Obstacle> Take(TopicStep step, const TopicSpec& spec) {
    const bool creates = step == TopicStep::kCreate;
    if (step != TopicStep::kKeep && !command_.dry_run) {
      const Result<Topic> topic =
          creates ? session_.admin.CreateTopic(spec, waiting_.Call())
                  : session_.admin.AlterTopic(spec.name, spec.config, {}, waiting_.Call());
      changed_ = changed_ || topic.ok() || MayHaveHappened(topic.error());
      if (!topic.ok()) return ObstacleOf(CallKind::kChange, spec.name, topic.error());
      if (!creates) WarnOfOldSegments(topic.value(), spec.config, session_);
      if (creates && !spec.replicas.has_value() && topic.value().replica_count() < 3) {
        session_.Warn(absl::StrCat("fewer than three nodes are live, so ", spec.name, " has only ",
                                   topic.value().replica_count(),
                                   " of three replicas; name \"replicas\" to wait for more nodes"));
      }
    }
    const char* outcome = creates ? "created" : step == TopicStep::kAlter ? "altered" : "kept";
    session_.Tell({{"topic", spec.name}, {"outcome", outcome}, {"dryRun", command_.dry_run}},
                  absl::StrCat(outcome, " ", spec.name, command_.dry_run ? " (dry run)" : ""));
    return std::nullopt;
  }

  const std::vector<TopicSpec> wanted_;
  const TopicApply& command_;
  const Session& session_;
  Waiting waiting_;
  // The number of topics that are as the file wants them.
  size_t done_ = 0;
  // True once a change may have been made.
  bool changed_ = false;
};

ExitCode TopicApply::Run(Session& session) {
  absl::StatusOr<std::vector<TopicSpec>> wanted = session.ReadInput(file, ReadTopicsFile);
  if (!wanted.ok()) {
    session.Explain(absl::StrCat(kApplying, ": failed, nothing was changed"),
                    std::string(wanted.status().message()),
                    "quorumctl topic apply --help shows a file");
    return ExitCode::kFailed;
  }
  if (wanted->empty()) session.Warn("the file names no topic");
  return TopicApplication(*std::move(wanted), *this, session).Run();
}

const Verb<TopicApply> kTopicApply("topic apply",
                                   R"(Create or update the topics that a file declares.

Examples:
  quorumctl topic apply topics.json --dry-run
  echo '{"topics":[{"name":"orders"}]}' | quorumctl topic apply -

A file:
  {"topics": [
    {"name": "orders", "partitions": 3, "replicas": 3},
    {"name": "events", "config": {"cleanup.policy": "delete", "retention.ms": "7d"}}
  ]}

What changes:
  - The command is idempotent, and leaves the topics and settings alone that the file does not
    name. It validates the whole file before the first change.
  - The exit code is 5 if a topic has a different partition count or replication factor, or
    would change to or from cleanup.policy=compact.
  - Until --timeout, the command waits for a controller and for as many live nodes as "replicas"
    requires.
  - Without "replicas", a topic gets the default of quorumctl topic create.)");

}  // namespace
}  // namespace quorum::client::quorumctl
