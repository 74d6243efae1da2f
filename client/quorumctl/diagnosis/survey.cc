#include "client/quorumctl/diagnosis/survey.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <cstddef>
#include <future>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/waiter.h"
#include "client/quorumctl/cli/certificate_text.h"
#include "client/quorumctl/cli/node_views.h"
#include "client/quorumctl/cli/waiting.h"

namespace quorum::client::quorumctl {
namespace {

// Each further node that is asked for the partitions asks all their leaders.
constexpr size_t kViewsOfPartitionsMax = 5;
// Each topic takes a call, and so many are enough to find the nodes at fault.
constexpr size_t kLeaderlessTopicsMax = 50;
// A node that hangs must leave time for the next one.
constexpr Duration kSurveyAttemptTime = std::chrono::seconds(3);
constexpr Duration kSurveyConnectTime = std::chrono::seconds(5);
// Within this time, the probes of the nodes and the controller notice that a node is down.
constexpr Duration kSilenceNoticeTime = std::chrono::seconds(10);

ClientOptions WithShortAttempts(ClientOptions options) {
  options.attempt_timeout = std::min(options.attempt_timeout, kSurveyAttemptTime);
  return options;
}

// Gives `answered` a node without its entry.
void AskForReport(const QuorumClient& client, const std::string& address,
                  const SurveyOptions& options, bool probe, Waiter<SurveyedNode>* answered) {
  using Report = v1::DescribeNodeResponse;
  v1::DescribeNodeRequest request;
  request.set_with_details(options.with_details && !probe);
  request.set_with_large_probes(probe);
  CallSettings settings{CallKind::kRead, std::nullopt, {options.timeout, nullptr}};
  // A dead node must not cost the whole time-out. The first attempt may meet an old connection.
  settings.may_repeat = [repeated = false]() mutable { return !std::exchange(repeated, true); };
  const auto done = [address, answered, sent_ms = SystemClock().WallTimeMs()](Result<Report> got) {
    SurveyedNode node;
    node.address = address;
    if (got.ok()) {
      const int64_t half_ms = (SystemClock().WallTimeMs() - sent_ms + 1) / 2;
      const int64_t its_ms =
          google::protobuf::util::TimeUtil::TimestampToMilliseconds(got.value().time());
      node.clock_offset = std::chrono::milliseconds(its_ms - sent_ms - half_ms);
      node.clock_uncertainty = std::chrono::milliseconds(half_ms);
      node.report = std::move(got.value());
    } else {
      node.error = got.error();
    }
    answered->Give(std::move(node));
  };
  StartCall<v1::DescribeNodeRequest, Report>(client.core(), std::move(settings), request,
                                             StepsOf<v1::DescribeNodeRequest, Report>(done));
}

// The answer at a node's own address must come from that node.
void RefuseStranger(const std::string& cluster_id, SurveyedNode* node) {
  if (!node->report.has_value()) return;
  const v1::DescribeNodeResponse& report = *node->report;
  // Another cluster may have the same ids. A node with a new disk has another directory too, but is
  // not ready before the metadata log names that.
  const bool is_twin =
      report.directory_id() != node->entry.directory_id() && report.not_ready_reasons().empty();
  if (report.node_id() == node->entry.node_id() && report.cluster_id() == cluster_id && !is_twin) {
    return;
  }
  node->error = ClientError(
      google::rpc::FAILED_PRECONDITION,
      absl::StrCat("node ", report.node_id(), is_twin ? " of another cluster " : " of the cluster ",
                   report.cluster_id(), " answers there"));
  node->report.reset();
}

// Takes the report from a bootstrap address, which may be a mapped port, for a node that has none.
// The cluster may not list the node, if the one that was asked has not read the metadata log.
void AddAnswerOfBootstrap(SurveyedNode answer, const std::string& cluster_id, bool add_unlisted,
                          std::vector<SurveyedNode>* nodes) {
  if (!answer.report.has_value()) return;
  if (!cluster_id.empty() && answer.report->cluster_id() != cluster_id) return;
  for (SurveyedNode& known : *nodes) {
    if (known.entry.node_id() != answer.report->node_id()) continue;
    answer.entry = known.entry;
    if (!known.address.empty()) RefuseStranger(cluster_id, &answer);
    if (!known.report.has_value() && answer.report.has_value()) known = std::move(answer);
    return;
  }
  if (!add_unlisted) return;
  answer.entry.set_node_id(answer.report->node_id());
  answer.entry.set_software_version(answer.report->software_version());
  answer.entry.set_rack(answer.report->rack());
  nodes->push_back(std::move(answer));
}

std::set<int32_t> ReachedBy(const SurveyedNode& node) {
  std::set<int32_t> reached = {node.entry.node_id()};
  if (!node.report.has_value()) return reached;
  for (const auto& peer : node.report->peers()) {
    if (peer.reached()) reached.insert(peer.node_id());
  }
  return reached;
}

// The nodes that answer, those that reach most first. A tenant gets no report, but its own topics.
std::vector<const SurveyedNode*> BestConnected(const Survey& survey) {
  std::vector<const SurveyedNode*> nodes;
  for (const SurveyedNode& node : survey.nodes) {
    const bool denied = node.error.has_value() && IsDenial(*node.error);
    if (node.report.has_value() || denied) nodes.push_back(&node);
  }
  std::stable_sort(nodes.begin(), nodes.end(), [](const SurveyedNode* a, const SurveyedNode* b) {
    return ReachedBy(*a).size() > ReachedBy(*b).size();
  });
  return nodes;
}

}  // namespace

void SurveyedNode::Explain(const std::string& fault) {
  if (fault.empty() || !error.has_value() || error->unreached.empty()) return;
  handshake_fault = fault;
  absl::StrAppend(&error->message, "; ", fault);
}

std::vector<KeyUsage> KeyUsageIn(const Survey& survey, const TenantLimits& tenant_limits) {
  std::vector<v1::TopicKeyUsage> reports;
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    const auto& own = node.report->key_tables().topics();
    reports.insert(reports.end(), own.begin(), own.end());
  }
  return MergeKeyUsage(reports, tenant_limits);
}

std::optional<Error> WhyNoVerdict(const Survey& survey) {
  bool all_deny = !survey.nodes.empty();
  for (const SurveyedNode& node : survey.nodes) {
    if (node.report.has_value()) return std::nullopt;
    all_deny &= node.error.has_value() && IsDenial(*node.error);
  }
  return all_deny ? survey.nodes.front().error : survey.cluster_error;
}

Surveyor::Surveyor(ClientOptions options)
    : options_(std::move(options)), client_(WithShortAttempts(options_)) {}

Survey Surveyor::Take(const SurveyOptions& options) {
  Survey survey;
  survey.taken_ms = SystemClock().WallTimeMs();
  if (options_.credentials != nullptr)
    survey.own_certificates = ValiditiesOf(*options_.credentials);
  Result<ClusterDescription> cluster = Admin(client_).DescribeCluster({options.timeout, nullptr});
  if (cluster.ok()) {
    cluster_ = std::move(cluster.value());
  } else {
    survey.cluster_error = cluster.error();
  }
  survey.cluster = cluster_;
  survey.nodes = AskNodes(options);
  MarkJustStopped(&survey);
  AskControllerAgain(options, &survey);
  if (options.with_large_probes) ProbeLinks(options, &survey);
  if (options.with_partitions) AskPartitions(options, &survey);
  return survey;
}

const QuorumClient& Surveyor::ClientOf(const std::string& address) {
  ClientOptions one;
  one.bootstrap = {address};
  one.credentials = options_.credentials;
  one.direct = true;
  one.connect_timeout = kSurveyConnectTime;
  return node_clients_.try_emplace(address, std::move(one)).first->second;
}

std::vector<SurveyedNode> Surveyor::AskNodes(const SurveyOptions& options) {
  // Asks each address only once in a survey, and all of one call in parallel.
  std::map<std::string, SurveyedNode> answers;
  const auto ask = [&](const std::vector<std::string>& addresses) {
    std::map<std::string, Waiter<SurveyedNode>> calls;
    for (const std::string& address : addresses) {
      if (address.empty() || !answers.try_emplace(address).second) continue;
      AskForReport(ClientOf(address), address, options, /*probe=*/false, &calls[address]);
    }
    for (auto& [address, call] : calls) answers[address] = call.Take();
  };
  std::vector<std::string> advertised;
  for (const ClusterDescription::Node& entry : cluster_.nodes()) {
    advertised.push_back(options_.direct ? "" : AddressOf(entry, /*peer=*/false));
  }
  ask(advertised);
  std::vector<SurveyedNode> nodes;
  bool lacks_address = advertised.empty();
  bool lacks_report = advertised.empty();
  for (const ClusterDescription::Node& entry : cluster_.nodes()) {
    SurveyedNode& node = nodes.emplace_back(answers[advertised[nodes.size()]]);
    node.entry = entry;
    RefuseStranger(cluster_.cluster_id(), &node);
    lacks_address |= node.address.empty();
    lacks_report |= !node.report.has_value();
  }
  if (lacks_report) ask(options_.bootstrap);
  for (const std::string& address : options_.bootstrap) {
    AddAnswerOfBootstrap(answers[address], cluster_.cluster_id(), lacks_address, &nodes);
  }
  for (auto kept = node_clients_.begin(); kept != node_clients_.end();) {
    // The cluster that a client has reached first may have been the wrong one.
    const SurveyedNode& answer = answers[kept->first];
    const bool misled = answer.error.has_value() &&
                        answer.error->reason == v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID;
    kept = answer.address.empty() || misled ? node_clients_.erase(kept) : std::next(kept);
  }
  return nodes;
}

void Surveyor::MarkJustStopped(Survey* survey) {
  const MonoTime now = SystemClock().Now();
  for (SurveyedNode& node : survey->nodes) {
    const int32_t id = node.entry.node_id();
    if (node.report.has_value()) {
      silent_since_[id] = std::nullopt;
    } else if (const auto known = silent_since_.find(id); known != silent_since_.end()) {
      known->second = known->second.value_or(now);
      node.has_just_stopped = now - *known->second < kSilenceNoticeTime;
    }
  }
}

// A call of its own, because its duration would blur the clocks, and its failure must lose no
// report.
void Surveyor::ProbeLinks(const SurveyOptions& options, Survey* survey) {
  std::map<SurveyedNode*, Waiter<SurveyedNode>> calls;
  for (SurveyedNode& node : survey->nodes) {
    if (!node.report.has_value() || node.report->peers().empty()) continue;
    AskForReport(ClientOf(node.address), node.address, options, /*probe=*/true, &calls[&node]);
  }
  for (auto& [node, call] : calls) {
    const SurveyedNode probed = call.Take();
    if (!probed.report.has_value() || probed.report->node_id() != node->entry.node_id()) continue;
    *node->report->mutable_peers() = probed.report->peers();
  }
}

// The node that has described the cluster may be cut off from the controller.
void Surveyor::AskControllerAgain(const SurveyOptions& options, Survey* survey) {
  if (survey->cluster_error.has_value() || IsFromController(cluster_)) return;
  const std::vector<const SurveyedNode*> nodes = BestConnected(*survey);
  if (nodes.empty() || nodes.front()->entry.node_id() == cluster_.node_id()) return;
  const Result<ClusterDescription> again =
      Admin(ClientOf(nodes.front()->address)).DescribeCluster({options.timeout, nullptr});
  if (again.ok() && IsFromController(again.value())) survey->cluster = cluster_ = again.value();
}

// A node shows a partition as leaderless if it does not reach the leader. So the node that reaches
// most is asked first, and others may contradict it. That includes those that it reaches, because
// its probes may pass where its calls do not.
void Surveyor::AskPartitions(const SurveyOptions& options, Survey* survey) {
  using Rows = Result<std::vector<StatusRow>>;
  const CallOptions call{options.timeout, nullptr};
  const auto read = [&](const QuorumClient* client) {
    return ReadRows(Admin(*client), options.topic, call);
  };
  std::vector<StatusRow>& rows = survey->partitions;
  const auto take = [&](const QuorumClient* client, Rows got) {
    if (got.ok() && rows.empty()) {
      rows = std::move(got.value());
      // A failure only leaves the nodes at fault unnamed.
      AddAssignments(Admin(*client), call, kLeaderlessTopicsMax, &rows);
      survey->partitions_error.reset();
    } else if (got.ok()) {
      AddLeaders(std::move(got.value()), &rows);
    } else if (rows.empty()) {
      survey->partitions_error = got.error();
    }
  };
  std::vector<const SurveyedNode*> nodes = BestConnected(*survey);
  if (nodes.empty()) {
    survey->partitions_error = survey->cluster_error;
    if (!survey->cluster_error.has_value()) take(&client_, read(&client_));
    return;
  }
  const QuorumClient* first = &ClientOf(nodes.front()->address);
  take(first, read(first));
  if (!rows.empty() && !HasLeaderless(rows)) return;
  const std::set<int32_t> reached = ReachedBy(*nodes.front());
  std::stable_partition(nodes.begin() + 1, nodes.end(), [&reached](const SurveyedNode* node) {
    return reached.count(node->entry.node_id()) == 0;
  });
  // In parallel, because each node waits seconds for a missing leader.
  std::vector<std::pair<const QuorumClient*, std::future<Rows>>> views;
  for (size_t i = 1; i < std::min(nodes.size(), kViewsOfPartitionsMax); ++i) {
    const QuorumClient* client = &ClientOf(nodes[i]->address);
    views.emplace_back(client, std::async(std::launch::async, read, client));
  }
  for (auto& [client, view] : views) take(client, view.get());
}

}  // namespace quorum::client::quorumctl
