// Gathers the evidence for the bootstrap rule (service/server/founding/rule.h), and executes it.
//
// A bootstrap has three steps, and the process may end after each:
//
//   1. The file `claim` in the data directory gets a new directory id.
//   2. The marker is created with that id.
//   3. The directory is formatted with that id, and `claim` is removed.
//
// The marker comes before the formatting, because a formatted directory serves at its next start
// without a look at the marker. The file comes first, so that the next run knows its own marker.

#include <atomic>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/system_clock.h"
#include "service/server/cli/formatted_directory.h"
#include "service/server/cli/verbs.h"
#include "service/server/founding/peer_probe.h"
#include "service/server/founding/rule.h"
#include "service/server/process/entropy.h"
#include "service/server/process/exit.h"
#include "service/server/process/loop_thread.h"
#include "service/server/process/signals.h"
#include "service/server/process/wait_notice.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/format.h"
#include "storage/directory/worker_thread.h"

namespace quorum::server {
namespace {

constexpr char kClaimFile[] = "claim";
constexpr Duration kFoundingPause = std::chrono::milliseconds(500);
constexpr Duration kFounderPoll = std::chrono::milliseconds(20);
// A formatted node waits at most so long for the apiserver.
constexpr Duration kLateMarkTime = std::chrono::seconds(3);

// Runs `work` on another thread, because a look-up or a request cannot be interrupted. Ends the
// process at a signal. Calls `give_up`, which must not return, after `limit`.
void RunUntilSignal(const std::function<void()>& work, std::optional<Duration> limit = {},
                    const std::function<void()>& give_up = {}) {
  const SystemClock clock;
  const MonoTime began = clock.Now();
  std::atomic<bool> done{false};
  const storage::WorkerThread worker("founder", [&] {
    work();
    done = true;
  });
  while (!done) {
    if (WaitForStopSignal(kFounderPoll)) {
      EndWith(IdentityError(kInterrupted, "format was stopped before its end. Run it again."));
    }
    if (limit.has_value() && clock.Now() - began > *limit) give_up();
  }
}

class Founder {
 public:
  Founder(const FormatConfig& format, const FounderConfig& config)
      : format_(format), config_(config) {}

  // Waits for a decision if the directory is blank.
  FatalOr<storage::FormatResult> Format() {
    if (!IsFormatted(format_.data_dir)) {
      if (auto error = Decide()) return *error;
    }
    ASSIGN_OR_RETURN(storage::FormatResult result, FormatDirectory(format_));
    std::remove(ClaimPath().c_str());
    return result;
  }

  // True if the directory has made the marker in this run, or found its own.
  bool marked() const { return format_.request.initial_voters.has_value(); }

 private:
  std::string ClaimPath() const { return absl::StrCat(format_.data_dir, "/", kClaimFile); }

  // Turns the request into a bootstrap, or leaves it a join.
  std::optional<FatalError> Decide() {
    // The lock comes first, so that a wrong directory is refused before any wait.
    ASSIGN_OR_RETURN(const auto lock, storage::LockForFormat(format_.data_dir));
    if (auto error = storage::CheckReadable(ClaimPath())) return error;
    std::string claim;
    std::ifstream(ClaimPath()) >> claim;
    claimed_ = DirectoryId::Parse(claim).value_or(DirectoryId());
    WaitNotice notice(Duration::zero());
    Waker never;
    for (;; never.WaitUntil(clock_.Now() + kFoundingPause, clock_)) {
      BootstrapEvidence evidence = Gather();
      BootstrapStep step = DecideBootstrap(evidence);
      if (step.kind == BootstrapStep::Kind::kCreateMarker) {
        ASSIGN_OR_RETURN(step, MakeMark(std::move(evidence)));
      }
      if (step.kind == BootstrapStep::Kind::kWait) {
        LOG_IF(WARNING, notice.IsDue(clock_.Now(), step.why))
            << "this empty directory neither bootstraps nor joins yet: " << step.why;
        continue;
      }
      const bool founds = step.kind == BootstrapStep::Kind::kBootstrap;
      LOG(INFO) << "this node " << (founds ? "bootstraps" : "joins")
                << " the cluster: " << step.why;
      if (founds) RequestFounding();
      return std::nullopt;
    }
  }

  BootstrapEvidence Gather() const {
    const std::string& cluster_id = format_.request.cluster_id;
    BootstrapEvidence evidence;
    for (const Address& at : config_.required_peers) {
      evidence.required_peers.push_back(ProbePeer(at, cluster_id));
    }
    for (const Address& at : config_.others) evidence.others.push_back(ProbePeer(at, cluster_id));
    if (config_.mark.has_value()) evidence.mark = ReadMarker(*config_.mark);
    evidence.claimed = claimed_;
    return evidence;
  }

  // Returns the step that follows. After a failure, the next round reads what has become of the
  // marker.
  FatalOr<BootstrapStep> MakeMark(BootstrapEvidence evidence) {
    if (claimed_.IsZero()) {
      claimed_ = DrawDirectoryId();
      if (auto error = storage::ReplaceFile(format_.data_dir, kClaimFile, claimed_.ToString())) {
        return *error;
      }
    }
    const absl::Status made = CreateMarker(*config_.mark, format_.request.cluster_id, claimed_);
    if (!made.ok()) {
      return BootstrapStep{
          BootstrapStep::Kind::kWait,
          absl::StrCat("the mark ", config_.mark->name, " cannot be made: ", made.message())};
    }
    evidence.claimed = claimed_;
    evidence.mark = {config_.mark->name, MarkerState::Kind::kPresent, claimed_};
    return DecideBootstrap(evidence);
  }

  void RequestFounding() {
    storage::FormatRequest& request = format_.request;
    request.directory = claimed_.IsZero() ? DrawDirectoryId() : claimed_;
    request.initial_voters = VoterSet({Voter{{request.node, request.directory}, config_.address}});
  }

  FormatConfig format_;
  const FounderConfig& config_;
  const SystemClock clock_{};
  DirectoryId claimed_;
};

void WarnOfMissingMark(const MarkerLocation& place, absl::string_view why) {
  LOG(WARNING) << "the mark " << place.name << " may be missing: " << why
               << ". The node starts anyway, and its next start tries again";
}

// Gives a marker to a cluster that was bootstrapped without one, or has lost it.
void MarkExistingCluster(const MarkerLocation& place, const storage::NodeIdentity& node) {
  const MarkerState mark = ReadMarker(place);
  if (mark.kind == MarkerState::Kind::kPresent) return;
  if (mark.kind == MarkerState::Kind::kUnknown) return WarnOfMissingMark(place, mark.failure);
  const absl::Status made = CreateMarker(place, node.cluster_id, node.directory);
  LOG_IF(INFO, made.ok()) << "the cluster exists, and has got the mark " << place.name;
  if (!made.ok() && !absl::IsAlreadyExists(made)) WarnOfMissingMark(place, made.message());
}

}  // namespace

std::optional<FatalError> RunFounder(const FormatConfig& format, const FounderConfig& config) {
  BlockStopSignals();
  Founder founder(format, config);
  FatalOr<storage::FormatResult> result;
  RunUntilSignal([&] { result = founder.Format(); });
  if (!result.has_value()) return result.error();
  PrintFormatted(*result);
  if (!config.mark.has_value() || founder.marked()) return std::nullopt;
  RunUntilSignal([&] { MarkExistingCluster(*config.mark, result->node); }, kLateMarkTime,
                 [&] {
                   WarnOfMissingMark(*config.mark, "the apiserver does not answer");
                   EndOfStop();
                 });
  return std::nullopt;
}

}  // namespace quorum::server
