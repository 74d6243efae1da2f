// The data that a producer holds for a partition: appends that wait, and batches that were sent.
//
// Thread: the event loop's.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/append_spec.h"
#include "client/cpp/append/producer_budget.h"
#include "client/cpp/calls/call_flow.h"
#include "client/error.h"
#include "client/producer.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

// One append, from Append to its outcome.
struct PendingAppend {
  // Without its records.
  AppendSpec spec;
  // The records, as fields of an AppendRequest.
  std::string encoded;
  Producer::Done done;
  MonoTime deadline;
  std::optional<BudgetShare> share;
  // The append's ticket from the budget.
  int64_t ticket = 0;
  // The estimated size on the wire.
  size_t bytes = 0;
  size_t record_count = 0;
  // True if the append must not share a batch with others.
  bool alone = false;
  // True if no later append to the partition may commit unless this one does.
  bool stops_at_failure = false;
  bool decided = false;
};
using PendingAppendPointer = std::shared_ptr<PendingAppend>;

// Appends that were sent together under one stamp: producer id, epoch and first sequence number.
// The log recognises a batch by its stamp, so a batch is sent again only exactly as it was.
struct ProducerBatch {
  enum class State {
    // A call is running, or waits for its next attempt.
    kCalling,
    // Waits until every earlier batch has its outcome, and is then sent again. Either the batch
    // reached the log before an earlier one, or an attempt was lost.
    kParked,
    // Proven not to be in the log. Its appends are sent again under another stamp, as soon as no
    // batch is on its way.
    kAbsent,
    // Has its outcome.
    kDecided,
  };
  State state = State::kCalling;
  std::vector<PendingAppendPointer> appends;
  // Without the records, which stay in the appends.
  v1::AppendRequest request;
  int64_t record_count = 0;
  size_t record_bytes = 0;
  // The number of the batch in this partition, counted from 0.
  int64_t number = 0;
  // The latest deadline of its appends.
  MonoTime deadline;
  // When the last call began.
  MonoTime began;
  // True if every earlier batch had its outcome when the call began. Only then do the refusals "out
  // of order" and "unknown producer" mean more than that an earlier batch was missing.
  bool began_first = false;
  // The error of the last call.
  Error error;
  // True if an attempt ended without a proof that it was refused.
  bool unproven = false;
  // The current call.
  std::weak_ptr<CallFlow> call;

  int64_t base_sequence() const { return request.producer().base_sequence(); }
  int64_t next_sequence() const { return base_sequence() + record_count; }
  size_t request_bytes() const { return request.ByteSizeLong() + record_bytes; }
};
using ProducerBatchPointer = std::shared_ptr<ProducerBatch>;

// Takes the appends of the next batch from the front of the queue, and drops appends that are
// decided. Null if no append is left. The caller has to set the batch's stamp.
ProducerBatchPointer TakeBatch(size_t bytes_max, std::deque<PendingAppendPointer>* queue);

// The limit for a batch that would be the only one in flight. A large queue that fits into one is
// halved. Otherwise all writers end up in that batch, and client, leader and followers work in
// turn.
size_t LoneBatchBytesMax(size_t bytes_max, const std::deque<PendingAppendPointer>& queue);

// Moves the batches' undecided appends to the front of the queue.
void PutBack(const std::deque<ProducerBatchPointer>& batches,
             std::deque<PendingAppendPointer>* queue);

// An estimate of the append's size on the wire.
size_t WireBytes(const AppendSpec& spec);

// The protobuf tag of a field that is a message. It is one byte for a number below 16.
constexpr char MessageTag(int field_number) { return static_cast<char>(field_number << 3 | 2); }

// Takes the records out of the spec, for PendingAppend::encoded. It needs the result of WireBytes,
// and the sizes that this has cached in the records.
std::string TakeEncodedRecords(size_t wire_bytes, AppendSpec* spec);

}  // namespace quorum::client
