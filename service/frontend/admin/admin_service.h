// AdminService: operators manage topics, quorums and the cluster with it. The controller makes the
// changes, the leader of a partition answers questions about it, and this node's catalog answers
// the rest.
//
// Thread: gRPC's; answers are sent from the shard threads, the controller's and gRPC's.

#pragma once

#include <functional>
#include <utility>

#include "quorum/v1/admin.pb.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

class AdminService : public ClientService {
 public:
  // `parts` must outlive the gRPC server.
  explicit AdminService(ClientParts& parts);

  // Adds DescribeNode, whose facts only the layer above knows. `report` runs on a worker, and
  // finishes the call.
  using NodeCall = ServedCall<v1::DescribeNodeRequest, v1::DescribeNodeResponse>;
  void AddDescribeNode(std::function<void(const NodeCall&)> report);
  // The same for SetStopNotice. `set` runs on a poller.
  void AddSetStopNotice(std::function<void(v1::SetStopNoticeRequest::Stage)> set);
  // `report` completes the `keys` of DescribeTopic, which name the topic. It runs on a worker.
  void SetKeyReport(std::function<void(v1::TopicKeyUsage*)> report) {
    report_keys_ = std::move(report);
  }

 private:
  std::function<void(v1::TopicKeyUsage*)> report_keys_ = [](v1::TopicKeyUsage*) {};
};

}  // namespace quorum::frontend
