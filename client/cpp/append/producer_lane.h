// ProducerLane: a producer's appends to one partition. It puts them into batches, gives each batch
// its sequence numbers, and decides the outcome of each append.
//
// Several batches are on their way at the same time, so they can be delayed, lost, or overtake each
// other. The log takes a batch only if its sequence numbers follow those of the producer's last
// batch. The obvious way to handle a failed batch, to send it again with new numbers, is wrong: if
// only the answer was lost, its records would be in the log twice. The lane avoids this with two
// rules.
//
// 1. *Parking.* A batch that reaches the log before an earlier one is refused: "out of order", or
//    "unknown producer" if the earlier one is the producer's first. The lane parks such a batch
//    until the earlier ones have their outcomes, and then sends it again with the same numbers. A
//    batch whose attempt was lost is parked as well. While a batch is parked, nothing new is sent.
//    So a cluster that is too loaded to answer gets one batch at a time, instead of all of them
//    again.
//
// 2. *Draining.* If a batch fails, its sequence numbers may be missing in the log, which then
//    refuses all later batches. The lane sends nothing new until no batch is on its way, because it
//    cannot know earlier which of the later batches are in the log. The others go back to the
//    queue. After that the lane continues with the first free sequence number, in the next epoch,
//    as another producer, or not at all (producer_verdict.h). It may use a free number again only
//    if no attempt of the old batch can still be on its way: the log knows a batch by its stamp,
//    not by its records, and would take the old attempt for the new batch.
//
//   kNew --> kInit --> kReady <--> kDraining --> kEnded
//
// Lifecycle: held by ProducerCore and by its calls. Thread: the event loop's.

#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "client/cpp/append/batch_call.h"
#include "client/cpp/append/producer_batch.h"
#include "client/cpp/append/producer_budget.h"
#include "client/cpp/append/producer_verdict.h"
#include "client/cpp/calls/client_core.h"
#include "client/producer.h"

namespace quorum::client {

class ProducerLane : public std::enable_shared_from_this<ProducerLane> {
 public:
  using InitDone = std::function<void(Result<ProducerIdentity>)>;

  // `core` outlives the lane's last call.
  ProducerLane(ClientCore& core, PartitionName partition, const ProducerOptions& options,
               std::shared_ptr<ProducerBudget> budget, std::shared_ptr<Gatherers> gatherers);

  void Add(PendingAppendPointer append);

  // Calls `done` with the identity, or with the error if there will be none.
  void Init(InitDone done);

  // Gives a new lane its identity, so that it asks for none.
  void Adopt(const ProducerIdentity& identity);

  // Notes that the append with this ticket has failed, and stops those behind it: no append with a
  // later ticket gets sequence numbers from now on. Those that have numbers need no care, because
  // the log takes no batch behind a missing one.
  void NoteFailure(int64_t ticket);

  // Refuses all appends that were not sent and all that come later, and cancels the running calls.
  void Close();

 private:
  enum class Phase { kNew, kInit, kReady, kDraining, kEnded };

  bool named() const { return !options_.name.empty(); }
  // True if another batch may be sent. The limit counts from the oldest batch without an outcome.
  // The server remembers only the last few batches of a producer, so it would forget this one after
  // so many newer ones, even if those have their outcomes.
  bool MaySend() const;

  // Runs Pump after all posted appends are in the queue, so that they can share a batch.
  void SchedulePump(Duration delay = Duration(0));
  void Pump();
  void RefuseBehindFailure();
  void StartInit();
  void OnInit(const Result<v1::InitProducerResponse>& result);

  void StartCall(const ProducerBatchPointer& batch);
  void OnAnswer(const ProducerBatchPointer& batch, Result<v1::AppendResponse> result);
  void OnFailed(const ProducerBatchPointer& batch, Error error);
  // Decides a batch that will not be sent again under its stamp.
  void Conclude(const ProducerBatchPointer& batch);
  // Continues with the batches behind one that was decided: sends parked ones again, or ends the
  // drain.
  void Advance();
  // True if an earlier batch is permanently missing in the log, so that the log cannot take this
  // one.
  bool IsBehindGap(const ProducerBatch& batch) const;
  // True if the append was sent and is proven not to be in the log.
  bool IsAbsent(const PendingAppendPointer& append) const;
  void NoteAbsent(const ProducerBatchPointer& batch);
  void NoteGap(const ProducerBatch& batch);
  // Removes the batch and decides its appends. `outcome` gets the number of the batch's records
  // before an append, and returns the outcome of that append.
  void DecideAll(const ProducerBatchPointer& batch,
                 const std::function<AppendOutcome(int64_t)>& outcome);
  void Drain(Resync resync);
  void OnDrained();
  void End(Error error);

  void Decide(const PendingAppendPointer& append, AppendOutcome outcome);
  // Makes sure that OnTimer runs at `deadline` or earlier.
  void WatchDeadline(MonoTime deadline);
  void OnTimer();
  void OnDeadline(const PendingAppendPointer& append);

  ClientCore& core_;
  const PartitionName partition_;
  const ProducerOptions options_;
  const std::shared_ptr<ProducerBudget> budget_;
  const std::shared_ptr<Gatherers> gatherers_;

  Phase phase_ = Phase::kNew;
  ProducerIdentity identity_;
  std::vector<InitDone> init_waiters_;
  // Why the lane has ended, or why it has no identity yet.
  std::optional<Error> error_;
  bool pump_scheduled_ = false;
  // One timer serves the deadlines of all appends.
  std::optional<EventLoop::TimerId> timer_;
  // True if the last call has ended with a commit. Only then may a batch share a request, whose
  // other batches wait for it.
  bool commits_ = false;
  // The call for an identity, while it runs.
  std::weak_ptr<CallFlow> init_call_;

  // Appends that were not sent, or that are proven not to be in the log. Bounded by the budget.
  std::deque<PendingAppendPointer> queue_;
  // In the order of their sequence numbers; at most options_.outstanding_max.
  std::deque<ProducerBatchPointer> outstanding_;
  int64_t next_sequence_ = 0;
  // The number of batches so far.
  int64_t sent_ = 0;

  // How the current drain will end.
  Resync resync_ = Resync::kNone;
  // The first sequence number that is not in the log, and never will be in this epoch.
  std::optional<int64_t> gap_;
  // True if an attempt of an absent batch may still be on its way.
  bool floating_ = false;
  // How often batches went back for another stamp since the last commit.
  int resent_ = 0;
  // The lowest ticket that NoteFailure has got.
  std::optional<int64_t> failed_ticket_;
  // True after Close: nothing may be sent any more.
  bool closed_ = false;
};

}  // namespace quorum::client
