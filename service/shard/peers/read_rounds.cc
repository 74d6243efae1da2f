#include "service/shard/peers/read_rounds.h"

#include "base/plant.h"

namespace quorum::shard {
namespace {

// The last answer of the session from before the round; 0 for none.
uint64_t LastBefore(const ReadRound& round, const LeaderSession& session) {
  const auto found = round.marks.find(session.follower().key);
  if (found == round.marks.end()) return 0;
  const ReadRound::Mark& mark = found->second;
  const bool same =
      mark.life == session.follower().incarnation && mark.session_id == session.session_id();
  return same ? mark.last_answer : 0;
}

bool HasFollowedSince(const HostedReplica& hosted, const ReadRound& round,
                      const LeaderSession& session) {
  uint64_t answer = LastBefore(round, session);
  if (Planted(Plant::kOldAnswerProvesARead) && answer > 0) --answer;
  return session.HasFollowedSince(hosted.id, round.epoch, answer);
}

}  // namespace

ReadRound BeginReadRound(const LeaderSessions& sessions, const HostedReplica& hosted) {
  ReadRound round;
  round.epoch = hosted.replica.election().epoch;
  round.voters = hosted.replica.voters().LatestOffset();
  // Observers get marks too, because they may become voters while the round is open.
  for (const auto& [key, session] : sessions.all()) {
    if (!session.Carries(hosted.lane)) continue;
    if (Planted(Plant::kReadRoundCreditsNewVoter) &&
        !hosted.replica.voters().Latest().Contains(session.follower().key)) {
      continue;
    }
    round.marks[key.follower] = ReadRound::Mark{session.follower().incarnation,
                                                session.session_id(), session.last_answer()};
  }
  return round;
}

void FollowVoterChange(const LeaderSessions& sessions, const HostedReplica& hosted,
                       ReadRound* round) {
  if (Planted(Plant::kReadRoundCreditsNewVoter)) return;
  if (round->voters != hosted.replica.voters().LatestOffset()) {
    *round = BeginReadRound(sessions, hosted);
  }
}

bool IsProven(const LeaderSessions& sessions, const ReplicaKey& self, const HostedReplica& hosted,
              const ReadRound& round) {
  if (Planted(Plant::kRefusalWithoutProof)) return true;
  size_t proven = 0;
  const VoterSet& voters = hosted.replica.voters().Latest();
  for (const Voter& voter : voters) {
    const LeaderSession* session = sessions.FindFollower(voter.key, hosted.lane);
    const bool followed = session != nullptr && HasFollowedSince(hosted, round, *session);
    if (voter.key == self || followed) ++proven;
  }
  return proven >= voters.Majority();
}

void AskVoters(LeaderSessions* sessions, const HostedReplica& hosted, const ReadRound& round) {
  for (const Voter& voter : hosted.replica.voters().Latest()) {
    LeaderSession* session = sessions->FindFollower(voter.key, hosted.lane);
    if (session != nullptr) session->SolicitEcho(LastBefore(round, *session));
  }
}

}  // namespace quorum::shard
