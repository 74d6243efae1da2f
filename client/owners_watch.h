// OwnersWatch: watches which member of a group (lead.h) owns which partition, across failovers.
//
//   OwnersWatch watch(client, "orders");
//   for (auto owners = watch.Next(); owners.ok(); owners = watch.Next()) Route(owners.value());
//
// Thread: one at a time, and not in a callback. Ownership: the client must outlive the watch.

#pragma once

#include <functional>
#include <memory>
#include <string>

#include "client/client_options.h"
#include "client/error.h"
#include "quorum/v1/lead.pb.h"

namespace quorum::client {

class QuorumClient;

class OwnersWatch {
 public:
  // `name` is the group's; empty means "lead". `on_retry` is as in CallOptions.
  OwnersWatch(const QuorumClient& client, std::string topic, std::string name = "",
              std::function<void(const RetryNotice&)> on_retry = nullptr);
  ~OwnersWatch();
  OwnersWatch(const OwnersWatch&) = delete;
  OwnersWatch& operator=(const OwnersWatch&) = delete;

  // Returns the newest state, as soon as it differs from the last one. Has no timeout, even if no
  // node responds. Errors: the non-retriable ones of WatchOwners in lead.proto; they are final.
  // After a change of the coordinator, the members get up to 5 s to rejoin before their partitions
  // are shown without an owner.
  Result<v1::Owners> Next();

 private:
  struct Core;
  const std::shared_ptr<Core> core_;
};

}  // namespace quorum::client
