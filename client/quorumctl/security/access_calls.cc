#include "client/quorumctl/security/access_calls.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "base/access/entries.h"
#include "client/quorumctl/cli/messages.h"

namespace quorum::client::quorumctl {
namespace {

// The kinds of entries that a file can add. Each has its own limit.
constexpr std::array kEntryKinds = {"ACL entries", "quotas", "topic quotas"};
constexpr auto kEntryCountMax = static_cast<int64_t>(access::kEntriesMax);
using EntryCounts = std::array<int64_t, kEntryKinds.size()>;

// Changes that must share a call.
struct AccessStep {
  std::vector<const v1::AlterAccessRequest*> changes;
  size_t kind = 0;
  // By how many entries the cluster grows.
  int64_t growth = 0;
};

std::vector<AccessStep> SingleSteps(const std::vector<v1::AlterAccessRequest>& changes,
                                    const AccessLists& present) {
  std::set<std::string> principals;
  std::set<std::string> topics;
  for (const auto& quota : present.quotas()) principals.insert(quota.principal());
  for (const auto& quota : present.topic_quotas()) topics.insert(quota.topic());
  std::vector<AccessStep> steps;
  for (const v1::AlterAccessRequest& change : changes) {
    AccessStep step{{&change}, 0, change.put_grants_size() - change.delete_grants_size()};
    if (change.put_quotas_size() > 0) {
      step = {{&change}, 1, principals.contains(change.put_quotas(0).principal()) ? 0 : 1};
    } else if (change.put_topic_quotas_size() > 0) {
      step = {{&change}, 2, topics.contains(change.put_topic_quotas(0).topic()) ? 0 : 1};
    } else if (change.delete_quotas_size() + change.delete_topic_quotas_size() > 0) {
      step = {{&change}, change.delete_quotas_size() > 0 ? 1u : 2u, -1};
    }
    steps.push_back(std::move(step));
  }
  return steps;
}

bool MayLockOutCaller(const AccessStep& step) {
  const v1::AlterAccessRequest& change = *step.changes.front();
  return change.delete_tokens_size() > 0 ||
         (change.delete_grants_size() > 0 &&
          change.delete_grants(0).role() == v1::ACCESS_ROLE_ADMIN);
}

// Joins the grants and revocations of each principal, unless they exceed one call.
std::vector<AccessStep> JoinByPrincipal(const std::vector<AccessStep>& singles) {
  const auto principal_of = [](const AccessStep& step) -> std::string {
    const v1::AlterAccessRequest& change = *step.changes.front();
    if (step.kind != 0 || MayLockOutCaller(step)) return "";
    return (step.growth > 0 ? change.put_grants(0) : change.delete_grants(0)).principal();
  };
  std::map<std::string, AccessStep> joined;
  for (const AccessStep& step : singles) {
    AccessStep& all = joined[principal_of(step)];
    all.changes.push_back(step.changes.front());
    all.growth += step.growth;
  }
  std::vector<AccessStep> steps;
  for (const AccessStep& step : singles) {
    const std::string principal = principal_of(step);
    const AccessStep& all = joined[principal];
    if (principal.empty() || all.changes.size() > access::kChangeEntriesMax) {
      steps.push_back(step);
    } else if (all.changes.front() == step.changes.front()) {
      steps.push_back(all);
    }
  }
  return steps;
}

// A step that adds entries comes as early as the limit allows.
std::vector<AccessStep> InSafeOrder(const std::vector<AccessStep>& steps, EntryCounts counts) {
  std::deque<AccessStep> adding;
  std::deque<AccessStep> freeing;
  std::vector<AccessStep> last;
  for (const AccessStep& step : steps) {
    if (MayLockOutCaller(step)) {
      last.push_back(step);
    } else {
      (step.growth > 0 ? adding : freeing).push_back(step);
    }
  }
  // Grants come last, next to the revocations of administrators, whose room they may need.
  std::stable_partition(adding.begin(), adding.end(),
                        [](const AccessStep& step) { return step.kind != 0; });
  std::vector<AccessStep> ordered;
  while (!adding.empty() || !freeing.empty()) {
    const bool fits =
        !adding.empty() && counts[adding.front().kind] + adding.front().growth <= kEntryCountMax;
    std::deque<AccessStep>& source = fits || freeing.empty() ? adding : freeing;
    counts[source.front().kind] += source.front().growth;
    ordered.push_back(std::move(source.front()));
    source.pop_front();
  }
  ordered.insert(ordered.end(), last.begin(), last.end());
  return ordered;
}

}  // namespace

absl::StatusOr<std::vector<v1::AlterAccessRequest>> DivideIntoCalls(
    const std::vector<v1::AlterAccessRequest>& changes, const AccessLists& present) {
  const EntryCounts before = {present.grants_size(), present.quotas_size(),
                              present.topic_quotas_size()};
  std::vector<AccessStep> steps = SingleSteps(changes, present);
  EntryCounts counts = before;
  int64_t grants_at_peak = present.grants_size();
  for (const AccessStep& step : steps) {
    counts[step.kind] += step.growth;
    grants_at_peak += step.changes.front()->put_grants_size();
  }
  if (grants_at_peak > kEntryCountMax) steps = JoinByPrincipal(steps);
  steps = InSafeOrder(steps, before);
  // The calls are filled from the end, because the last additions may need the room of a revoked
  // administrator. `counts` is the state after each step.
  std::vector<v1::AlterAccessRequest> calls;
  size_t room = 0;
  for (auto step = steps.rbegin(); step != steps.rend(); ++step) {
    if (step->changes.size() > room) {
      const auto most = absl::c_max_element(counts);
      if (*most > kEntryCountMax) {
        return BadInput("the cluster would have ", *most, " ",
                        kEntryKinds.at(static_cast<size_t>(most - counts.begin())),
                        ", but at most ", kEntryCountMax, " are allowed");
      }
      calls.emplace_back();
      room = access::kChangeEntriesMax;
    }
    for (const v1::AlterAccessRequest* change : step->changes) calls.back().MergeFrom(*change);
    room -= step->changes.size();
    counts[step->kind] -= step->growth;
  }
  std::reverse(calls.begin(), calls.end());
  return calls;
}

}  // namespace quorum::client::quorumctl
