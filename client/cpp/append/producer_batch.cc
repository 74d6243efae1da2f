#include "client/cpp/append/producer_batch.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <utility>

namespace quorum::client {
namespace {

// For each record: tag, length, offset delta, and a share of the batch's header.
constexpr size_t kRecordOverhead = 16;

void AddTo(const PendingAppendPointer& append, ProducerBatch* batch) {
  batch->record_count += static_cast<int64_t>(append->record_count);
  batch->record_bytes += append->encoded.size();
  batch->deadline = std::max(batch->deadline, append->deadline);
  batch->appends.push_back(append);
}

}  // namespace

size_t WireBytes(const AppendSpec& spec) {
  size_t bytes = 0;
  for (const v1::Record& record : spec.records) bytes += record.ByteSizeLong() + kRecordOverhead;
  return bytes;
}

std::string TakeEncodedRecords(size_t wire_bytes, AppendSpec* spec) {
  std::string encoded(wire_bytes, '\0');
  auto* const begin = reinterpret_cast<uint8_t*>(encoded.data());
  uint8_t* at = begin;
  for (const v1::Record& record : std::exchange(spec->records, {})) {
    *at++ = static_cast<uint8_t>(MessageTag(v1::AppendRequest::kRecordsFieldNumber));
    at = google::protobuf::io::CodedOutputStream::WriteVarint32ToArray(
        static_cast<uint32_t>(record.GetCachedSize()), at);
    at = record.SerializeWithCachedSizesToArray(at);
  }
  encoded.resize(static_cast<size_t>(at - begin));
  return encoded;
}

ProducerBatchPointer TakeBatch(size_t bytes_max, std::deque<PendingAppendPointer>* queue) {
  ProducerBatchPointer batch;
  size_t bytes = 0;
  while (!queue->empty()) {
    const PendingAppendPointer next = queue->front();
    if (!next->decided) {
      const bool fits = batch == nullptr || (!next->alone && bytes + next->bytes <= bytes_max);
      if (!fits) break;
      if (batch == nullptr) {
        batch = std::make_shared<ProducerBatch>();
        batch->deadline = next->deadline;
        const AppendSpec& spec = next->spec;
        batch->request.set_topic(spec.partition.topic);
        batch->request.set_partition(spec.partition.index);
        if (spec.expected_offset.has_value()) {
          batch->request.set_expected_offset(spec.expected_offset->value());
        }
        batch->request.set_same_keys(spec.same_keys);
        if (spec.topic_id.has_value()) batch->request.set_topic_id(*spec.topic_id);
        if (spec.leader_epoch.has_value()) {
          batch->request.set_leader_epoch(spec.leader_epoch->value());
        }
      }
      bytes += next->bytes;
      AddTo(next, batch.get());
    }
    queue->pop_front();
    if (next->alone && !next->decided) break;
  }
  return batch;
}

size_t LoneBatchBytesMax(size_t bytes_max, const std::deque<PendingAppendPointer>& queue) {
  // Smaller halves cost more in calls and fsyncs than they gain.
  constexpr size_t kSplitBytesMin = 256 << 10;
  size_t bytes = 0;
  for (const PendingAppendPointer& append : queue) {
    bytes += append->bytes;
    if (bytes > bytes_max) return bytes_max;
  }
  return bytes > kSplitBytesMin ? bytes / 2 : bytes_max;
}

void PutBack(const std::deque<ProducerBatchPointer>& batches,
             std::deque<PendingAppendPointer>* queue) {
  for (auto batch = batches.rbegin(); batch != batches.rend(); ++batch) {
    for (auto append = (*batch)->appends.rbegin(); append != (*batch)->appends.rend(); ++append) {
      if (!(*append)->decided) queue->push_front(*append);
    }
  }
}

}  // namespace quorum::client
