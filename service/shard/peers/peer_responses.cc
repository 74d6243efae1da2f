#include "service/shard/peers/peer_responses.h"

#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/log/control_record.h"
#include "base/overloaded.h"

namespace quorum::shard {
namespace {

// Finds the voter set that a control batch brings. False if the batch cannot be read.
bool ReadVoters(const RecordBatch& batch, std::optional<VoterSet>* voters) {
  if (!batch.control()) return true;
  absl::StatusOr<std::vector<ControlRecord>> records = DecodeControlBatch(batch);
  if (!records.ok()) return false;
  for (const ControlRecord& record : *records) {
    if (const auto* found = std::get_if<VotersRecord>(&record)) *voters = found->voters;
  }
  return true;
}

raft::Event MakeResponse(const LaneRequestBody& kind, const raft::Correlation& correlation,
                         const HeaderEntry& entry) {
  return std::visit(
      Overloaded{
          [&](const VoteBatch&) -> raft::Event {
            return raft::VoteResponded{correlation,
                                       raft::VoteResponse{entry.header, entry.granted}};
          },
          [&](const BeginBatch&) -> raft::Event {
            return raft::BeginQuorumEpochResponded{correlation,
                                                   raft::BeginQuorumEpochResponse{entry.header}};
          },
          [&](const EndBatch&) -> raft::Event {
            return raft::EndQuorumEpochResponded{correlation,
                                                 raft::EndQuorumEpochResponse{entry.header}};
          },
          // Fetches go through sessions, and the core sends neither of the other two.
          [&](const FetchBatch&) -> raft::Event { return raft::PeerFailed{correlation}; },
          [&](const SnapshotBatch&) -> raft::Event { return raft::PeerFailed{correlation}; },
          [&](const StartQuestion&) -> raft::Event { return raft::PeerFailed{correlation}; },
      },
      kind);
}

}  // namespace

raft::FetchResponse MakeFetchResponse(const FetchAnswerEntry& answer) {
  raft::FetchResponse response;
  response.header = answer.header;
  response.high_watermark = answer.high_watermark;
  response.committed = answer.committed;
  response.leader_end = answer.leader_end;
  response.span = answer.span;
  if (answer.snapshot.has_value()) {
    response.payload = raft::FetchedSnapshot{*answer.snapshot};
    return response;
  }
  if (answer.diverging.has_value()) {
    response.payload = raft::FetchedDivergence{*answer.diverging};
    return response;
  }
  raft::FetchedBatches fetched;
  for (const RecordBatch& batch : answer.batches) {
    raft::BatchSummary summary{batch.base_offset(), batch.last_offset(), batch.epoch(), {}};
    // The replica takes the batches before one that cannot be read, as if that one were damaged.
    if (!ReadVoters(batch, &summary.voters)) break;
    fetched.batches.push_back(std::move(summary));
  }
  // If not even the first batch can be read, the result must still differ from "nothing new".
  if (!answer.batches.empty() || answer.damaged) response.payload = std::move(fetched);
  return response;
}

LaneRequestBody KindOf(const LaneRequestBody& body) {
  return std::visit(
      [](const auto& kind) { return LaneRequestBody(std::decay_t<decltype(kind)>{}); }, body);
}

void AddResponses(const LaneRequestBody& kind,
                  std::map<PartitionId, raft::Correlation> correlations,
                  const std::optional<LaneResponse>& response, Steps& steps) {
  const HeaderAnswer* answer =
      response.has_value() ? std::get_if<HeaderAnswer>(&response->body) : nullptr;
  if (answer != nullptr) {
    for (const HeaderEntry& entry : answer->entries) {
      const auto asked = correlations.find(entry.partition);
      // An error without an epoch does not come from the replica, so the request counts as failed.
      if (asked == correlations.end() || !entry.has_epoch) continue;
      steps.Add({entry.partition, MakeResponse(kind, asked->second, entry)});
      correlations.erase(asked);
    }
  }
  for (const auto& [partition, correlation] : correlations) {
    steps.Add({partition, raft::PeerFailed{correlation}});
  }
}

}  // namespace quorum::shard
