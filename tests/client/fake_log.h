// FakeLog: the log of one partition, behind a FakeNode. It judges producers and conditions like a
// server (log.proto). It also loses requests and answers, as a test or a seed tells it.
//
//   FakeNode node;
//   FakeLog log;
//   log.Serve(&node);
//   log.FailNext(FakeLog::Fault::kLoseAnswer);
//
// Thread: any.

#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/prng.h"
#include "tests/client/fake_node.h"

namespace quorum::client {

class FakeLog {
 public:
  enum class Fault {
    kNone,
    // The request does not arrive.
    kLoseRequest,
    // The request is executed, but its answer does not arrive.
    kLoseAnswer,
    // The connection breaks, but the request still arrives, after one or more later ones.
    kArriveLate,
    // The request is refused and changes nothing.
    kRefuse,
    // The request waits until another one has come, and is executed then.
    kOvertaken,
  };

  // From now on, answers InitProducer and Append of the node. The node must outlive the log, or be
  // killed before the log is destroyed.
  void Serve(FakeNode* node);

  // Gives each of the next `times` appends this fault.
  void FailNext(Fault fault, int times = 1);
  // Gives each append a random fault with a probability of `per_million`.
  void FailAtRandom(uint64_t seed, uint64_t per_million);
  // Refuses each batch with a value that begins with `prefix`. As on a server, this check comes
  // before that of the sequence numbers.
  void RefuseValues(const std::string& prefix);
  // Forgets all producers.
  void Forget();
  // Appends a record of another client, so that conditions fail.
  void AppendElsewhere(const std::string& value);

  // Delivers all requests that are still late.
  void LetAllArrive();

  // The values, by offset.
  std::vector<std::string> values();
  // The number of batches that were appended.
  size_t batches();

 private:
  struct Batch {
    int32_t epoch = 0;
    int64_t base_sequence = 0;
    int record_count = 0;
    int64_t base_offset = 0;
  };
  struct ProducerState {
    int32_t epoch = 0;
    int64_t next_sequence = 0;
    std::deque<Batch> batches;
  };

  grpc::Status Init(const v1::InitProducerRequest& request, v1::InitProducerResponse* answer);
  grpc::Status Append(const v1::AppendRequest& request, v1::AppendResponse* answer);
  grpc::Status Execute(const v1::AppendRequest& request, v1::AppendResponse* answer)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Refuses the batch or answers a duplicate. Empty if the batch follows the producer's last one.
  std::optional<grpc::Status> JudgeProducer(const v1::AppendRequest& request,
                                            v1::AppendResponse* answer)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ExecuteLate() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Fault TakeFault() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  CondVar came_;
  int64_t requests_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<Fault> faults_ ABSL_GUARDED_BY(mutex_);
  Prng prng_ ABSL_GUARDED_BY(mutex_){1};
  uint64_t per_million_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<v1::AppendRequest> late_ ABSL_GUARDED_BY(mutex_);
  std::optional<std::string> refused_prefix_ ABSL_GUARDED_BY(mutex_);
  int64_t next_id_ ABSL_GUARDED_BY(mutex_) = 100;
  std::map<std::string, int64_t> names_ ABSL_GUARDED_BY(mutex_);
  std::map<int64_t, ProducerState> producers_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> values_ ABSL_GUARDED_BY(mutex_);
  size_t batches_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::client
