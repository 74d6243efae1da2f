#include "service/frontend/admin/await_voters.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <expected>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/task.h"
#include "service/frontend/admin/describe_quorum.h"
#include "service/frontend/routing/partition_read.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {
namespace {

using Quorum = v1::DescribeQuorumResponse::Partition;

// The pause between two questions doubles, because a new replica may have much to load.
constexpr Duration kPauseFirst = std::chrono::milliseconds(10);
constexpr Duration kPauseMax = std::chrono::milliseconds(250);

template <typename Replicas>
bool HasNode(const Replicas& replicas, NodeId node) {
  return std::any_of(replicas.begin(), replicas.end(),
                     [node](const auto& replica) { return replica.node_id() == node.value(); });
}

std::string NameOf(const v1::VoterChangeResult& result) {
  return absl::StrCat(result.topic(), ":", result.partition());
}

// Why the partition waits, in brackets; empty if that is not known.
std::string ReasonIn(const v1::DescribeQuorumResponse::Topic& topic) {
  if (topic.partitions().empty()) return "";
  const Quorum& quorum = topic.partitions(0);
  const std::string& why =
      quorum.has_error() ? quorum.error().message() : quorum.plan_wait().text();
  return why.empty() ? "" : absl::StrCat(" (", why, ")");
}

// Marks `result` as committed if it is. Returns an error if it never will be.
std::optional<CallError> Judge(const v1::DescribeQuorumResponse::Topic& topic, NodeId node,
                               bool add, v1::VoterChangeResult* result) {
  if (HasReason(topic.error(), v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION)) {
    return CallError(v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION,
                     absl::StrCat("the topic ", topic.topic(), " was deleted during the change"))
        .With("topic", topic.topic());
  }
  if (topic.partitions().empty()) return std::nullopt;
  const Quorum& quorum = topic.partitions(0);
  // A leader that has not read the new plan may still follow one with the opposite change.
  if (quorum.has_error() || quorum.plan_version() < result->plan_version()) return std::nullopt;
  if (HasNode(quorum.target_replicas(), node) != add) {
    return CallError(v1::ERROR_REASON_PLAN_CHANGED,
                     absl::StrCat("a later assignment of ", NameOf(*result),
                                  " has undone the change: read it with DescribeQuorum"));
  }
  const bool pending = quorum.has_pending_change();
  if (!quorum.epoch_committed() || HasNode(quorum.current_voters(), node) != add ||
      (pending && quorum.pending_change().replica().node_id() == node.value())) {
    return std::nullopt;
  }
  result->set_committed(true);
  *result->mutable_voters() = quorum.committed_voters();
  if (pending) return std::nullopt;
  for (const auto& voter : quorum.current_voters()) {
    v1::ReplicaName* name = result->add_voters();
    name->set_node_id(voter.node_id());
    name->set_directory_id(voter.directory_id());
  }
  return std::nullopt;
}

// One topic for each result that is not committed.
v1::DescribeQuorumRequest QuestionAbout(const VoterResults& results) {
  v1::DescribeQuorumRequest question;
  for (const v1::VoterChangeResult& result : results) {
    if (result.committed()) continue;
    v1::DescribeQuorumRequest::Topic* topic = question.add_topics();
    topic->set_topic(result.topic());
    topic->add_partitions(result.partition());
  }
  return question;
}

Task<std::expected<VoterResults, CallError>> PollLeaders(ClientParts& parts, CallOptions options,
                                                         VoterGoal goal, VoterResults results) {
  // This may be the thread of the controller, which has no time for a large question.
  co_await Completion<>([&](auto done) { parts.workers.Post(done); });
  for (Duration pause = kPauseFirst;; pause = std::min(2 * pause, kPauseMax)) {
    const auto question = Share(QuestionAbout(results));
    const auto answer = Share(v1::DescribeQuorumResponse());
    co_await Completion<>([&, question, answer](auto done) {
      ReadPartitions<DescribeQuorumTraits>(parts, *question, options, answer.get(),
                                           [done, question, answer] { done(); });
    });
    std::optional<std::string> open;
    for (int i = 0, answered = 0; i < results.size(); ++i) {
      v1::VoterChangeResult& result = results[i];
      if (result.committed()) continue;
      const v1::DescribeQuorumResponse::Topic& topic = answer->topics(answered++);
      const NodeId node = goal.nodes[static_cast<size_t>(i)];
      if (auto error = Judge(topic, node, goal.add, &result)) co_return std::unexpected(*error);
      if (!result.committed() && !open.has_value()) open = NameOf(result) + ReasonIn(topic);
    }
    if (!open.has_value()) co_return results;
    // A node that stops must not say SHUTTING_DOWN, which promises that nothing was changed.
    if (options.cancelled() || parts.clock.Now() + pause >= options.deadline) {
      co_return std::unexpected(
          CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                    absl::StrCat("the change goes on, but is not committed yet in ", *open,
                                 "; DescribeQuorum shows the progress")));
    }
    co_await Completion<>([&](auto done) { parts.scheduler.RunAfter(pause, done); });
  }
}

}  // namespace

void AwaitVoters(ClientParts& parts, CallOptions options, VoterGoal goal, VoterResults results,
                 VotersDone done) {
  if (static_cast<size_t>(results.size()) != goal.nodes.size()) {
    return done(CallError(v1::ERROR_REASON_INTERNAL,
                          "the controller's response has the wrong number of entries")
                    .ToGrpc(),
                {});
  }
  // `no_forward` is about the change. The leaders of the partitions are on any nodes.
  options.may_forward = true;
  PollLeaders(parts, std::move(options), std::move(goal), std::move(results))
      .Start([done = std::move(done)](const std::expected<VoterResults, CallError>& polled) {
        done(polled ? grpc::Status::OK : polled.error().ToGrpc(), polled.value_or(VoterResults()));
      });
}

}  // namespace quorum::frontend
