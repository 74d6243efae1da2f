// KubeKeys gives the authorizer the public keys (JWKS) that verify the tokens of Kubernetes service
// accounts.
//
// It fetches them regularly, so that a retired key stops working. But a token signed with a new key
// can arrive before the next fetch, and most calls are not retried after UNAUTHENTICATED. So such a
// token starts a fetch, and gets a retriable error until a fetch that began after its arrival has
// brought nothing new. Unauthenticated callers can send such tokens, so fetches are at least a
// second apart.
//
// While the apiserver fails, the node keeps its keys.
//
// Thread: any. It fetches on a thread of its own, for which the destructor waits.

#pragma once

#include <set>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/server/node/server_config.h"
#include "service/server/process/loop_thread.h"
#include "service/transport/authorizer/authorizer_state.h"

namespace quorum::server {

class KubeKeys {
 public:
  // `authorizer` must outlive this object, and must serve RPCs only while this object exists.
  KubeKeys(KubeKeysConfig config, transport::AuthorizerState& authorizer);

  // Why the last fetch has failed, as text for operators. Empty if it has worked.
  std::string fault() const;

 private:
  // See AuthorizerState::may_find_key.
  bool MayFind(const std::string& refusal);
  MonoTime Round();
  // Returns whether the keys have changed.
  absl::StatusOr<bool> Fetch();

  const KubeKeysConfig config_;
  transport::AuthorizerState& authorizer_;
  // Only for the thread: the start of the last fetch, and the key set in use.
  MonoTime fetched_at_;
  std::string in_use_;

  mutable Mutex mutex_;
  // The error messages of tokens with an unknown key, since the last fetch. Each names its key.
  std::set<std::string> wanted_ ABSL_GUARDED_BY(mutex_);
  // Those whose key was still unknown after the last fetch. Their tokens get UNAUTHENTICATED.
  std::set<std::string> absent_ ABSL_GUARDED_BY(mutex_);
  std::string fault_ ABSL_GUARDED_BY(mutex_);

  LoopThread thread_{&authorizer_.clock, [this] { return Round(); }};
};

}  // namespace quorum::server
