// PeerAnswers: the answers to Vote, BeginQuorumEpoch and EndQuorumEpoch requests of peers.
//
// A request has entries for many partitions, and each replica answers when its own state allows.
// For example, a granted vote must be synced first. The answer leaves when all entries have a
// result. Each entry gets exactly one, so that the answer names every partition of the request.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class PeerAnswers {
 public:
  // The candidate and the epoch that an entry of a Vote request asks to vote for. Absent for
  // pre-votes and for other requests, because their answers bind nobody.
  using Candidacy = std::optional<std::pair<ReplicaKey, Epoch>>;

  PeerAnswers(const ShardContext& context, const ReplicaTable& replicas, RoundWriter* writer)
      : context_(context), replicas_(replicas), writer_(*writer) {}

  // Starts the answer to a request with so many entries. Call Await or Refuse once for each entry,
  // and then Close.
  uint64_t Open(PeerReply reply, size_t entries);
  // The entry waits for its replica, which answers under the returned token.
  raft::Token Await(uint64_t request, PartitionId partition, Candidacy candidacy);
  void Refuse(uint64_t request, PartitionId partition, raft::RaftError error);
  void Close(uint64_t request);

  // The replica has answered. The answer leaves once the election state that it rests on is synced.
  void Answer(const HostedReplica& hosted, raft::Token token, const raft::ResponseHeader& header,
              bool granted);

  // The entries that wait for a replica. Fail answers one of them, because the replica is about to
  // be removed. It returns false if the token belongs to another part.
  std::vector<raft::Token> WaitingFor(PartitionId partition) const {
    return TokensOf(partition, waiting_);
  }
  bool Fail(raft::Token token);
  size_t waiting() const { return waiting_.size(); }

 private:
  struct Waiting {
    PartitionId partition;
    uint64_t request = 0;
    Candidacy candidacy;
  };
  struct Pending {
    PeerReply reply;
    HeaderAnswer answer;
    size_t outstanding = 0;
  };

  // Resolves the entry behind the token. `incarnation` is the role incarnation that gave the
  // answer.
  void Resolve(raft::Token token, const HeaderEntry& entry, uint64_t incarnation);
  void AddEntry(uint64_t request, HeaderEntry entry);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  RoundWriter& writer_;
  std::map<raft::Token, Waiting> waiting_;
  std::map<uint64_t, Pending> requests_;
  uint64_t last_request_ = 0;
};

}  // namespace quorum::shard
