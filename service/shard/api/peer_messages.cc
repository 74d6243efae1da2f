#include "service/shard/api/peer_messages.h"

#include <algorithm>

#include "base/plant.h"

namespace quorum::shard {

size_t CarriedBytes(const FetchAnswer& answer, std::optional<PartitionId> only) {
  size_t carried = 0;
  const auto add = [&](PartitionId partition, size_t bytes) {
    if (only.value_or(partition) == partition) carried += bytes;
  };
  for (const FetchAnswerEntry& entry : answer.entries) {
    for (const RecordBatch& batch : entry.batches) add(entry.partition, batch.size());
  }
  if (answer.piece.has_value()) add(answer.piece->partition, answer.piece->bytes.size());
  return carried;
}

size_t CarriedBytes(const LaneResponse& response, std::optional<PartitionId> only) {
  if (const auto* fetched = std::get_if<FetchAnswer>(&response.body)) {
    return CarriedBytes(*fetched, only);
  }
  size_t carried = 0;
  if (const auto* loaded = std::get_if<SnapshotAnswer>(&response.body)) {
    for (const SnapshotPiece& piece : loaded->entries) {
      if (only.value_or(piece.partition) == piece.partition) carried += piece.bytes.size();
    }
  }
  return carried;
}

size_t BytesOnLink(const LaneResponse& response) {
  const auto* fetched = std::get_if<FetchAnswer>(&response.body);
  if (fetched == nullptr) return CarriedBytes(response);
  size_t bytes = fetched->piece.has_value() ? fetched->piece->bytes.size() : 0;
  for (const FetchAnswerEntry& entry : fetched->entries) {
    for (const RecordBatch& batch : entry.batches) bytes += batch.stored_bytes().size();
  }
  return bytes;
}

void KeepPlain(std::vector<RecordBatch>* batches) {
  if (Planted(Plant::kReaderGetsCompressedForm)) return;
  for (RecordBatch& batch : *batches) batch = batch.Plain();
}

bool HasMore(const LaneResponse& response) {
  const auto* fetched = std::get_if<FetchAnswer>(&response.body);
  return fetched != nullptr && fetched->session.has_value() && fetched->session->more;
}

std::optional<PeerWindows::Arrival> ArrivalOf(const std::optional<LaneResponse>& response,
                                              bool may_have_waited) {
  if (!response.has_value()) return std::nullopt;
  const auto* fetched = std::get_if<FetchAnswer>(&response->body);
  PeerWindows::Arrival arrival{CarriedBytes(*response),
                               CarriedBytes(*response, kMetadataPartition) > 0, may_have_waited,
                               fetched != nullptr && fetched->piece.has_value()};
  if (!Planted(Plant::kLinkIsMeasuredInPlainBytes)) {
    arrival.saved = arrival.bytes - std::min(arrival.bytes, BytesOnLink(*response));
  }
  return arrival;
}

}  // namespace quorum::shard
