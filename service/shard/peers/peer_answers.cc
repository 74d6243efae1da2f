#include "service/shard/peers/peer_answers.h"

#include <optional>

#include "base/check.h"
#include "service/shard/state/incarnations.h"

namespace quorum::shard {
namespace {

// An entry that says nothing of the replica's epoch. Its receiver asks again.
HeaderEntry EntryWithoutEpoch(PartitionId partition, raft::RaftError error) {
  HeaderEntry entry;
  entry.partition = partition;
  entry.header.error = error;
  entry.has_epoch = false;
  return entry;
}

}  // namespace

uint64_t PeerAnswers::Open(PeerReply reply, size_t entries) {
  const uint64_t request = ++last_request_;
  Pending& pending = requests_[request];
  pending.reply = std::move(reply);
  // One more than there are entries, so that the answer cannot leave before Close.
  pending.outstanding = entries + 1;
  return request;
}

raft::Token PeerAnswers::Await(uint64_t request, PartitionId partition, Candidacy candidacy) {
  const raft::Token token = context_.tokens.Next();
  waiting_.emplace(token, Waiting{partition, request, std::move(candidacy)});
  return token;
}

void PeerAnswers::Refuse(uint64_t request, PartitionId partition, raft::RaftError error) {
  AddEntry(request, EntryWithoutEpoch(partition, error));
}

void PeerAnswers::Close(uint64_t request) {
  const auto found = requests_.find(request);
  CHECK(found != requests_.end());
  CHECK_GT(found->second.outstanding, 0u);
  if (--found->second.outstanding > 0) return;
  Pending done = std::move(found->second);
  requests_.erase(found);
  LaneResponse response = Respond(context_, std::move(done.answer));
  response.wall_time_ms = context_.seams.clock.WallTimeMs();
  done.reply(std::move(response));
}

void PeerAnswers::Answer(const HostedReplica& hosted, raft::Token token,
                         const raft::ResponseHeader& header, bool granted) {
  const HeaderEntry entry{hosted.id, header, true, granted};
  const uint64_t incarnation = hosted.replica.incarnation();
  writer_.AfterWrite(hosted.election_write,
                     [this, token, entry, incarnation] { Resolve(token, entry, incarnation); });
}

void PeerAnswers::Resolve(raft::Token token, const HeaderEntry& entry, uint64_t incarnation) {
  const auto found = waiting_.find(token);
  // If the replica was deleted in the meantime, its entries have an answer already.
  if (found == waiting_.end()) return;
  const Waiting waiting = found->second;
  waiting_.erase(found);
  const raft::Replica& replica = replicas_.Find(entry.partition)->replica;
  const bool votes = entry.granted && waiting.candidacy.has_value();
  if (!replica.StandsBy(incarnation,
                        votes ? std::optional<Epoch>(entry.header.epoch) : std::nullopt)) {
    Refuse(waiting.request, entry.partition, raft::RaftError::kBrokerNotAvailable);
    return;
  }
  if (incarnation == replica.incarnation()) {
    context_.seams.observer.OnMessageLeaves(entry.partition);
  }
  if (votes) {
    context_.seams.observer.OnVoteLeaves(entry.partition, waiting.candidacy->second,
                                         waiting.candidacy->first);
  }
  AddEntry(waiting.request, entry);
}

void PeerAnswers::AddEntry(uint64_t request, HeaderEntry entry) {
  requests_.at(request).answer.entries.push_back(std::move(entry));
  Close(request);
}

bool PeerAnswers::Fail(raft::Token token) {
  const auto found = waiting_.find(token);
  if (found == waiting_.end()) return false;
  const Waiting waiting = found->second;
  waiting_.erase(found);
  Refuse(waiting.request, waiting.partition, raft::RaftError::kUnknownTopicOrPartition);
  return true;
}

}  // namespace quorum::shard
