#include "client/quorumctl/console/live_survey.h"

#include <chrono>
#include <utility>

#include "base/system_clock.h"

namespace quorum::client::quorumctl::console {
namespace {

constexpr Duration kInspectionPause = std::chrono::seconds(10);
// A hidden page does not poll, so its last inspection may be hours old.
constexpr Duration kInspectionAgeMax = std::chrono::minutes(1);

}  // namespace

LiveSurvey::Surveys LiveSurvey::Take() {
  MutexLock lock(&mutex_);
  Survey current = surveyor_.Take({timeout_});
  if (WhyNoVerdict(current).has_value()) return {std::move(current), std::make_shared<Survey>()};
  std::shared_ptr<const Survey> inspected = LastInspected();
  // Only an inspection finds the fault of a TLS handshake.
  for (SurveyedNode& node : current.nodes) {
    for (const SurveyedNode& before : inspected->nodes) {
      if (before.entry.node_id() == node.entry.node_id()) node.Explain(before.handshake_fault);
    }
  }
  return {std::move(current), std::move(inspected)};
}

LiveSurvey::Inspection LiveSurvey::Inspect() {
  Survey survey = inspector_.Take({.timeout = timeout_, .with_large_probes = true});
  inspector_.Inspect(timeout_, &survey);
  return {std::make_shared<Survey>(std::move(survey)), SystemClock().Now()};
}

std::shared_ptr<const Survey> LiveSurvey::LastInspected() {
  if (next_.valid() && next_.wait_for(Duration::zero()) == std::future_status::ready) {
    last_ = next_.get();
  }
  const Duration age = last_.survey == nullptr ? Duration::max() : SystemClock().Now() - last_.end;
  if (age > kInspectionPause && !next_.valid()) {
    next_ = std::async(std::launch::async, &LiveSurvey::Inspect, this);
  }
  return age > kInspectionAgeMax ? std::make_shared<Survey>() : last_.survey;
}

}  // namespace quorum::client::quorumctl::console
