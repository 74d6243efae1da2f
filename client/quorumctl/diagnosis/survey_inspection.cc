// Surveyor::Inspect: the parts of a survey that cost calls for each topic, or seconds.

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "client/cpp/calls/calls.h"
#include "client/quorumctl/cli/handshake.h"
#include "client/quorumctl/diagnosis/checks.h"
#include "client/quorumctl/diagnosis/survey.h"

namespace quorum::client::quorumctl {
namespace {

// A handshake with a silent address takes seconds.
constexpr size_t kExplainedNodesMax = 3;
// Each topic takes a call to each node that has its keys.
constexpr size_t kTopicsWithAllTenantsMax = 10;

// A node whose certificate has expired looks like one that is down.
void ExplainHandshakes(Credentials* credentials, Survey* survey) {
  size_t tried = 0;
  for (SurveyedNode& node : survey->nodes) {
    if (!node.error.has_value() || node.error->unreached.empty()) continue;
    if (++tried > kExplainedNodesMax) return;
    const auto fault = DiagnoseHandshake({node.address}, credentials);
    if (fault.has_value()) node.Explain(fault->cause);
  }
}

// DescribeNode names only the largest tenant of each partition, and DescribeTopic names five.
void AddFurtherTenants(const QuorumClient& client, const std::vector<KeyUsage>& topics,
                       const CallOptions& call, v1::DescribeNodeResponse* report) {
  using Request = v1::DescribeTopicRequest;
  using Response = v1::DescribeTopicResponse;
  for (v1::TopicKeyUsage& own : *report->mutable_key_tables()->mutable_topics()) {
    const auto is_own = [&](const KeyUsage& usage) { return usage.topic == own.topic(); };
    if (std::none_of(topics.begin(), topics.end(), is_own)) continue;
    Request request;
    request.set_name(own.topic());
    request.set_with_keys(true);
    const Result<Response> got =
        Call<Request, Response>(client.core(), {CallKind::kRead, std::nullopt, call},
                                std::move(request), StepsOf<Request, Response>());
    if (!got.ok()) return;
    if (got.value().keys().topic_id() == own.topic_id()) own = got.value().keys();
  }
}

}  // namespace

void Surveyor::Inspect(Duration timeout, Survey* survey) {
  ExplainHandshakes(options_.credentials.get(), survey);
  if (survey->cluster_error.has_value()) return;
  const Admin admin(client_);
  const CallOptions call{timeout, nullptr};
  survey->short_histories = FindShortHistories(admin, survey->partitions, call);
  if (const auto topics = admin.ListTopics(/*internal=*/false, call); topics.ok()) {
    survey->tenant_limits = TenantLimitsOf(topics.value());
  }
  std::vector<KeyUsage> shared = KeyUsageIn(*survey, survey->tenant_limits);
  std::erase_if(shared, [](const KeyUsage& usage) { return !usage.HasTenants(); });
  shared.resize(std::min(shared.size(), kTopicsWithAllTenantsMax));
  for (SurveyedNode& node : survey->nodes) {
    if (shared.empty() || !node.report.has_value()) continue;
    AddFurtherTenants(ClientOf(node.address), shared, call, &*node.report);
  }
  survey->groups = SurveyGroups(client_, timeout, MedianClock(*survey).first);
}

}  // namespace quorum::client::quorumctl
