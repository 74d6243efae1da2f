// The daemon's flags. Each is one row in flags.cc or size_flags.cc, which names its field, its
// range, its help and its verbs. The field's initial value is the default. No other folder knows a
// flag.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/http/apiserver.h"
#include "base/net/address.h"
#include "service/rpc/security_config.h"
#include "service/server/cli/flag_values.h"
#include "service/server/node/server_config.h"
#include "storage/directory/format.h"

namespace quorum::server {

inline constexpr int64_t kYearMs = 31'536'000'000;

// Each value is valid by itself. verb_configs.h checks their combinations.
struct Flags {
  bool IsGiven(const std::string& name) const { return given.count(name) > 0; }

  // The other verbs take the data directory, the cluster and the node from here too.
  ServeConfig serve;
  SecurityConfig security;
  storage::FormatRequest request;
  DumpConfig dump;

  // The flags that fill no field of a configuration directly, under their own names.
  std::string initial_voters;
  std::string admin;
  std::string admin_token_file;
  bool join = false;
  bool unprintable_cluster_id = false;
  std::optional<Voter> founder;
  std::vector<std::string> found_with;
  std::vector<std::string> also_ask;
  std::string founding_mark;
  std::optional<Address> kube_api;
  std::string kube_account_dir = http::kAccountDir;
  std::string peer_names;
  std::optional<Address> jwt_kube_api;
  std::string format = "text";
  uint64_t accept_loss = 0;
  bool json_log = false;
  bool check_config = false;

  GivenFlags given;
};

// The rows, sorted by name. They point into `flags`.
std::vector<Flag> AllFlags(Flags* flags);
// Those of them that need --tls-dir.
std::vector<Flag> TlsFlags(Flags* flags);
// The parts of AllFlags in size_flags.cc.
std::vector<Flag> SizeFlags(Flags* flags);
std::vector<Flag> CallSizeFlags(Flags* flags);
std::vector<Flag> SnapshotFlags(Flags* flags);

// The verbs, and each flag of `verb` with its default and its help. All flags if `verb` is none of
// ours.
std::string HelpText(const std::string& verb = "");

}  // namespace quorum::server
