// Waiting: the loop of a verb that waits for the cluster, often in a pod whose log is all that its
// user sees. So it writes the reason in whole lines, also if standard error is no terminal.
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

#include "client/client_options.h"
#include "client/error.h"
#include "client/quorumctl/cli/session.h"
#include "service/base/system_clock.h"
#include "service/base/time.h"

namespace quorum::client::quorumctl {

class Waiting {
 public:
  // Without a limit, the wait has no end.
  Waiting(const Session& session, std::optional<Duration> limit);

  // Options for one call. Its time is short, so that the reason of a failure is told soon.
  CallOptions Call() const;

  // Tells the reason unless that was done recently, and pauses. Returns false, without a pause, if
  // the timeout has expired.
  [[nodiscard]] bool Pause(const std::string& why);
  // The same without a line.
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

// True if the call may succeed later. Only for calls whose repetition is harmless.
bool IsTransient(const Error& error);

// True if the controller has given the description. That of another node may be old.
bool IsFromController(const ClusterDescription& cluster);

}  // namespace quorum::client::quorumctl
