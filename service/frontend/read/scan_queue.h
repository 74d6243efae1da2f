// ScanQueue schedules the log scans of Get, the RPC that finds a key's latest record, on this
// node's replicas. A node runs at most two at a time, and at most one for each partition, so that
// Gets on a large partition leave room for all other work.
//
// All Gets that wait for a partition share its next scan. None joins a running scan, which may have
// passed its key. So each result is at least as new as the replica was when its Get arrived.
//
// Lifecycle: owned by shared_ptr. `shared` must live while a Get waits. Thread: any.

#pragma once

#include <grpcpp/support/status.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "quorum/v1/log.pb.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/base/time.h"
#include "service/frontend/read/partition_tail.h"

namespace quorum::transport {

class ScanQueue : public std::enable_shared_from_this<ScanQueue> {
 public:
  struct Result {
    grpc::Status status;
    uint64_t scanned_bytes = 0;
    // The members below are valid with OK. The record is null if the key has no value.
    const v1::TextRecord* record = nullptr;
    // The scan has covered the records below this offset. The epoch is 0 if there are none.
    OffsetAndEpoch end = {};
  };
  struct Get {
    std::string key;
    MonoTime deadline;
    std::function<bool()> cancelled;
    // Called once, on any thread.
    std::function<void(const Result&)> done;
  };

  explicit ScanQueue(ReadParts& shared) : shared_(shared) {}

  void Add(const std::string& topic, PartitionId partition, Get get);

 private:
  class Scan;
  struct Waiting {
    std::string topic;
    std::vector<Get> gets;
  };

  void StartScans();
  void OnScanEnded(PartitionId partition);
  // Ends the waiting Gets that were cancelled or are past their deadline.
  void DropAbandoned();

  ReadParts& shared_;
  Mutex mutex_;
  std::map<PartitionId, Waiting> waiting_ ABSL_GUARDED_BY(mutex_);
  // The partitions of `waiting_` that have no running scan, in FIFO order.
  std::deque<PartitionId> turns_ ABSL_GUARDED_BY(mutex_);
  std::set<PartitionId> running_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
