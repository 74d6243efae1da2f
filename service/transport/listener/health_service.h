// HealthService implements grpc.health.v1.Health, because gRPC's own implementation needs
// a server of the C++ API, and would bypass our dispatch. It holds one status for each name. The
// names are "" for the process, "liveness", "startup", "readiness", and the full name of each
// service.
//
// Thread: any. No lock is held while gRPC is called.

#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "grpc/health/v1/health.pb.h"
#include "service/rpc/dispatch/service.h"

namespace quorum::transport {

class HealthService : public Service {
 public:
  // The status of `names` is NOT_SERVING until Set changes it. Without these names, a caller that
  // asks right after the start would be told that the name does not exist.
  explicit HealthService(const std::vector<std::string>& names = {});
  ~HealthService() override;

  // Sets the status of the name, and sends it to all callers that watch the name.
  void Set(const std::string& name, bool serving);

  // Answers NOT_FOUND for an unknown name.
  void Check(const ServedCall<grpc::health::v1::HealthCheckRequest,
                              grpc::health::v1::HealthCheckResponse>& call);
  // Sends the status now and after each change; SERVICE_UNKNOWN for an unknown name.
  void Watch(ServerCall& call, const grpc::health::v1::HealthCheckRequest& request);

 private:
  using ServingStatus = grpc::health::v1::HealthCheckResponse::ServingStatus;
  class Watcher;

  // Returns SERVICE_UNKNOWN for an unknown name.
  ServingStatus Find(const std::string& name) const;
  void Remove(const std::shared_ptr<Watcher>& watcher);

  mutable Mutex mutex_;
  std::map<std::string, ServingStatus> statuses_ ABSL_GUARDED_BY(mutex_);
  // Bounded only by the connections and their streams. A client with our service config watches
  // each node, and sends no call to a node that refuses its Watch.
  std::set<std::shared_ptr<Watcher>> watchers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
