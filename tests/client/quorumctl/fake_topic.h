// FakeTopic: the committed logs of the topic `orders`, behind a FakeNode. It answers DescribeTopic,
// ListOffsets, Read and Tail like a server (log.proto), with one record in each message.
//
// Thread: set the logs before the first call. Destroy the topic only after the node was killed.

#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "tests/client/fake_node.h"

namespace quorum::client {

struct FakePartition {
  // The times at which the user records were appended, by offset. The value of a record is
  // v<offset>. The other offsets hold control records, or were removed.
  std::map<int64_t, int64_t> times;
  int64_t latest = 0;
  int64_t earliest = 0;
  // True: the records below `earliest` are a snapshot.
  bool has_snapshot = false;
};

class FakeTopic {
 public:
  static constexpr uint64_t kId = 77;

  explicit FakeTopic(FakeNode* node);

  std::vector<FakePartition> partitions;

 private:
  void List(const v1::ListOffsetsRequest& request, v1::ListOffsetsResponse* answer) const;
  grpc::Status Read(const v1::ReadRequest& request, v1::ReadResponse* answer) const;
  void Send(const v1::TailRequest& request, TailWriter writer) const;
};

}  // namespace quorum::client
