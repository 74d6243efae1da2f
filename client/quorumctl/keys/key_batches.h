// KeyBatches makes many independent writes of keys with few calls: those of one partition share a
// Txn. A Txn is all or nothing, so a refused one is sent again without the writes that are to
// blame.
//
// Several Txns are in flight, because one at a time would make a round trip for each. KeyCalls
// blocks, so each has a thread. Their results are taken in the order in which they were sent.
//
// Each Txn has its own timeout, but a write quota lets them pass only in turn. So once a Txn has
// lost its time to the others, only one is in flight.
//
// Thread: one, which also runs `on_skipped`. Add and Flush block.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cpp/keys/key_calls.h"
#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

class KeyBatches {
 public:
  enum class Order {
    // The keys must be distinct.
    kNone,
    // A write is sent only when the earlier ones of its partition are done.
    kByPartition,
    // The same for all earlier writes, so only consecutive writes share a Txn.
    kTotal,
  };
  struct Write {
    // Its place in the input. The numbers must rise.
    int64_t number = 0;
    // If absent, the node chooses or refuses.
    std::optional<uint32_t> partition;
    // With `binary_key`.
    v1::TxnRequest::Put put;
    bool if_absent = false;
    // Another condition, unless it is empty.
    std::string if_version = {};
    // The write deletes the key of `put`.
    bool deletes = false;

    bool has_condition() const { return if_absent || !if_version.empty(); }
  };
  // All writes below `number` are done.
  struct Failure {
    int64_t number = 0;
    Error error;
  };

  using OnSkipped = std::function<void(const Write&, const Error&)>;

  // `on_skipped` gets each write whose condition was false. It also gets the invalid ones, and
  // those of a full tenant, which are otherwise a failure.
  KeyBatches(const Session& session, const Topic& topic, Order order,
             OnSkipped on_skipped = nullptr)
      : session_(session),
        topic_id_(topic.topic_id()),
        order_(order),
        on_skipped_(std::move(on_skipped)),
        calls_(session.client.core(), topic.name(), std::nullopt) {}

  void Add(Write write);
  void Flush();

  size_t written() const { return written_; }
  // The writes whose condition was false.
  size_t skipped() const { return skipped_; }
  // The first one by its number. Final after Flush.
  const std::optional<Failure>& failure() const { return failure_; }
  // Reports that failure. The exit code says "unknown" if any write's outcome is. If writes after
  // the failed one have committed, it counts them.
  ExitCode Fail(const std::string& what, const Target& target) const;

 private:
  struct Batch {
    void Add(Write write);

    std::vector<Write> writes;
    size_t operations = 0;
    size_t bytes = 0;
  };
  struct Flight {
    Batch batch;
    // The value of `commits_` when it was sent.
    size_t commits_before = 0;
    std::future<std::optional<Error>> error;
  };

  void Seal(Batch* batch);
  // Sends the ready batches that the order and the limits allow.
  void SendReady();
  // Removes the writes that a failure rules out.
  void Trim(std::vector<Write>* writes);
  bool IsHeldBack(const Batch& batch) const;
  v1::TxnRequest Encode(const std::vector<Write>& writes) const;
  // Waits for the oldest Txn in flight.
  void Land();
  void Settle(std::vector<Write> writes, const Error& error);
  void SendAgain(std::vector<Write> writes);
  void Skip(const Write& write, const Error& error);
  // Returns false if the error does not name them.
  bool SkipFalseConditions(const Error& error, std::vector<Write>* writes);

  const Session& session_;
  const uint64_t topic_id_;
  const Order order_;
  const OnSkipped on_skipped_;
  KeyCalls calls_;
  // A batch is first open, then ready, and then in flight. Some Txn is in flight while one is
  // ready.
  std::map<std::optional<uint32_t>, Batch> open_;
  std::list<Batch> ready_;
  // The committed Txns, which the flights' threads count.
  std::atomic<size_t> commits_ = 0;
  // Declared after `calls_` and `commits_`, because its destructor waits for the threads.
  std::deque<Flight> flights_;
  // Those of the open and ready batches, and those in flight.
  size_t waiting_bytes_ = 0;
  size_t flying_bytes_ = 0;
  size_t written_ = 0;
  size_t skipped_ = 0;
  // The numbers of the committed writes since the last Flush that had no failure.
  std::vector<int64_t> recent_;
  bool one_at_a_time_ = false;
  std::optional<Failure> failure_;
  // Nothing more is sent. Only an invalid write leaves hope for the earlier ones.
  bool stopped_ = false;
  // The first error that leaves a Txn's outcome unknown.
  std::optional<Error> unknown_;
};

}  // namespace quorum::client::quorumctl
