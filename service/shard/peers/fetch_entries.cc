#include "service/shard/peers/fetch_entries.h"

#include <variant>

namespace quorum::shard {

raft::FetchRequest MakeFetchRequest(const PeerIdentity& from, const FetchEntry& entry,
                                    bool anonymous, bool may_wait) {
  raft::FetchRequest request;
  if (!anonymous) {
    request.replica = from.key;
    request.replica_incarnation = from.incarnation.value_or(Incarnation(0));
  }
  request.current_leader_epoch = entry.current_leader_epoch;
  request.fetch_offset = entry.fetch_offset;
  request.last_fetched_epoch = entry.last_fetched_epoch;
  request.known_high_watermark = entry.known_high_watermark;
  request.high_watermark = entry.high_watermark;
  request.watermark_may_wait = entry.watermark_may_wait;
  request.may_wait = may_wait;
  request.loading = entry.loading;
  request.refill = entry.refill;
  request.report = entry.report;
  request.continues = entry.continues;
  return request;
}

FetchAnswerEntry MakeAnswerEntry(PartitionId partition, const raft::ReplyFetch& reply) {
  FetchAnswerEntry entry;
  entry.partition = partition;
  entry.header = reply.header;
  entry.high_watermark = reply.high_watermark;
  entry.committed = reply.committed;
  entry.log_start = reply.log_start;
  entry.leader_end = reply.leader_end;
  if (const auto* offer = std::get_if<raft::FetchedSnapshot>(&reply.payload)) {
    entry.snapshot = offer->start;
  }
  if (const auto* diverging = std::get_if<raft::FetchedDivergence>(&reply.payload)) {
    entry.diverging = diverging->point;
  }
  return entry;
}

std::map<PartitionId, int> CountNames(const FetchBatch& batch) {
  std::map<PartitionId, int> named;
  for (const FetchEntry& entry : batch.entries) ++named[entry.partition];
  return named;
}

}  // namespace quorum::shard
