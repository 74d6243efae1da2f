// Consumer: reads one or several partitions, each in order, through failovers.
//
//   QuorumClient client(options);
//   Consumer consumer(client);
//   consumer.Add({{"orders", 0}, /*start=*/Remembered()});
//   for (;;) {
//     std::optional<ConsumerEvent> next = consumer.Next(std::chrono::seconds(1));
//     if (!next.has_value()) continue;  // Nothing new yet.
//     std::visit(Overloaded{
//         [&](TailRecords& records) {
//           for (TailRecord& record : records.records) Apply(record);
//           // All that a restart needs.
//           Remember(records.topic_id, records.next_offset, records.last_epoch);
//         },
//         [&](TailReplayed&) { BeginToAct(); },  // The state is up to date.
//         [&](TailReset& reset) { if (reset.snapshot) ForgetEverything(); },
//         [&](TailSnapshotPiece& piece) { Load(piece.data); },
//         [&](TailSnapshotEnd& end) { Remember(end.topic_id, end.next_offset, end.last_epoch); },
//         [&](TailProgress&) {},
//         [&](TailEnd&) {},
//         [&](TailFailure& failure) { Report(failure.error); },
//     }, next->event);
//   }
//
// Guarantees for each partition, even if nodes and connections are lost:
//   1. Only committed records are delivered, in the order of the log, none skipped and none twice.
//      If a stream breaks, ends or falls silent, the consumer continues after the last delivered
//      record, at any node that it can reach. It also leaves a node that cannot vouch for being
//      current. While no node can, it tries them in turn, and TailProgress::stalled says why.
//   2. TailReplayed comes once, after every record whose append was acknowledged before Add, as far
//      as the partition's leader knows. The consumer needs a leader for this event, but not for the
//      records.
//   3. If records at the reader's position were removed, TailReset comes before the records that
//      follow.
//   4. TailEnd or TailFailure is the partition's last event. The other partitions go on.
//   5. A snapshot is delivered whole, between TailReset and TailSnapshotEnd. After a broken stream
//      the consumer continues in the same snapshot, or delivers another TailReset.
//   6. All records belong to one topic id, even if the topic is restored or created again.
//   7. If a recovery from a lost majority gives up delivered records, the partition fails with
//      RECORDS_LOST, or gets a TailReset.
//
// Partitions take turns, so that a busy one does not delay the others. Events of different
// partitions have no order. Memory is bounded: while the application does not call Next, the
// streams stop reading, and gRPC's flow control stops the server.
//
// A partition fails if no node serves it for ConsumerOptions::timeout, or if another attempt cannot
// help: UNKNOWN_TOPIC_OR_PARTITION, TOPIC_REPLACED, or the end of the client. To go on,
// call Add again with the `next_offset`, the `last_epoch` and the `topic_id` of the TailFailure.
// After RECORDS_LOST, discard the state and begin at the earliest offset.
//
// Thread: Next from one thread at a time, Add and Remove from any. The consumer has no thread of
// its own; its streams run on the client's. Ownership: it may outlive the client, whose end fails
// its partitions. The destructor ends the streams, and must not run in a callback of the client.

#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "client/client_options.h"
#include "client/consumer_event.h"
#include "client/partition_name.h"
#include "client/tail_spec.h"

namespace quorum::client {

class ConsumerQueue;
class QuorumClient;
class TailMux;
struct ClientCore;

struct ConsumerOptions {
  // Memory for events that wait for Next, in bytes over all partitions. Each partition gets an
  // equal share, which it may exceed by one message of at most 16 MiB.
  size_t buffer_bytes_max = size_t{32} << 20;

  // How long a partition may be without a node that serves it. Range (0, 24 h].
  Duration timeout = std::chrono::seconds(30);

  // Called on the client's thread before a stream is tried again; must not block. May be empty.
  std::function<void(const RetryNotice&)> on_retry = nullptr;

  // True: all partitions share one TailMany, which suits thousands of them. TailProgress then comes
  // only with news, and a partition that has used up its share pauses all until Next has taken its
  // events.
  bool one_stream = false;
};

class Consumer {
 public:
  explicit Consumer(const QuorumClient& client, ConsumerOptions options = {});
  ~Consumer();
  Consumer(const Consumer&) = delete;
  Consumer& operator=(const Consumer&) = delete;

  // Starts to read the partition. If it is being read already, reading starts again as `spec` says,
  // and events that were not delivered are dropped. CHECKs that the client exists.
  void Add(const TailSpec& spec);

  // Ends the partition: none of its events is delivered from now on. Does nothing if the partition
  // is not being read.
  void Remove(const PartitionName& partition);

  // Waits for the next event, at most for `time_max`, and returns it. Empty if none came in that
  // time. With a `time_max` of 0 it does not wait.
  std::optional<ConsumerEvent> Next(Duration time_max);

 private:
  struct Reading;

  void End(const Reading& reading);

  const std::shared_ptr<ClientCore> core_;
  const std::shared_ptr<ConsumerQueue> queue_;
  const ConsumerOptions options_;
  // Null without ConsumerOptions::one_stream.
  const std::shared_ptr<TailMux> mux_;
  Mutex mutex_;
  std::map<PartitionName, std::unique_ptr<Reading>> readings_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client
