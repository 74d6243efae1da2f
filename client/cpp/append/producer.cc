#include "client/producer.h"

#include <atomic>
#include <map>
#include <utility>

#include "base/check.h"
#include "client/cpp/append/producer_batch.h"
#include "client/cpp/append/producer_budget.h"
#include "client/cpp/append/producer_lane.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/option_checks.h"
#include "client/cpp/calls/waiter.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

// The memory that an append takes in addition to its records.
constexpr size_t kAppendBytes = 512;
// A callback that retries every refusal would keep Close waiting permanently.
constexpr int kRefusalsAtCloseMax = 100;

// Set while this thread runs the callback of an append that has not reached its lane. If the
// producer is closing, it counts the refusals of that append and of all that follow from it.
thread_local std::shared_ptr<std::atomic<int>> refusals_in_a_row;

// Message::SpaceUsedLong would take as long as the rest of an append.
size_t MemoryOf(const AppendSpec& spec, size_t wire_bytes) {
  size_t bytes = kAppendBytes + wire_bytes;
  for (const v1::Record& record : spec.records) {
    bytes += sizeof(v1::Record) + 2 * sizeof(std::string);
    bytes +=
        static_cast<size_t>(record.headers_size()) * (sizeof(v1::Header) + 2 * sizeof(std::string));
  }
  return bytes;
}

}  // namespace

// ProducerCore: the state that a producer shares with its calls, which may outlive it. Except
// `budget`, `flushing` and the constants, everything belongs to the loop's thread.
class ProducerCore : public Closable {
 public:
  ProducerCore(std::shared_ptr<ClientCore> client_core, ProducerOptions producer_options)
      : client(std::move(client_core)),
        options(std::move(producer_options)),
        budget(std::make_shared<ProducerBudget>(options.buffer_bytes_max)) {}

  ProducerLane& LaneOf(const PartitionName& partition) {
    std::shared_ptr<ProducerLane>& lane = lanes_[partition];
    if (lane == nullptr) {
      lane = std::make_shared<ProducerLane>(*client, partition, options, budget, gatherers_);
      if (closed_) lane->Close();
    }
    return *lane;
  }

  void Adopt(const PartitionName& partition, const ProducerIdentity& identity) {
    if (const auto old = lanes_.extract(partition)) old.mapped()->Close();
    LaneOf(partition).Adopt(identity);
  }

  void BeginFlush() override { flushing = true; }

  // Each round ends, because an append has its outcome at its deadline at the latest. The next
  // round waits for the appends that the callbacks have made meanwhile. A wait until no append is
  // open might not end, because other threads may keep appending.
  void AwaitFlush() override {
    for (int round = 0; round <= kRefusalsAtCloseMax; ++round) {
      while (!budget->AwaitDecided(kTimeMax, client->clock)) {
      }
    }
  }

  void Close() override {
    closed_ = true;
    for (const auto& [partition, lane] : lanes_) lane->Close();
    for (const auto& [node, gatherer] : *gatherers_) gatherer->Close();
  }

  const std::shared_ptr<ClientCore> client;
  const ProducerOptions options;
  // Of the client or of the producer.
  const std::optional<Error> bad_option =
      client->bad_option.has_value() ? client->bad_option : CheckOptions(options);
  const std::shared_ptr<ProducerBudget> budget;
  // True once the producer refuses new appends.
  std::atomic<bool> flushing{false};

 private:
  std::map<PartitionName, std::shared_ptr<ProducerLane>> lanes_;
  const std::shared_ptr<Gatherers> gatherers_ = std::make_shared<Gatherers>();
  bool closed_ = false;
};

namespace {

// Checks and encodes the append, and takes its memory from the budget. Returns why it cannot.
std::optional<Error> PrepareAppend(const ProducerCore& core, PendingAppend* append) {
  if (core.bad_option.has_value()) return core.bad_option;
  const ClientCore& client = *core.client;
  AppendSpec& spec = append->spec;
  if (spec.records.empty()) {
    return NotSentError(google::rpc::INVALID_ARGUMENT, "an append needs at least one record");
  }
  // gRPC would fail such a message too, but its error would not prove that nothing was sent.
  const size_t wire_bytes = WireBytes(spec);
  if (wire_bytes > kAppendBytesMax) {
    return NotSentError(google::rpc::INVALID_ARGUMENT,
                        "the append exceeds the 16 MiB request limit");
  }
  const Duration timeout = spec.timeout.value_or(core.options.timeout);
  append->deadline = DeadlineAfter(client.loop.Now(), timeout);
  append->bytes = wire_bytes;
  append->record_count = spec.records.size();
  // A request has one condition and one epoch for all its records.
  append->alone = spec.expected_offset.has_value() || spec.leader_epoch.has_value() ||
                  spec.same_keys || spec.topic_id.has_value();
  const size_t memory = MemoryOf(spec, wire_bytes);
  const bool in_callback = client.loop.OnLoopThread() || refusals_in_a_row > 0;
  if (!core.budget->Take(memory, in_callback ? Duration(0) : timeout, client.clock)) {
    return NotSentError(google::rpc::RESOURCE_EXHAUSTED,
                        "the producer's buffer is full (ProducerOptions::buffer_bytes_max)");
  }
  // On the caller's thread, whose cache and allocator still have the records.
  append->encoded = TakeEncodedRecords(wire_bytes, &spec);
  append->share.emplace(core.budget, memory);
  return std::nullopt;
}

// Refuses an append that has not reached its lane. Inside a callback the refusal is posted, because
// a callback that retries would otherwise recurse until the stack overflows.
void RefuseEarly(const std::shared_ptr<ProducerCore>& core, const PendingAppendPointer& append,
                 Error error) {
  EventLoop& loop = core->client->loop;
  const bool closing = core->flushing;
  if (append->stops_at_failure && !closing) {
    loop.Post([core, partition = append->spec.partition, ticket = append->ticket] {
      core->LaneOf(partition).NoteFailure(ticket);
    });
  }
  const auto refusals = closing && refusals_in_a_row != nullptr
                            ? refusals_in_a_row
                            : std::make_shared<std::atomic<int>>();
  ++*refusals;
  const auto report = [core, append, error = std::move(error), refusals] {
    append->share.reset();
    const auto outer = std::exchange(refusals_in_a_row, refusals);
    std::exchange(append->done, nullptr)(Refused{error});
    refusals_in_a_row = outer;
    core->budget->End(append->ticket);
  };
  const bool at_once = !closing && !loop.OnLoopThread() && refusals_in_a_row == nullptr;
  if (at_once || !loop.Post(report)) report();
}

// See PendingAppend::stops_at_failure.
void Submit(const std::shared_ptr<ProducerCore>& core, AppendSpec spec, bool stops_at_failure,
            Producer::Done done) {
  const auto append = std::make_shared<PendingAppend>();
  append->spec = std::move(spec);
  append->done = std::move(done);
  append->stops_at_failure = stops_at_failure;
  std::optional<Error> refusal = PrepareAppend(*core, append.get());
  append->ticket = core->budget->Begin();
  if (refusal.has_value()) return RefuseEarly(core, append, *std::move(refusal));
  const auto add = [core, append] { core->LaneOf(append->spec.partition).Add(append); };
  if (core->flushing || !core->client->loop.Post(add)) {
    RefuseEarly(core, append, NotSentError("the producer or its client is closed"));
  }
}

}  // namespace

Producer::Producer(const QuorumClient& client, ProducerOptions options)
    : core_(std::make_shared<ProducerCore>(client.core(), std::move(options))) {
  const bool posted =
      core_->client->loop.Post([core = core_] { core->client->closables.insert(core); });
  CHECK(posted) << "a producer of a client that was destroyed";
}

Producer::~Producer() {
  EventLoop& loop = core_->client->loop;
  CHECK(!loop.OnLoopThread()) << "a producer cannot be destroyed in a callback";
  Close(kTimeMax);
  loop.Post([core = core_] { core->client->closables.erase(core); });
}

void Producer::Close(Duration time_max) {
  core_->BeginFlush();
  Flush(time_max);
  Waiter<bool> closed;
  const bool posted = core_->client->loop.Post([&closed, core = core_] {
    core->Close();
    closed.Give(true);
  });
  if (posted) closed.Take();
  // The callbacks may use objects that the caller destroys next.
  core_->AwaitFlush();
}

Result<ProducerIdentity> Producer::Init(const PartitionName& partition) {
  CHECK(!core_->client->loop.OnLoopThread()) << "a callback may not block";
  if (core_->bad_option.has_value()) return *core_->bad_option;
  Waiter<Result<ProducerIdentity>> waiter;
  const bool posted = core_->client->loop.Post([&waiter, core = core_, partition] {
    core->LaneOf(partition).Init(
        [&waiter](Result<ProducerIdentity> result) { waiter.Give(std::move(result)); });
  });
  if (!posted) return NotSentError("the client is closed");
  return waiter.Take();
}

void Producer::Adopt(const PartitionName& partition, const ProducerIdentity& identity) {
  CHECK(!core_->options.name.empty()) << "only a producer with a name adopts an identity";
  core_->client->loop.Post(
      [core = core_, partition, identity] { core->Adopt(partition, identity); });
}

void Producer::Drop(const PartitionName& partition) {
  core_->client->loop.Post([core = core_, partition] { core->LaneOf(partition).Close(); });
}

void Producer::Append(AppendSpec spec, Done done) {
  if (refusals_in_a_row != nullptr && *refusals_in_a_row >= kRefusalsAtCloseMax &&
      core_->flushing) {
    LOG(ERROR) << "quorum: dropped an append to " << spec.partition.ToString()
               << ", because its callback has retried it " << kRefusalsAtCloseMax
               << " times on a closed producer; let the callback give up";
    return;
  }
  const ProducerOptions& options = core_->options;
  Submit(core_, std::move(spec), options.stop_at_failure || !options.name.empty(), std::move(done));
}

AppendOutcome Producer::AppendAndWait(AppendSpec spec) {
  CHECK(!core_->client->loop.OnLoopThread()) << "a callback may not block";
  Waiter<AppendOutcome> waiter;
  Submit(core_, std::move(spec), core_->options.stop_at_failure,
         [&waiter](AppendOutcome outcome) { waiter.Give(std::move(outcome)); });
  return waiter.Take();
}

bool Producer::Flush(Duration time_max) {
  CHECK(!core_->client->loop.OnLoopThread()) << "a callback may not block";
  return core_->budget->AwaitDecided(time_max, core_->client->clock);
}

}  // namespace quorum::client
