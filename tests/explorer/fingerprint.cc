#include "tests/explorer/fingerprint.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/overloaded.h"

namespace quorum::explorer {
namespace {

// Writes one byte for each number, because all numbers of a world are small.
class Writer {
 public:
  template <typename... Values>
  Writer& Add(const Values&... values) {
    (Put(values), ...);
    return *this;
  }
  std::string Take() { return std::move(bytes_); }

 private:
  template <typename Number>
  void Put(Number number) {
    const auto value = static_cast<int64_t>(number);
    CHECK(value >= 0 && value < 256) << value;
    bytes_.push_back(static_cast<char>(value));
  }
  template <typename Value>
  void Put(const std::optional<Value>& value) {
    Put(value.has_value());
    if (value.has_value()) Put(*value);
  }
  void Put(const std::string& bytes) {
    Put(bytes.size());
    bytes_ += bytes;
  }
  void Put(Epoch epoch) { Put(epoch.value()); }
  void Put(Offset offset) { Put(offset.value()); }
  void Put(Incarnation life) { Put(life.value()); }
  void Put(const ReplicaKey& key) { Put(NodeOf(key)); }
  void Put(const VoterSet& set) { Put(NodesOf(set)); }
  void Put(const OffsetAndEpoch& end) { Add(end.offset, end.epoch); }
  void Put(const raft::FetchSpan& span) { Add(span.from, span.to); }
  void Put(const raft::ResponseHeader& header) { Add(header.error, header.epoch, header.leader); }

  std::string bytes_;
};

void AddBallots(const raft::Election& election, Writer& out) {
  for (const raft::Election::Ballot& ballot : election.ballots()) out.Add(ballot.answer);
}

void AddLeader(const Machine& machine, const raft::Leader& leader, Writer& out) {
  // Acknowledgements up to this offset cannot move the watermark. But the leader compares them with
  // the first Fetch of a new start, so they count in worlds that tell starts apart.
  Offset settled = leader.ready ? machine.replica().committed() : leader.epoch_start;
  if (machine.world().late > 0 && machine.world().budget.crashes > 0) settled = Offset(0);
  out.Add(leader.ready);
  for (size_t peer = 0; peer < machine.world().nodes(); ++peer) {
    const auto found = leader.progress.find(KeyOf(peer));
    const raft::ReplicaProgress progress =
        found == leader.progress.end() ? raft::ReplicaProgress{} : found->second;
    out.Add(progress.durable_end > settled ? progress.durable_end : std::nullopt,
            progress.rolled_back, std::max(progress.incarnation, Incarnation(1)));
  }
}

void AddPayload(const raft::FetchResponse& response, Writer& out) {
  out.Add(response.payload.index());
  if (const auto* divergence = std::get_if<raft::FetchedDivergence>(&response.payload)) {
    out.Add(divergence->point);
  } else if (const auto* fetched = std::get_if<raft::FetchedBatches>(&response.payload)) {
    for (const raft::BatchSummary& batch : fetched->batches) {
      out.Add(batch.base_offset, batch.last_offset, batch.epoch, batch.voters);
    }
  }
}

}  // namespace

std::string Fingerprint(const Machine& machine) {
  const raft::State& state = machine.replica().state();
  const ElectionState& election = state.election;
  // Nobody counts a vote whose answer names the leader of the epoch (Machine::Serve).
  const std::optional<ReplicaKey> voted =
      election.leader.has_value() ? std::nullopt : election.voted;
  Writer out;
  out.Add(machine.node(), machine.life(), machine.is_founder(), machine.log(), machine.synced(),
          election.epoch, election.leader, voted, election.promised_end,
          machine.replica().committed(), state.quarantine.has_value(), state.role.index());
  std::visit(Overloaded{
                 [](const raft::Unattached&) {},
                 [&](const raft::Prospective& role) { AddBallots(role.election, out); },
                 [&](const raft::Candidate& role) { AddBallots(role.election, out); },
                 [&](const raft::Leader& role) { AddLeader(machine, role, out); },
                 [&](const raft::Follower& role) {
                   // These two decide only whether the follower grants a poll.
                   if (machine.world().polls) out.Add(role.has_fetched, role.leader_resigned);
                 },
                 [](const raft::Resigned&) {},
             },
             state.role);
  for (size_t peer = 0; peer < machine.world().nodes(); ++peer) {
    const raft::Send* call = machine.CallTo(peer);
    out.Add(call == nullptr ? std::string() : Fingerprint(call->message));
  }
  for (const Machine::PendingWrite& write : machine.pending()) {
    out.Add(write.log_end,
            write.fetch.has_value() ? Fingerprint(write.fetch->message) : std::string());
  }
  return out.Take();
}

std::string Fingerprint(const Request& request) {
  Writer out;
  out.Add(request.index());
  std::visit(Overloaded{
                 [&](const raft::VoteRequest& vote) {
                   out.Add(vote.candidate, vote.voter, vote.epoch, vote.log_end, vote.pre_vote);
                 },
                 [&](const raft::FetchRequest& fetch) {
                   out.Add(fetch.replica, fetch.replica_incarnation, fetch.current_leader_epoch,
                           fetch.fetch_offset, fetch.last_fetched_epoch, fetch.refill,
                           fetch.continues);
                 },
                 [&](const auto& notice) { out.Add(notice.leader, notice.voter, notice.epoch); },
             },
             request);
  return out.Take();
}

std::string Fingerprint(const Answer& answer) {
  Writer out;
  out.Add(answer.index());
  std::visit([&](const auto& response) { out.Add(response.header); }, answer);
  if (const auto* vote = std::get_if<raft::VoteResponse>(&answer)) {
    out.Add(vote->granted);
  } else if (const auto* fetch = std::get_if<raft::FetchResponse>(&answer)) {
    out.Add(fetch->high_watermark, fetch->committed, fetch->leader_end, fetch->span);
    AddPayload(*fetch, out);
  }
  return out.Take();
}

std::string Standing(const Machine& machine) {
  const raft::Replica& replica = machine.replica();
  return Writer()
      .Add(machine.node(), machine.is_founder(), machine.log(), replica.election().epoch,
           replica.election().promised_end, replica.role() == raft::RoleKind::kLeader)
      .Take();
}

}  // namespace quorum::explorer
