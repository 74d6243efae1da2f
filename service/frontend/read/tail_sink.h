// TailSink sends the responses of one partition's streaming read (tail) to the client. It is all
// that PartitionTail knows of the call.
//
// Thread: any. End and HasEnded may be called at any time.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>

#include "service/rpc/dispatch/memory_budget.h"

namespace quorum::frontend {

// An encoded v1::TailResponse. Its bytes count against the memory budget until it is destroyed.
struct TailMessage {
  TailMessage(MemoryBudget& memory, const grpc::ByteBuffer& encoded)
      : bytes(encoded), charge(memory.Hold(MemoryUse::kRecords, encoded.Length())) {}

  const grpc::ByteBuffer bytes;
  const MemoryBudget::Charge charge;
};

class TailSink {
 public:
  virtual ~TailSink() = default;

  // Sends one message, and calls PartitionTail::OnSent when the client has taken it. That call does
  // not come if the tail has ended. One message at a time can be sent.
  virtual void Send(std::shared_ptr<const TailMessage> message) = 0;
  // Ends the tail, after the message that is being sent. Only the first call has an effect.
  virtual void End(const grpc::Status& status) = 0;
  virtual bool HasEnded() = 0;

  // True if the sink drops most records. It then calls TailFeeds::NoteMessages for what it does
  // send.
  virtual bool Filters() const { return false; }

  // The tails of one call share its memory, so they reserve it (tail_window.h). A tail that has a
  // call to itself needs no reservation.

  // Runs `read`, which fetches records that exist already, at once or when the tail has its
  // reservation. The reservation lasts until the next call of a function that is not HasEnded or
  // TakesRecords.
  virtual void AwaitReservation(const std::function<void()>& read) { read(); }
  // The tail waits for records that do not exist yet.
  virtual void GiveUpReservation() {}
  // If false, the tail must drop the records that it has read, and await its reservation.
  virtual bool TakesRecords() { return true; }
};

}  // namespace quorum::frontend
