// KeyStream: the messages of a Watch, which resumes on another node whenever its stream breaks.
//
// Thread: one at a time, and not the event loop's.

#pragma once

#include <memory>
#include <optional>

#include "base/time.h"
#include "client/client_options.h"
#include "client/cpp/keys/key_calls.h"
#include "client/error.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client {

class KeyStream {
 public:
  struct Step {
    v1::WatchResponse message;
    // `synced` has come since the last `reset` and the last reconnection.
    bool current = false;
  };

  // It fails if no node serves it for the timeout.
  KeyStream(const KeyCalls& calls, v1::WatchRequest request, const CallOptions& options);
  ~KeyStream();
  KeyStream(const KeyStream&) = delete;
  KeyStream& operator=(const KeyStream&) = delete;

  // The next message, or the error that has ended the watch. Empty after at most `time_max`.
  std::optional<Result<Step>> Next(Duration time_max);

 private:
  class Flow;
  const std::shared_ptr<ClientCore> core_;
  const std::shared_ptr<Flow> flow_;
};

}  // namespace quorum::client
