// Waiting: polling with backoff, for a subcommand that waits for the cluster. It often runs in a
// pod, so it logs why it waits in whole lines, even if standard error is not a terminal.
//
//   Waiting waiting(session, session.timeout);
//   while (!Done(waiting.Call(), &why)) {
//     if (!waiting.Pause(why)) return Fail(why);
//   }
//
// Thread: the main thread.

#pragma once

#include <optional>
#include <string>

#include "base/system_clock.h"
#include "base/time.h"
#include "client/client_options.h"
#include "client/error.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

class Waiting {
 public:
  // Without `limit` there is no timeout.
  Waiting(const Session& session, std::optional<Duration> limit);

  // Options for one call. Its timeout is short, so that a failure is reported soon.
  CallOptions Call() const;

  // Prints the reason (rate-limited), and sleeps for the backoff. Returns false at once if the
  // timeout has expired.
  [[nodiscard]] bool Pause(const std::string& why);
  // The same without printing.
  [[nodiscard]] bool Pause();

  Duration elapsed() const { return clock_.Now() - began_; }

 private:
  const Session& session_;
  const SystemClock clock_;
  const MonoTime began_;
  const MonoTime deadline_;
  Duration pause_;
  std::string told_;
  std::optional<MonoTime> told_at_;
};

// Blocks the thread for this time.
void PauseFor(Duration time);

// True if the call may succeed later. Only for idempotent calls.
bool IsTransient(const Error& error);

// True if the controller served the description. That of another node may be stale.
bool IsFromController(const ClusterDescription& cluster);

}  // namespace quorum::client::quorumctl
