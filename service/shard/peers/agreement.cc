#include "service/shard/peers/agreement.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/raft/watermark.h"

namespace quorum::shard {

namespace {

const raft::ReplicaReport& ReportOf(const HostedReplica& hosted, const ReplicaKey& key) {
  static const raft::ReplicaReport kNone{};
  const auto& progress = std::get<raft::Leader>(hosted.replica.state().role).progress;
  const auto found = progress.find(key);
  return found == progress.end() ? kNone : found->second.report;
}

std::string Text(uint64_t digest) { return absl::StrCat(absl::Hex(digest, absl::kZeroPad16)); }
std::string Text(const ImageId& image) { return image.digest.ToHex(); }

// `value_in` returns the value in a follower's report, if it has one.
template <typename Value, typename ValueIn>
Tally Count(const HostedReplica& hosted, const std::optional<Value>& own, const ValueIn& value_in) {
  const VoterSet& voters = hosted.replica.voters().Latest();
  std::map<Value, std::vector<ReplicaKey>> holders;
  for (const Voter& voter : voters) {
    const std::optional<Value> value =
        voter.key == hosted.replica.state().self ? own : value_in(ReportOf(hosted, voter.key));
    if (value.has_value()) holders[*value].push_back(voter.key);
  }
  Tally tally;
  for (const auto& [value, keys] : holders) {
    if (keys.size() < voters.Majority()) continue;
    tally.agreed = value == own;
    if (!tally.agreed) tally.outvoted_by = keys.front();
  }
  if (tally.agreed || holders.size() < 2) return tally;
  for (const auto& [value, keys] : holders) {
    for (const ReplicaKey& key : keys) {
      absl::StrAppend(&tally.dispute, tally.dispute.empty() ? "" : ", ", "node ", key.id.value(),
                      " has ", Text(value));
    }
  }
  return tally;
}

int64_t ToMs(Duration time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time).count();
}

std::optional<ClockReading> FetchClock(const LeaderSessions& sessions, const HostedReplica& hosted,
                                       const ReplicaKey& voter) {
  const LeaderSession* session = sessions.FindFollower(voter, hosted.lane);
  if (session == nullptr || !session->wall_time_ms().has_value()) return std::nullopt;
  return ClockReading{*session->wall_time_ms(), session->executed_at()};
}

// Returns the present time of that clock. Absent if the reading is too old.
std::optional<int64_t> ClockNow(const ShardContext& context,
                                const std::optional<ClockReading>& reading) {
  // A peer may name any number, so it is checked before anything is added to it.
  if (!reading.has_value() || reading->wall_time_ms < 0 || reading->wall_time_ms >> 62 != 0) {
    return std::nullopt;
  }
  const Duration age = context.now - reading->at;
  if (age > context.config.snapshots.clock_age_max) return std::nullopt;
  return reading->wall_time_ms + ToMs(age);
}

}  // namespace

Offset AgreedPoint(const HostedReplica& hosted) {
  std::vector<std::optional<Offset>> agreed;
  for (const Voter& voter : hosted.replica.voters().Latest()) {
    agreed.emplace_back();
    if (voter.key == hosted.replica.state().self) agreed.back() = hosted.replica.committed();
    const std::optional<raft::PointDigest>& theirs = ReportOf(hosted, voter.key).log;
    if (!theirs.has_value()) continue;
    const SharedPoint own = hosted.points().Find(theirs->point);
    if (own != nullptr && own->summary.digest == theirs->digest) agreed.back() = theirs->point;
  }
  return raft::MajorityOffset(std::move(agreed)).value_or(Offset(0));
}

std::optional<raft::PointDigest> DigestAgainst(const HostedReplica& hosted,
                                               const ReplicaKey& follower) {
  if (!Leads(hosted.replica)) return std::nullopt;
  const std::optional<raft::PointDigest>& theirs = ReportOf(hosted, follower).log;
  if (!theirs.has_value()) return std::nullopt;
  const SharedPoint own = hosted.points().Find(theirs->point);
  if (own == nullptr || own->summary.digest == theirs->digest) return std::nullopt;
  if (AgreedPoint(hosted) < theirs->point) return std::nullopt;
  return raft::PointDigest{theirs->point, own->summary.digest.value_or(0)};
}

Tally TallyLogs(const HostedReplica& hosted) {
  const PointState* point = hosted.points().NewestCommitted();
  if (point == nullptr) return Tally{};
  return Count(hosted, point->summary.digest,
               [&](const raft::ReplicaReport& report) -> std::optional<uint64_t> {
                 if (!report.log.has_value() || report.log->point != point->offset())
                   return std::nullopt;
                 return report.log->digest;
               });
}

Tally TallyImages(const HostedReplica& hosted, const ImageId& offered,
                  const std::optional<ImageId>& own) {
  Tally tally = Count(hosted, own, [&](const raft::ReplicaReport& report) {
    return report.image.has_value() && report.image->end == offered.end ? report.image
                                                                        : std::nullopt;
  });
  if (Planted(Plant::kMinorityImageIsAdopted)) tally.agreed = own.has_value();
  return tally;
}

std::optional<AgreedTime> AgreeOnTime(const ShardContext& context, const LeaderSessions& sessions,
                                      const HostedReplica& hosted) {
  const int64_t own = context.seams.clock.WallTimeMs();
  if (own < 0) return std::nullopt;
  if (Planted(Plant::kRetentionTrustsOneClock)) return AgreedTime{own, own};
  const int64_t skew = ToMs(context.config.snapshots.clock_skew_max);
  const VoterSet& voters = hosted.replica.voters().Latest();
  std::vector<int64_t> clocks = {own};
  for (const Voter& voter : voters) {
    if (voter.key == context.config.self) continue;
    const std::optional<int64_t> clock = ClockNow(context, FetchClock(sessions, hosted, voter.key));
    if (clock.has_value() && std::abs(*clock - own) <= skew) clocks.push_back(*clock);
  }
  const size_t majority = voters.Majority();
  if (clocks.size() < majority) return std::nullopt;
  std::sort(clocks.begin(), clocks.end());
  // A reading of another node is late by the time of its way, so a point never gets an earlier time
  // than the leader's own.
  return AgreedTime{clocks[clocks.size() - majority], std::max(own, clocks[majority - 1])};
}

int64_t TimeOfBatch(const ShardContext& context, const LeaderSessions& sessions,
                    const VoteClocks& votes, const HostedReplica& hosted, bool starts_epoch) {
  const int64_t own = context.seams.clock.WallTimeMs();
  const int64_t skew = ToMs(context.config.snapshots.clock_skew_max);
  const VoterSet& voters = hosted.replica.voters().Latest();
  std::vector<int64_t> behind;
  size_t unheard = 0;
  for (const Voter& voter : voters) {
    if (voter.key == context.config.self) continue;
    std::optional<ClockReading> reading = FetchClock(sessions, hosted, voter.key);
    const auto vote = votes.find(voter.key.id);
    if (vote != votes.end() && (!reading.has_value() || reading->at < vote->second.at)) {
      reading = vote->second;
    }
    const std::optional<int64_t> clock = ClockNow(context, reading);
    if (!clock.has_value()) ++unheard;
    if (clock.has_value() && *clock < own - skew) behind.push_back(*clock);
  }
  std::sort(behind.begin(), behind.end());
  const size_t majority = voters.Majority();
  if (behind.size() >= majority) return behind[majority - 1];
  const auto* leader = std::get_if<raft::Leader>(&hosted.replica.state().role);
  const bool is_new =
      leader != nullptr && context.now - leader->since < context.config.raft.election_timeout;
  if (!is_new || behind.size() + unheard < majority) return own;
  if (!behind.empty()) return behind.back();
  // Too few voters have named their clocks to confirm this one.
  return starts_epoch ? 0 : own;
}

}  // namespace quorum::shard
