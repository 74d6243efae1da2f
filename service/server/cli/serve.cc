// The verbs that run until a signal stops them.

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <climits>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/net/address.h"
#include "service/server/cli/temporary_directory.h"
#include "service/server/cli/verbs.h"
#include "service/server/node/server.h"
#include "service/server/process/entropy.h"
#include "service/server/process/exit.h"
#include "service/server/process/limits.h"
#include "service/server/process/listen_address.h"
#include "service/server/process/log_output.h"
#include "service/server/process/port_reservation.h"
#include "service/server/process/signals.h"
#include "service/transport/listener/accept_guard.h"
#include "service/transport/runtime/poller.h"

namespace quorum::server {
namespace {

// A second poller costs a tenth of the rate of single appends, so a small node has only one.
constexpr size_t kShardsPerPoller = 4;

constexpr Duration kDevPoll = std::chrono::milliseconds(5);
// quorumctl calls this address unless it is told another one.
constexpr char kDefaultBootstrap[] = "127.0.0.1:7101";

// Sets up signals, log and limits for a node, and draws the seed if there is none. Call it before
// any other thread is started.
void PrepareToServe(ServeConfig* config) {
  BlockStopSignals();
  // Never destroyed, because threads log until the very end.
  static const LogOutput* const log =
      new LogOutput(STDERR_FILENO, LogOutput::kQueuedBytesMax, &BoundEndOfAssertion);
  static_cast<void>(log);
  if (config->seed == 0) config->seed = DrawSeed();
  const uint64_t open_files = RaiseOpenFilesLimit();
  LOG_IF(WARNING, open_files < kOpenFilesMin)
      << "this process may open " << open_files << " files only; raise the limit above "
      << kOpenFilesMin;
  // The other half is for the database, which fails if it cannot open a file.
  transport::SetConnectionFilesMax(static_cast<int>(std::min<uint64_t>(open_files / 2, INT_MAX)));
  transport::Poller::SetCount(1 + config->shards / kShardsPerPoller);
}

// The address at which this machine reaches a listener. [::] takes IPv4 too.
std::string LocalAddressOf(const std::string& listener) {
  const Address address = *ParseAddress(listener);
  return address.IsWildcard() ? Address{"127.0.0.1", address.port}.ToString() : listener;
}

// Behind a mapped port, no address that this process knows leads to it. It may even lead to another
// node on the client's machine. So clients get none, and stay with the address that they were
// given.
void DeriveAdvertisedAddress(ServeConfig* config) {
  if (!config->advertised_address.empty()) return;
  config->advertised_address = LocalAddressOf(config->listen_address);
  config->advertise_to_clients = config->advertised_address == config->listen_address;
}

std::optional<FatalError> FormatForDev(const ServeConfig& config) {
  FormatConfig format{config.data_dir, {}};
  storage::FormatRequest& request = format.request;
  request.cluster_id = config.cluster_id;
  request.node = config.node;
  request.directory = DrawDirectoryId();
  request.initial_voters =
      VoterSet({Voter{{request.node, request.directory}, config.peer_address()}});
  const FatalOr<storage::FormatResult> result = FormatDirectory(format);
  if (result.has_value()) return std::nullopt;
  FatalError error = result.error();
  if (error.reason == storage::kClusterMismatch) {
    error.message = absl::StrCat(config.data_dir,
                                 " belongs to a cluster that `quorumd dev` has not made. Start it "
                                 "with `quorumd serve`, or give dev another --data-dir.");
  }
  return error;
}

// Programs read the first line, so its form must stay.
void Welcome(const ServeConfig& config, bool temporary) {
  const std::string address = LocalAddressOf(config.listen_address);
  std::cout << "ready address=" << address;
  if (!config.http_address.empty()) std::cout << " http=" << LocalAddressOf(config.http_address);
  std::string ctl =
      address == kDefaultBootstrap ? "  quorumctl" : "  quorumctl --bootstrap='" + address + "'";
  if (config.security.has_value()) {
    // No client has a grant yet, but the node's own certificate may do everything at the peer port.
    const std::string peer = LocalAddressOf(config.security->peer_listen_address);
    std::cout << " peer=" << peer;
    ctl = absl::StrCat("  quorumctl --bootstrap='", peer, "' --direct --tls-dir='",
                       config.security->tls_dir, "'");
  }
  std::cout << "\n\nThis is one node, without replication. Its data are in " << config.data_dir
            << (temporary ? ",\nwhich is removed at the end; --data-dir keeps them" : "")
            << ". Append and read a first record:\n\n"
            << ctl << " append --create hello:0 world\n"
            << ctl << " tail hello:0 --until-end\n\n"
            << "Ctrl-C stops the node." << std::endl;
}

}  // namespace

std::optional<FatalError> RunServe(ServeConfig config) {
  PrepareToServe(&config);
  const std::string peer = config.security ? config.security->peer_listen_address : "";
  for (const std::string& address : {config.listen_address, peer, config.http_address}) {
    if (config.await_address) AwaitListenAddress(address);
    WarnIfNameIsLoopback(address);
  }
  ASSIGN_OR_RETURN(auto server, Server::Start(config));
  const int signal = WaitForStopSignal();
  LOG(INFO) << "stopping on signal " << signal
            << "; SIGTERM or SIGINT now ends the process at once";
  ExitAtNextStopSignal();
  server.reset();
  LOG(INFO) << "stopped";
  // The pollers still run (runtime/poller.h), so nothing that they use may be destroyed.
  EndOfStop();
}

std::optional<FatalError> RunDev(ServeConfig config) {
  PrepareToServe(&config);
  PortReservation port;
  PortReservation http_port;
  if (auto error = port.Fill(&config.listen_address)) return error;
  if (auto error = http_port.Fill(&config.http_address)) return error;
  DeriveAdvertisedAddress(&config);
  PortReservation peer_port;
  if (config.security.has_value()) {
    std::string& listener = config.security->peer_listen_address;
    if (auto error = peer_port.Fill(&listener)) return error;
    if (config.peer_address().empty()) {
      config.security->peer_advertised_address = LocalAddressOf(listener);
    }
  }
  std::optional<TemporaryDirectory> temporary;
  if (config.data_dir.empty()) {
    if (auto error = temporary.emplace().Make()) return error;
    config.data_dir = temporary->path();
  }
  if (auto error = FormatForDev(config)) return error;
  ASSIGN_OR_RETURN(auto server, Server::Start(config));
  bool stopped = false;
  while (!stopped && !server->serves()) stopped = WaitForStopSignal(kDevPoll);
  if (!stopped) {
    Welcome(config, temporary.has_value());
    WaitForStopSignal();
  }
  ExitAtNextStopSignal();
  server.reset();
  temporary.reset();
  EndOfStop();
}

std::optional<FatalError> RunIdle() {
  BlockStopSignals();
  LOG(INFO)
      << "idle: this process serves nothing and waits for SIGTERM, so that `quorumd recover`, "
         "`dump` and `verify` can use the data directory";
  const int signal = WaitForStopSignal();
  LOG(INFO) << "stopping on signal " << signal;
  return std::nullopt;
}

}  // namespace quorum::server
