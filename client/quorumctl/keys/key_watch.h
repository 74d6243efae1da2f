// KeyWatch: a Watch of KeyService that resumes on another node whenever its stream breaks.
//
// Thread: the main thread.

#pragma once

#include <memory>
#include <optional>

#include "client/error.h"
#include "client/quorumctl/cli/session.h"
#include "quorum/v1/key.pb.h"
#include "service/base/time.h"

namespace quorum::client::quorumctl {

class KeyWatch {
 public:
  // It fails if no node serves it for the session's timeout.
  KeyWatch(const Session& session, v1::WatchRequest request);
  ~KeyWatch();
  KeyWatch(const KeyWatch&) = delete;
  KeyWatch& operator=(const KeyWatch&) = delete;

  // The next message, or the error that has ended the watch. Empty after at most `time_max`.
  std::optional<Result<v1::WatchResponse>> Next(Duration time_max);

 private:
  class Flow;
  const std::shared_ptr<ClientCore> core_;
  const std::shared_ptr<Flow> flow_;
};

}  // namespace quorum::client::quorumctl
