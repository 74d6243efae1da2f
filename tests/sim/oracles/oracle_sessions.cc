#include "tests/sim/oracles/oracle_sessions.h"

#include <algorithm>
#include <set>
#include <variant>

namespace quorum::sim {

SessionOracle::Link SessionOracle::LinkOf(const shard::LaneRequest& request) {
  return Link{request.envelope.from.key.id, request.envelope.to.key.id, request.envelope.lane};
}

void SessionOracle::Name(const Link& link, Session& session, const shard::FetchEntry& entry,
                         uint64_t request_number) {
  if (entry.withdraw) {
    withdrawals_[{session.follower, session.leader, entry.partition}] = requests_;
  } else {
    withdrawals_.erase({session.follower, session.leader, entry.partition});
  }
  if (!entry.continues) {
    ends_.emplace(link.follower, entry.partition, entry.fetch_offset);
  } else if (ends_.count({link.follower, entry.partition, entry.fetch_offset}) == 0) {
    failure_.Report("session", ToText(entry.partition), " node ", link.follower.value(),
                    " continues at ", entry.fetch_offset.value(), ", where no entry has ended");
  }
  // A replica that asks for a refill claims nothing, and always gets an error as its answer.
  if (entry.withdraw || entry.refill == raft::Refill::kAsking ||
      entry.refill == raft::Refill::kDemanding) {
    session.claims.erase(entry.partition);
    return;
  }
  Claim claim;
  claim.epoch = entry.current_leader_epoch;
  claim.request_number = request_number;
  const raft::Replica* replica = find_replica_(link.follower, entry.partition);
  claim.follows = replica != nullptr && replica->role() == raft::RoleKind::kFollower &&
                  replica->election().leader == session.leader;
  session.claims[entry.partition] = claim;
}

void SessionOracle::CheckFollower(const Link& link, const Session& session,
                                  uint64_t request_number) {
  for (const auto& [partition, claim] : session.claims) {
    if (claim.request_number == request_number) continue;
    const raft::Replica* replica = find_replica_(link.follower, partition);
    const bool holds = replica != nullptr && !replica->quarantine().has_value() &&
                       replica->election().epoch == claim.epoch &&
                       (!claim.follows || (replica->role() == raft::RoleKind::kFollower &&
                                           replica->election().leader == session.leader));
    if (holds) continue;
    failure_.Report("session", ToText(partition), " node ", link.follower.value(),
                    " leaves it out of a request to node ", link.leader.value(),
                    " and so claims to follow it in epoch ", claim.epoch.value(),
                    ", but no longer does");
  }
}

void SessionOracle::OnRequestLeaves(const shard::LaneRequest& request) {
  const auto* fetch = std::get_if<shard::FetchBatch>(&request.body);
  if (fetch == nullptr || !fetch->session.has_value()) return;
  const Link link = LinkOf(request);
  ++requests_;
  const uint32_t lanes = fetch->session->lane_count;
  const uint32_t stride = fetch->session->lane_stride > 0 ? fetch->session->lane_stride : lanes;
  for (uint32_t lane = link.lane.value(); lane < lanes; lane += stride) {
    last_requests_[Link{link.follower, link.leader, Lane(lane)}] = requests_;
  }
  Session& session = sessions_[link];
  const shard::Envelope& envelope = request.envelope;
  const shard::PeerIdentity& follower = envelope.from;
  if (session.id != fetch->session->session_id || session.follower != follower.key ||
      session.nonce != follower.nonce) {
    session = Session{fetch->session->session_id, follower.key, follower.nonce, envelope.to.key};
  }
  std::set<PartitionId> named;
  for (const shard::FetchEntry& entry : fetch->entries) {
    if (!named.insert(entry.partition).second) {
      failure_.Report("session", ToText(entry.partition), " is named twice in one request");
    }
    Name(link, session, entry, fetch->session->request_number);
  }
  CheckFollower(link, session, fetch->session->request_number);
  for (const shard::FetchEntry& entry : fetch->entries) {
    if (!entry.withdraw) CheckOneSession(link, entry.partition);
  }
}

void SessionOracle::CheckOneSession(const Link& link, PartitionId partition) {
  for (const auto& [other, session] : sessions_) {
    if (other.follower != link.follower || other.leader == link.leader) continue;
    const auto found = session.claims.find(partition);
    if (found == session.claims.end() || found->second.settled) continue;
    // The old fetch does not count if the replica itself asks another node by now. The request that
    // withdraws it may leave later in this round, or may never leave.
    const raft::Replica* replica = find_replica_(link.follower, partition);
    if (replica == nullptr || replica->state().fetch.destination.id != other.leader) continue;
    failure_.Report("I15", ToText(partition), " node ", link.follower.value(),
                    " has a fetch out at node ", other.leader.value(), " and at node ",
                    link.leader.value());
  }
}

void SessionOracle::CheckLeader(const Link& link, Session& session,
                                const shard::FetchAnswer& answer) {
  for (const shard::FetchAnswerEntry& entry : answer.entries) {
    const auto found = session.claims.find(entry.partition);
    if (found == session.claims.end()) continue;
    if (found->second.request_number <= answer.session->request_number) {
      found->second.settled = true;
    }
  }
  for (const auto& [partition, claim] : session.claims) {
    if (claim.settled || !claim.follows) continue;
    if (claim.request_number > answer.session->request_number) continue;
    const raft::Replica* replica = find_replica_(link.leader, partition);
    const bool leads = replica != nullptr && !replica->quarantine().has_value() &&
                       replica->role() == raft::RoleKind::kLeader &&
                       replica->election().epoch == claim.epoch;
    if (leads) continue;
    failure_.Report("session", ToText(partition), " node ", link.leader.value(),
                    " leaves it out of an answer to node ", link.follower.value(),
                    " and so claims to lead epoch ", claim.epoch.value(), ", but no longer does");
  }
}

void SessionOracle::CheckCredit(const Link& link, Session& session,
                                const shard::FetchBatch& request,
                                const shard::FetchAnswer& answer) {
  if (!answer.session->more) return;
  std::set<uint64_t>& unechoed = session.unechoed;
  unechoed.erase(unechoed.begin(), unechoed.upper_bound(request.session->newest_answer_seen));
  const size_t used = unechoed.size() * shard::kResponseCostMin;
  unechoed.insert(answer.session->answer_number);
  if (used > 0 && shard::CarriedBytes(answer) > 0) statistics_.Add(Counter::kResponsesSentAhead);
  const size_t credit = request.session->standing ? request.max_bytes : 0;
  if (used < credit) return;
  failure_.Report("credit", "node ", link.leader.value(), " sends ahead to node ",
                  link.follower.value(), " after ", used, " bytes, with a credit of ", credit);
}

// The partition that fills a budget may exceed it, so the largest one is left out. If the follower
// expects compressed batches, only one batch may exceed the budget of its link.
void SessionOracle::CheckBudgets(const Link& link, const shard::FetchBatch& request,
                                 const shard::FetchAnswer& answer) {
  const auto check = [&](const char* kind, size_t budget, bool by_batch, const auto& size_of) {
    size_t total = answer.piece.has_value() ? answer.piece->bytes.size() : 0;
    size_t largest = total;
    for (const shard::FetchAnswerEntry& entry : answer.entries) {
      size_t bytes = 0;
      for (const RecordBatch& batch : entry.batches) {
        bytes += size_of(batch);
        largest = std::max(largest, by_batch ? size_of(batch) : bytes);
      }
      total += bytes;
    }
    if (total - largest <= budget) return;
    failure_.Report("budget", "node ", link.leader.value(), " sends node ", link.follower.value(),
                    " ", total, kind, " bytes, with a budget of ", budget);
  };
  const size_t piece_bytes = request.session->piece_bytes;
  check(" plain", request.max_bytes, /*by_batch=*/false,
        [](const RecordBatch& batch) { return batch.size(); });
  if (piece_bytes == 0) return;
  check(" stored", piece_bytes, /*by_batch=*/request.max_bytes > piece_bytes,
        [](const RecordBatch& one) { return one.stored_bytes().size(); });
  // Small ranges may have taken half of the budget.
  if (answer.piece.has_value() && answer.piece->position == 0 &&
      answer.piece->size <= piece_bytes / 2) {
    failure_.Report("budget", "node ", link.leader.value(), " cuts a batch that fits into chunks");
  }
}

void SessionOracle::OnAnswerLeaves(const shard::LaneRequest& request,
                                   const shard::LaneResponse& response) {
  const auto* answer = std::get_if<shard::FetchAnswer>(&response.body);
  if (answer == nullptr || !answer->session.has_value()) return;
  if (answer->session->error != shard::SessionError::kNone) {
    statistics_.Add(Counter::kSessionsEnded);
    return;
  }
  const Link link = LinkOf(request);
  for (const shard::FetchAnswerEntry& entry : answer->entries) {
    if (entry.span.has_value()) ends_.emplace(link.follower, entry.partition, entry.span->to);
    if (!entry.snapshot.has_value()) continue;
    offers_.emplace(link.follower, entry.partition, entry.header.epoch, entry.snapshot->offset);
  }
  const auto found = sessions_.find(link);
  if (found == sessions_.end() || found->second.id != answer->session->session_id) return;
  const shard::PeerIdentity& follower = request.envelope.from;
  if (found->second.follower != follower.key || found->second.nonce != follower.nonce) return;
  if (found->second.leader != response.responder.key) return;
  CheckLeader(link, found->second, *answer);
  CheckCredit(link, found->second, std::get<shard::FetchBatch>(request.body), *answer);
  CheckBudgets(link, std::get<shard::FetchBatch>(request.body), *answer);
}

// Without its own offer, the leader may have an older start and serve the replica from its log.
void SessionOracle::OnInstalled(NodeId node, PartitionId partition, Offset start) {
  const Epoch epoch = find_replica_(node, partition)->election().epoch;
  if (offers_.count({node, partition, epoch, start}) > 0) return;
  failure_.Report("installation", ToText(partition), " node ", node.value(), " installs the start ",
                  start.value(), ", which the leader of epoch ", epoch.value(), " has not offered");
}

void SessionOracle::OnProven(NodeId node, Lane lane, uint64_t asked_at,
                             const shard::PartitionDescription& description) {
  if (description.error != raft::RaftError::kNone) return;
  const auto had_withdrawn = [&](const ReplicaKey& follower) {
    for (const Voter& leader : description.voters) {
      const auto left = withdrawals_.find({follower, leader.key, description.partition});
      if (leader.key.id == node && left != withdrawals_.end()) return left->second <= asked_at;
    }
    return false;
  };
  size_t heard = 0;
  for (const Voter& voter : description.voters) {
    if (had_withdrawn(voter.key)) continue;
    const auto last = last_requests_.find(Link{voter.key.id, node, lane});
    if (voter.key.id == node || (last != last_requests_.end() && last->second > asked_at)) ++heard;
  }
  if (heard >= description.voters.Majority()) return;
  failure_.Report("proof", ToText(description.partition), " node ", node.value(),
                  " answers a linearizable question, and only ", heard, " of the voters ",
                  ToText(description.voters), " have followed it since the question");
}

void SessionOracle::OnStopped(NodeId node) {
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    const bool gone = it->first.follower == node || it->first.leader == node;
    it = gone ? sessions_.erase(it) : std::next(it);
  }
}

}  // namespace quorum::sim
