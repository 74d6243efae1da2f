#include "service/shard/calls/commit_pace.h"

#include <algorithm>
#include <chrono>

#include "base/plant.h"

namespace quorum::shard {
namespace {

// The rest of an append's time is a margin, because slow commits come in groups.
constexpr double kPlannedShare = 0.8;

double InSeconds(Duration time) { return std::chrono::duration<double>(time).count(); }

}  // namespace

bool CommitPace::Admit(PartitionId partition, raft::Token token, size_t bytes, MonoTime deadline,
                       MonoTime now) {
  Pace& pace = partitions_[partition];
  if (now < pace.overloaded_until && deadline != kNever && IsStanding(pace, deadline - now, now) &&
      static_cast<double>(pace.backlog) >
          pace.bytes_per_second * kPlannedShare * InSeconds(deadline - now)) {
    pace.overloaded_until = std::max(pace.overloaded_until, deadline);
    return false;
  }
  pace.backlog += bytes;
  pace.uncommitted[token] = {bytes, pace.backlog, now, deadline};
  return true;
}

// Callers with impossible deadlines make an idle partition look overloaded, and its demand look
// like its capacity. The age of the backlog does not depend on any deadline.
bool CommitPace::IsStanding(const Pace& pace, Duration timeout, MonoTime now) {
  if (Planted(Plant::kHastyCallerRefusesOthers)) return true;
  return !pace.uncommitted.empty() && now - pace.uncommitted.begin()->second.at >= timeout / 4;
}

void CommitPace::Settle(PartitionId partition, raft::Token token, bool committed, MonoTime now) {
  const auto found = partitions_.find(partition);
  if (found == partitions_.end()) return;
  Pace& pace = found->second;
  const auto taken = pace.uncommitted.extract(token);
  if (taken.empty()) return;
  const Admitted& append = taken.mapped();
  pace.backlog -= append.bytes;
  if (committed && append.deadline != kNever) NoteCommit(append, now, &pace);
  if (pace.uncommitted.empty() && (!committed || now >= pace.overloaded_until)) {
    partitions_.erase(found);
  }
}

void CommitPace::NoteCommit(const Admitted& append, MonoTime now, Pace* pace) {
  const Duration took = std::max(now - append.at, Duration(1));
  const double rate = static_cast<double>(append.backlog) / InSeconds(took);
  if (now < append.deadline || Planted(Plant::kLateCommitsRefuseNothing)) {
    // A short backlog understates the rate, so only a late commit lowers it.
    pace->bytes_per_second = std::max(pace->bytes_per_second, rate);
    pace->late_since = kNever;
  } else if (append.backlog == append.bytes) {
    // Nothing was before it, so the load is not the cause.
    pace->overloaded_until = MonoTime::min();
    pace->late_since = kNever;
  } else {
    pace->bytes_per_second = rate;
    pace->late_since = std::min(pace->late_since, now);
    if (now - pace->late_since > (append.deadline - append.at) / 8) {
      pace->overloaded_until = std::max(pace->overloaded_until, now + took);
    }
  }
}

}  // namespace quorum::shard
