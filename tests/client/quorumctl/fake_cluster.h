// FakeCluster: a node that answers for a small cluster that never changes. The golden tests of
// quorumctl use it. Topic `orders` has four partitions: 0 is well, 1 has no leader, 2 has a voter
// that lags, 3 has a silent voter. Topic `nowhere` does not exist. Only DescribeQuorum knows the
// topic `stock`, whose partition 0 moves.
//
// Thread: see FakeNode.

#pragma once

#include <string>

#include "tests/client/fake_node.h"

namespace quorum::client {

class FakeCluster {
 public:
  FakeCluster();

  const std::string& address() const { return node_.address(); }

 private:
  void AnswerTopics();
  void AnswerQuorums();
  void AnswerMoves();
  void AnswerLog();

  FakeNode node_;
};

}  // namespace quorum::client
