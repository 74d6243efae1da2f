// Producer: appends to partitions, each append exactly once, through failovers.
//
//   QuorumClient client(options);
//   Producer producer(client);
//   producer.Append({{"orders", 0}, {RecordOf("k1", "v1")}}, [](AppendOutcome outcome) {
//     if (auto* committed = std::get_if<Committed>(&outcome)) Note(committed->base_offset);
//   });
//   producer.Flush(std::chrono::seconds(30));
//
//   // Conditional: appended only if no client has appended anything in between.
//   AppendSpec claim{{"orders", 0}, {RecordOf("owner", "me")}};
//   claim.expected_offset = where_my_replay_ended;
//   AppendOutcome outcome = producer.AppendAndWait(claim);
//
// Each append has one outcome, at its deadline at the latest:
//   Committed  permanently in the log, once, at the given offset.
//   Refused    not in the log, and never will be.
//   Unknown    perhaps in the log. Until the deadline, the producer repeated the append with the
//              same sequence number, which is safe, but no answer proved what happened.
//
// Guarantees for each partition:
//   1. Appends get into the log in the order of the Append calls. A refused append does not stop
//      the appends behind it, unless the producer has a name or ProducerOptions::stop_at_failure.
//   2. An append is in the log at most once, however often it was sent, as long as the server
//      remembers the producer. It forgets a producer after a day without an append, or if 10,000
//      others have appended since.
//   3. The records of one append are in one batch.
//   4. The first answer that names a topic id binds the producer to it. If the topic is restored or
//      created again, all later appends are refused with TOPIC_REPLACED; make a new producer.
//
// Batches form without a timer: while the largest allowed number of batches is on its way, new
// appends gather. They leave together as soon as one of these batches is answered. The batches of
// several partitions share one request to their node. So a partition that loses its majority delays
// the outcomes of the others once, by ClientOptions::attempt_timeout at most.
//
// A *named* producer is the only one of its name on a partition. With its Init, or its first
// append, it fences all earlier producers of that name: they get PRODUCER_FENCED, and refuse every
// later append at once. A named producer also ends when it gives up an append with an unknown
// outcome, because only a new producer, with the next epoch, can go on safely. Read the log, then
// make a new one. A producer without a name takes the next epoch itself, as soon as nothing of the
// old epoch is on its way, and goes on.
//
// The caller of Append goes on before it knows the outcome. So after any failed Append, a named
// producer refuses all later appends to that partition, and its log has no gap. A refusal of
// AppendAndWait stops nothing, and neither does a conflict of CompareAndSet (get.h).
//
// Memory is bounded: while ProducerOptions::buffer_bytes_max is used up, Append waits, at most
// until the append's own deadline. Then the append is refused, and nothing was sent.
//
// A busy producer allocates several objects for each record. Link tcmalloc, which does that faster
// than glibc's `malloc`.
//
// Thread: any. Callbacks run on the client's thread, or inside an Append that refuses at once, and
// must not block. They may call Append, which does not wait there, but refuses the append if there
// is no room. The producer has no thread of its own. Ownership: it may outlive the client, whose
// end closes it. The destructor flushes: it waits until each append has its outcome, which the
// callback reports. So declare the objects that callbacks use before the producer. The destructor
// must not run in a callback.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/time.h"
#include "client/append_outcome.h"
#include "client/append_spec.h"
#include "client/client_options.h"
#include "client/error.h"
#include "client/partition_name.h"

namespace quorum::client {

class ProducerCore;
class QuorumClient;

struct ProducerOptions {
  // Fences earlier producers of the same name; see above. Empty: fences nobody. At most 255 bytes.
  std::string name = "";

  // Memory for appends without an outcome, in bytes over all partitions. A single append may be
  // larger if the producer holds no other one.
  size_t buffer_bytes_max = size_t{32} << 20;

  // The largest batch of several appends, in bytes on the wire; the server takes 4 MiB. A single
  // append may be larger.
  size_t batch_bytes_max = size_t{512} << 10;

  // How many batches may be on their way per partition, counted from the oldest one without an
  // outcome. Range [1, 5], because the server remembers the last five.
  int outstanding_max = 5;

  // The deadline of appends that name none, from Append on. Positive.
  Duration timeout = std::chrono::seconds(30);

  // Called on the client's thread before a batch is sent again; must not block. May be empty.
  std::function<void(const RetryNotice&)> on_retry = nullptr;
  // The ids that topics must have, by name, from the first append on. Name the id of a reader here
  // if the appends depend on what it has read.
  std::map<std::string, uint64_t> topic_ids = {};

  // True: an append gets into the log only if all earlier ones of its partition do. So the log has
  // the first appends without a gap, and an import can continue at the first one that failed. After
  // an append that is refused or unknown, later ones that are not on their way are refused.
  bool stop_at_failure = false;
};

// The identity of a producer on one partition.
struct ProducerIdentity {
  int64_t producer_id = 0;
  int32_t epoch = 0;
  // How long the partition remembers a producer that appends nothing; empty if the server does not
  // say.
  std::optional<Duration> expiry;
  // The id of the topic that the producer is bound to; empty if no answer has named it yet.
  std::optional<uint64_t> topic_id = {};
};

class Producer {
 public:
  using Done = std::function<void(AppendOutcome)>;

  // Sends nothing to the cluster. With a bad option, each call fails with an error that names it.
  explicit Producer(const QuorumClient& client, ProducerOptions options = {});
  ~Producer();
  Producer(const Producer&) = delete;
  Producer& operator=(const Producer&) = delete;

  // Makes the producer known to the partition. Without Init, the first append does this. If the
  // producer has a name, its predecessors are fenced: those of their appends that are not in the
  // log by then never get there. Returns the existing identity if there is one. Blocks, so it must
  // not run in a callback.
  Result<ProducerIdentity> Init(const PartitionName& partition);

  // Goes on with an identity that the partition has bound to this producer's name for somebody
  // else, such as a grant of Lead (lead.h), instead of fencing it. The identity must not have
  // appended yet. Earlier appends to the partition are decided as by Drop. CHECKs that the producer
  // has a name.
  void Adopt(const PartitionName& partition, const ProducerIdentity& identity);

  // Abandons all appends to the partition as Close does, and refuses later ones until Adopt.
  void Drop(const PartitionName& partition);

  // Appends, and calls `done` once with the outcome. May wait for room in memory, see above.
  void Append(AppendSpec spec, Done done);

  // Appends, and waits for the outcome. Must not run in a callback.
  AppendOutcome AppendAndWait(AppendSpec spec);

  // Waits until all appends that began before this call have their outcomes, at most for
  // `time_max`. Returns false if that time was too short. True does not mean that they are
  // committed: only its own callback learns that an append has failed. Must not run in a callback.
  bool Flush(Duration time_max);

  // Refuses later appends, and flushes for at most `time_max`. Then it abandons the appends that
  // are left: those that were not sent are refused, and those on their way become unknown. All have
  // had their callbacks when it returns, and so have the appends that these callbacks have made. If
  // a callback keeps retrying, its append is dropped and logged after 100 refusals, without another
  // callback. Must not run in a callback.
  void Close(Duration time_max);

 private:
  const std::shared_ptr<ProducerCore> core_;
};

}  // namespace quorum::client
