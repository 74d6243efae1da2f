#include "service/server/node/part_configs.h"

#include <cstddef>
#include <vector>

#include "base/net/address.h"
#include "service/controller/api/catalog_api.h"
#include "service/server/node/security_file.h"
#include "service/server/process/version.h"
#include "storage/directory/format.h"

namespace quorum::server {
namespace {

// A listener without a name serves all purposes. Programs that ignore the names take the first one.
std::vector<controller::NodeEndpoint> EndpointsOf(const ServeConfig& config) {
  if (!config.advertise_to_clients) return {{"peer", config.peer_address()}};
  if (!config.security.has_value()) return {{"", config.advertised_address}};
  return {{"client", config.advertised_address}, {"peer", config.peer_address()}};
}

}  // namespace

controller::ControllerConfig ControllerConfigOf(const ServeConfig& config,
                                                const storage::NodeIdentity& node) {
  controller::ControllerConfig made = config.controller;
  made.cluster_id = node.cluster_id;
  made.self = node.key();
  made.first_admins = ReadFirstAdmins(config.data_dir);
  made.founding_nodes = storage::ReadFoundingNodes(config.data_dir).value_or(1);
  made.incarnation = node.incarnation;
  made.lane_count = node.lanes;
  static_assert(kAddressSizeMax <= controller::kEndpointTextMax);
  made.endpoints = EndpointsOf(config);
  made.software_version = kSoftwareVersion;
  made.fetch_timeout = config.shard.raft.fetch_timeout;
  made.request_timeout = config.shard.raft.request_timeout;
  return made;
}

storage::RocksTuning TuningOf(const ServeConfig& config) {
  storage::RocksTuning tuning;
  if (!config.small_store) return tuning;
  tuning.log_memtable_bytes = size_t{2} << 20;
  tuning.metadata_memtable_bytes = size_t{2} << 20;
  tuning.wal_bytes_max = size_t{32} << 20;
  return tuning;
}

}  // namespace quorum::server
