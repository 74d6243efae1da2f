#include "service/server/cli/serve.h"

#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdint>
#include <cstdlib>
#include <memory>

#include "service/base/check.h"
#include "service/server/node/server.h"
#include "service/server/process/entropy.h"
#include "service/server/process/exit.h"
#include "service/server/process/limits.h"
#include "service/server/process/log_output.h"
#include "service/server/process/signals.h"
#include "service/transport/listener/accept_guard.h"
#include "service/transport/runtime/poller.h"

namespace quorum::server {
namespace {

// A second poller costs a tenth of the rate of single appends, so a small node has only one.
constexpr size_t kShardsPerPoller = 4;

}  // namespace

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

int RunServe(ServeConfig config) {
  PrepareToServe(&config);
  std::unique_ptr<Server> server;
  if (auto error = Server::Start(config, &server)) return Report(*error);
  const int signal = WaitForStopSignal();
  LOG(INFO) << "stopping on signal " << signal
            << "; SIGTERM or SIGINT now ends the process at once";
  ExitAtNextStopSignal();
  server->Stop();
  server.reset();
  LOG(INFO) << "stopped";
  FlushLog();
  // The pollers still run (runtime/poller.h), so nothing that they use may be destroyed.
  std::_Exit(kExitStopped);
}

int RunIdle() {
  BlockStopSignals();
  LOG(INFO)
      << "idle: this process serves nothing and waits for SIGTERM, so that `quorumd recover`, "
         "`dump` and `verify` can use the data directory";
  const int signal = WaitForStopSignal();
  LOG(INFO) << "stopping on signal " << signal;
  return kExitStopped;
}

}  // namespace quorum::server
