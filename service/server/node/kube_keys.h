// KubeKeys gives the authorizer the public keys (JWKS) that verify the tokens of Kubernetes service
// accounts.
//
// It fetches them regularly, so that a retired key stops working. But a token signed with a new key
// can arrive before the next fetch, and most calls are not retried after UNAUTHENTICATED. So such a
// token starts a fetch, and gets a retriable error until a fetch that began after its arrival has
// brought nothing new. Unauthenticated callers can send such tokens, so fetches are at least a
// second apart.
//
// Without --jwt-issuer, each fetch also takes the issuers from the apiserver's discovery document
// and from the node's own token. The first names a new issuer at once, and the second needs no
// discovery. A token of an unknown issuer is treated like one of an unknown key.
//
// While the apiserver fails, the node keeps its keys, also through a restart (kube_trust.h). The
// saved keys are used only after a fetch has failed, because they may have been retired.
//
// Thread: any. It fetches on a thread of its own, for which the destructor waits.

#pragma once

#include <cstddef>
#include <set>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/server/node/kube_trust.h"
#include "service/server/node/server_config.h"
#include "service/server/process/loop_thread.h"
#include "service/transport/authorizer/authorizer_state.h"

namespace quorum::server {

class KubeKeys {
 public:
  // `authorizer` must outlive this object, and must serve RPCs only while this object exists.
  KubeKeys(KubeKeysConfig config, std::string data_dir, transport::AuthorizerState& authorizer);

  // Why the last fetch has failed, as text for operators. Empty if it has worked.
  std::string fault() const;
  // Why the node has no keys, as text for operators. Empty if it has some.
  std::string WhyKeyless() const;

 private:
  // See AuthorizerState::may_find_key.
  bool MayFind(const std::string& refusal);
  MonoTime Round();
  // Updates `trust_` as far as it can.
  absl::Status Fetch();
  // Gives `trust_` to the authorizer, and returns whether that is a change.
  bool Install();
  void Save();

  const KubeKeysConfig config_;
  const std::string data_dir_;
  transport::AuthorizerState& authorizer_;
  // Only for the thread: the start of the last fetch, the newest keys and issuers, those that the
  // authorizer has, and those that the file has.
  MonoTime fetched_at_;
  KubeTrust trust_;
  KubeTrust in_use_;
  KubeTrust saved_;
  size_t key_count_ = 0;

  mutable Mutex mutex_;
  // The error messages of tokens with an unknown key, since the last fetch. Each names its key.
  std::set<std::string> wanted_ ABSL_GUARDED_BY(mutex_);
  // Those whose key was still unknown after the last fetch. Their tokens get UNAUTHENTICATED.
  std::set<std::string> absent_ ABSL_GUARDED_BY(mutex_);
  std::string fault_ ABSL_GUARDED_BY(mutex_);
  bool has_keys_ ABSL_GUARDED_BY(mutex_) = false;

  LoopThread thread_{&authorizer_.clock, [this] { return Round(); }};
};

}  // namespace quorum::server
