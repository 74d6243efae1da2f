// Translates the configuration of a node into the settings of its controller and of RocksDB.
//
// Thread: any. ControllerConfigOf reads the initial administrators from the data directory.

#pragma once

#include "service/controller/api/controller_config.h"
#include "service/server/node/server_config.h"
#include "storage/api/recovery.h"
#include "storage/rocksdb/rocks_options.h"

namespace quorum::server {

controller::ControllerConfig ControllerConfigOf(const ServeConfig& config,
                                                const storage::NodeIdentity& node);

storage::RocksTuning TuningOf(const ServeConfig& config);

}  // namespace quorum::server
